import { useEffect } from "preact/hooks";
import type { ApiSchemas } from "../../../src/http/api-types.ts";
import { Problem } from "../../ui/problem.tsx";
import { useRequest } from "../../api/request.ts";
import { call, inTenant, mayOperate, nameInPath, withTenant } from "../../api/client.ts";
import { fieldsOf } from "../../ui/form.ts";
import { bytes, short } from "../../ui/format.ts";
import { texts } from "./texts.ts";

const scopes = ["client", "user", "group", "listener", "tenant"] as const;

type Limits = ApiSchemas["RateLimits"];

interface List {
  readonly items: readonly Limits[];
}

const refreshMilliseconds = 3000;
const rates = ["messagesIn", "messagesOut", "bytesIn", "bytesOut"] as const;

/** The Limits page: rate limits and their current throttling. */
export function RateLimits() {
  const labels = texts();
  const [list, problem, ask] = useRequest<List>();
  const [, refusal, change] = useRequest<void>();
  const load = (): void => ask(call("rates"));
  useEffect(() => {
    load();
    const timer = setInterval(load, refreshMilliseconds);
    return () => clearInterval(timer);
  }, []);
  const set = async (event: SubmitEvent): Promise<void> => {
    const { scope = "", name = "", ...fields } = fieldsOf(event);
    const limits = rates.flatMap((rate) => (fields[rate] === "" ? [] : [[rate, Number(fields[rate])] as const]));
    await call(pathOf(scope, name), "PUT", Object.fromEntries(limits));
    load();
  };
  const lift = async ({ scope, name, tenant }: Limits): Promise<void> => {
    await call(inTenant(pathOf(scope, name), tenant ?? null), "DELETE");
    load();
  };
  return (
    <section class="card">
      <h2>{labels.limitsPerSecond}</h2>
      {mayOperate() && (
        <form class="row" onSubmit={(event) => change(set(event))}>
          <label>
            {labels.limitOf}
            <select name="scope">
              {scopes.map((scope) => (
                <option key={scope} value={scope}>
                  {labels[wordOf[scope]]}
                </option>
              ))}
            </select>
          </label>
          <label>
            {labels.name}
            <input name="name" required />
          </label>
          {rates.map((rate) => (
            <label key={rate}>
              {labels[rate]}
              <input name={rate} type="number" min="0" placeholder={labels.noLimit} />
            </label>
          ))}
          <button type="submit">{labels.setLimits}</button>
        </form>
      )}
      <Problem text={problem ?? refusal} />
      {list !== null && list.items.length === 0 && <p class="quiet">{labels.noRateLimits}</p>}
      {list !== null && list.items.length > 0 && <Table items={list.items} onLift={(limits) => change(lift(limits))} />}
    </section>
  );
}

const wordOf = { client: "clientId", user: "user", group: "group", listener: "listener", tenant: "tenant" } as const;

function pathOf(scope: string, name: string): string {
  return `rates/${scope}/${nameInPath(name)}`;
}

interface TableProperties {
  readonly items: readonly Limits[];
  readonly onLift: (limits: Limits) => void;
}

function Table({ items, onLift }: TableProperties) {
  const labels = texts();
  return (
    <div class="wide">
      <table>
        <thead>
          <tr>
            <th scope="col">{labels.limitOf}</th>
            <th scope="col">{labels.name}</th>
            {rates.map((rate) => (
              <th key={rate} scope="col">
                {labels[rate]}
              </th>
            ))}
            <th scope="col">{labels.state}</th>
            {mayOperate() && <td />}
          </tr>
        </thead>
        <tbody>
          {items.map((limits) => (
            <tr key={`${limits.scope} ${limits.tenant} ${limits.name}`}>
              <td>{labels[wordOf[limits.scope]]}</td>
              <th scope="row">{withTenant(limits.name, limits.tenant)}</th>
              {rates.map((rate) => (
                <td key={rate} class="number">
                  {limits[rate] ? (rate.startsWith("bytes") ? bytes : short)(limits[rate]) : ""}
                </td>
              ))}
              <td>{limits.heldBackMilliseconds > 0 && labels.throttled}</td>
              {mayOperate() && (
                <td>
                  {limits.isSet ? (
                    <button
                      type="button"
                      aria-label={`${labels.liftLimits} ${limits.name}`}
                      onClick={() => onLift(limits)}
                    >
                      {labels.liftLimits}
                    </button>
                  ) : (
                    labels.inConfiguration
                  )}
                </td>
              )}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

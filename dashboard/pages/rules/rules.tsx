import { useEffect, useRef, useState } from "preact/hooks";
import type { ApiSchemas } from "../../../src/http/api-types.ts";
import { Problem } from "../../ui/problem.tsx";
import { useRequest } from "../../api/request.ts";
import { account, call, putFile } from "../../api/client.ts";
import { type Comparison, Differences } from "./differences.tsx";
import { payloadText, short } from "../../ui/format.ts";
import { RuleEditor } from "../../editor/text-editor.tsx";
import { texts } from "./texts.ts";

type Rule = ApiSchemas["Rule"];

interface List {
  readonly items: readonly Rule[];
}

/** A rule's state from the previous poll. */
interface Before {
  readonly time: number;
  readonly count: number;
  readonly rate: number;
  readonly last: Rule["last"];
}

const refreshMilliseconds = 3000;

/** The Rules page: statistics and file versions of each rule. */
export function Rules() {
  const labels = texts();
  const [list, problem, ask] = useRequest<List>();
  const [, refusal, change] = useRequest<unknown>();
  /** A snapshot of the opened rule, so that the editor keeps its content while the broker is unreachable. */
  const [open, setOpen] = useState<Rule | null>(null);
  const before = useRef(new Map<string, Before>());
  const load = async (): Promise<List> => {
    const answer = await call<List>("rules");
    for (const rule of answer.items) before.current.set(rule.name, next(rule, before.current.get(rule.name)));
    return answer;
  };
  useEffect(() => {
    ask(load());
    const timer = setInterval(() => ask(load()), refreshMilliseconds);
    return () => clearInterval(timer);
  }, []);
  const isAdmin = account.value?.role === "admin";
  const switchVersion = async (name: string, action: string): Promise<void> => {
    await call(`rules/${encodeURIComponent(name)}/${action}`, "POST");
    ask(load());
  };
  const { comparison = null } = list?.items.find(({ name }) => name === open?.name) ?? open ?? {};
  return (
    <>
      <section class="card">
        <h2>{labels.rules}</h2>
        <Problem text={problem ?? refusal} />
        {list !== null && list.items.length === 0 && <p class="quiet">{labels.noRules}</p>}
        {list !== null && list.items.length > 0 && (
          <div class="wide" tabIndex={0} role="region" aria-label={labels.rules}>
            <table>
              <thead>
                <tr>
                  <th scope="col">{labels.rule}</th>
                  <th scope="col">{labels.messages}</th>
                  <th scope="col">{labels.timePerMessage}</th>
                  <th scope="col">{labels.refusals}</th>
                  <th scope="col">{labels.dropped}</th>
                  <th scope="col">{labels.errors}</th>
                  <th scope="col">{labels.lastOutput}</th>
                  <th scope="col">{labels.version}</th>
                  {isAdmin && <td />}
                </tr>
              </thead>
              <tbody>
                {list.items.map((rule) => (
                  <Row
                    key={rule.name}
                    rule={rule}
                    before={before.current.get(rule.name)}
                    onOpen={() => setOpen(rule)}
                    onChange={isAdmin ? (action) => change(switchVersion(rule.name, action)) : null}
                  />
                ))}
              </tbody>
            </table>
          </div>
        )}
      </section>
      {open?.file?.kind === "expressions" && (
        <RuleEditor key={open.name} name={open.name} onClose={() => setOpen(null)} />
      )}
      {open !== null && comparison !== null && (
        <Shadow key={open.name} rule={open.name} comparison={comparison} onClose={() => setOpen(null)} />
      )}
    </>
  );
}

/** Compares a rule's shadow module with its active module. */
function Shadow({ rule, comparison, onClose }: { rule: string; comparison: Comparison; onClose: () => void }) {
  const labels = texts();
  const [, failure, ask] = useRequest<void>();
  const upload = async (file: File | undefined): Promise<void> => {
    if (file !== undefined) await putFile(`rules/${encodeURIComponent(rule)}/file?shadow=true`, file);
  };
  return (
    <section class="card">
      <h2>
        {labels.shadow}: {rule}
      </h2>
      <Differences of={comparison} />
      <label>
        {labels.tryModule}
        <input type="file" accept=".wasm" onChange={({ currentTarget }) => ask(upload(currentTarget.files?.[0]))} />
      </label>
      <Problem text={failure} />
      <button type="button" onClick={onClose}>
        {labels.close}
      </button>
    </section>
  );
}

function Row({
  rule,
  before,
  onOpen,
  onChange,
}: {
  rule: Rule;
  before: Before | undefined;
  onOpen: () => void;
  onChange: ((action: "promote" | "rollback") => void) | null;
}) {
  const labels = texts();
  const { name, filters, file, shadow, comparison, microseconds, refused, dropped, failed, problem } = rule;
  const last = before?.last ?? null;
  return (
    <tr>
      <th scope="row" title={filters.join(" ")}>
        {name}
      </th>
      <td class="number">
        {short(before?.rate ?? 0)}
        {labels.perSecond}
      </td>
      <td class="number">{microseconds === null ? "–" : `${short(microseconds)} µs`}</td>
      <td class="number">{short(refused)}</td>
      <td class="number">{short(dropped)}</td>
      <td>
        {short(failed)}
        {problem !== "" && `: ${problem}`}
      </td>
      <td>
        {last !== null && `${last.topic} ${last.payload === undefined ? last.result : payloadText(last.payload)}`}
      </td>
      <td>
        <Versions rule={rule} />
      </td>
      {onChange !== null && (
        <td>
          <div class="row">
            {file?.kind === "expressions" && (
              <button type="button" aria-label={`${labels.edit} ${name}`} onClick={onOpen}>
                {labels.edit}
              </button>
            )}
            {comparison !== null && (
              <button type="button" aria-label={`${labels.compare} ${name}`} onClick={onOpen}>
                {labels.compare}
              </button>
            )}
            {shadow !== null && shadow.sha256 !== file?.sha256 && (
              <button type="button" aria-label={`${labels.useShadow} ${name}`} onClick={() => onChange("promote")}>
                {labels.useShadow}
              </button>
            )}
            {file?.hasPrevious === true && (
              <button type="button" aria-label={`${labels.rollBack} ${name}`} onClick={() => onChange("rollback")}>
                {labels.rollBack}
              </button>
            )}
          </div>
        </td>
      )}
    </tr>
  );
}

function Versions({ rule: { file, shadow, comparison } }: { rule: Rule }) {
  const labels = texts();
  return (
    <>
      {file?.sha256.slice(0, 8) ?? labels.inConfiguration}
      {shadow !== null && comparison !== null && (
        <>
          <br />
          {`${labels.shadow} ${shadow.sha256.slice(0, 8)}: ${short(comparison.different + comparison.failed)} / `}
          {`${short(comparison.equal + comparison.different + comparison.failed)} ${labels.different}`}
        </>
      )}
    </>
  );
}

/** Computes the rate since the previous poll, and keeps the most recent message. */
function next({ passed, changed, dropped, refused, last }: Rule, before: Before | undefined): Before {
  const time = Date.now();
  const count = passed + changed + dropped + refused;
  const seconds = before === undefined ? 0 : (time - before.time) / 1000;
  const rate = before === undefined || seconds === 0 ? 0 : Math.max(0, count - before.count) / seconds;
  return { time, count, rate, last: last ?? before?.last ?? null };
}

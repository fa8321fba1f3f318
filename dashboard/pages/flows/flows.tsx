import { useEffect, useRef, useState } from "preact/hooks";
import type { ApiSchemas } from "../../../src/http/api-types.ts";
import { Problem } from "../../ui/problem.tsx";
import { useRequest } from "../../api/request.ts";
import { account, call, mayOperate } from "../../api/client.ts";
import { Differences } from "../rules/differences.tsx";
import { duration, payloadText, short } from "../../ui/format.ts";
import { OrphanedQueue } from "./orphaned-queue.tsx";
import { FlowEditor } from "../../editor/text-editor.tsx";
import { texts } from "./texts.ts";
import { UnparsableMessages } from "./unparsable-messages.tsx";

type Flow = ApiSchemas["Flow"];

/** The result of a connection test. `problem` is empty on success. */
interface ConnectionTest {
  readonly connection: string;
  readonly problem: string;
}

type DeadLetter = ApiSchemas["DeadLetter"];

interface List<Item> {
  readonly items: readonly Item[];
}

/** A snapshot of all flows. */
interface Snapshot extends List<Flow & { readonly writtenPerSecond: number }> {
  readonly time: number;
}

const refreshMilliseconds = 3000;

/** The Flows page: status, controls and dead letters. */
export function Flows() {
  const labels = texts();
  const [list, problem, ask] = useRequest<Snapshot>();
  const latest = useRef<Snapshot | null>(null);
  const [, refusal, toggle] = useRequest<unknown>();
  const [tested, failure, test] = useRequest<ConnectionTest>();
  const [shown, setShown] = useState<string | null>(null);
  const [edited, setEdited] = useState<string | null>(null);
  const read = async (): Promise<Snapshot> => {
    const { items } = await call<List<Flow>>("flows");
    latest.current = withRates(items, latest.current);
    return latest.current;
  };
  const load = (): void => ask(read());
  useEffect(() => {
    load();
    const timer = setInterval(load, refreshMilliseconds);
    return () => clearInterval(timer);
  }, []);
  const change = async ({ name, state }: Flow): Promise<void> => {
    await call(`flows/${encodeURIComponent(name)}/${state === "paused" ? "resume" : "pause"}`, "POST");
    load();
  };
  const flows = list?.items ?? [];
  const orphans = mayOperate() ? flows.filter(({ orphanedMessages }) => orphanedMessages > 0) : [];
  const targets = flows.filter((flow) => isActive(flow) && flow.orphanedMessages === 0).map(({ name }) => name);
  return (
    <>
      <section class="card">
        <h2>{labels.flows}</h2>
        <Problem text={problem ?? refusal ?? failure} />
        {tested !== null && (
          <p role="status">
            {tested.connection}: {tested.problem === "" ? labels.connectionWorks : tested.problem}
          </p>
        )}
        {list !== null && list.items.length === 0 && <p class="quiet">{labels.noFlows}</p>}
        {list !== null && list.items.length > 0 && (
          <div class="wide" tabIndex={0} role="region" aria-label={labels.flows}>
            <table>
              <thead>
                <tr>
                  <th scope="col">{labels.flow}</th>
                  <th scope="col">{labels.connection}</th>
                  <th scope="col">{labels.state}</th>
                  <th scope="col">{labels.written}</th>
                  <th scope="col">{labels.waiting}</th>
                  <th scope="col">{labels.deadLetters}</th>
                  {mayOperate() && <td />}
                </tr>
              </thead>
              <tbody>
                {list.items.map((flow) => (
                  <Row
                    key={flow.name}
                    flow={flow}
                    onToggle={() => toggle(change(flow))}
                    onTest={() => test(testConnection(flow.connection))}
                    onShow={() => setShown(flow.name)}
                    onEdit={() => setEdited(flow.name)}
                  />
                ))}
              </tbody>
            </table>
          </div>
        )}
      </section>
      {orphans.map(({ name }) => (
        <OrphanedQueue key={name} flow={name} targets={targets} onChange={load} />
      ))}
      {list?.items.map(({ name, shadows }) =>
        shadows.map((shadow) => <Shadow key={`${name} ${shadow.step}`} flow={name} shadow={shadow} />),
      )}
      {list?.items.map((flow) => (
        <UnparsableMessages key={flow.name} flow={flow} />
      ))}
      {edited !== null && <FlowEditor key={edited} name={edited} onClose={() => setEdited(null)} />}
      {shown !== null && <DeadLetters key={shown} flow={shown} />}
    </>
  );
}

function isActive({ state }: Flow): boolean {
  return state === "running" || state === "retrying" || state === "paused";
}

/** Adds each flow's write rate since the previous snapshot. */
function withRates(flows: readonly Flow[], before: Snapshot | null): Snapshot {
  const time = Date.now();
  const items = flows.map((flow) => {
    const known = before?.items.find(({ name }) => name === flow.name);
    const seconds = (time - (before?.time ?? time)) / 1000;
    // The counters reset when the broker restarts.
    const written = Math.max(0, flow.written - (known?.written ?? flow.written));
    return { ...flow, writtenPerSecond: seconds > 0 ? written / seconds : 0 };
  });
  return { time, items };
}

/** Compares a step's shadow module with its active module. */
function Shadow({ flow, shadow }: { flow: string; shadow: Flow["shadows"][number] }) {
  const labels = texts();
  const [, failure, ask] = useRequest<void>();
  const path = `flows/${encodeURIComponent(flow)}/promote?step=${shadow.step}`;
  return (
    <section class="card">
      <h2>
        {labels.shadow}: {flow}, steps.{shadow.step}
      </h2>
      <Differences of={shadow} />
      <Problem text={failure} />
      {account.value?.role === "admin" && (
        <button type="button" aria-label={`${labels.useShadow} ${flow}`} onClick={() => ask(call(path, "POST"))}>
          {labels.useShadow}
        </button>
      )}
    </section>
  );
}

async function testConnection(connection: string): Promise<ConnectionTest> {
  const path = `connections/${encodeURIComponent(connection)}/test`;
  return { connection, ...(await call<{ readonly problem: string }>(path, "POST")) };
}

interface RowActions {
  readonly onToggle: () => void;
  readonly onTest: () => void;
  readonly onShow: () => void;
  readonly onEdit: () => void;
}

function Row({ flow, onToggle, onTest, onShow, onEdit }: RowActions & { readonly flow: Snapshot["items"][number] }) {
  const labels = texts();
  const { name, connection, state, error, written, queuedMessages, oldestSeconds, deadLetters } = flow;
  const { queueUsage, almostFull, writtenPerSecond } = flow;
  const action = state === "paused" ? labels.resume : labels.pause;
  return (
    <tr>
      <th scope="row">{name}</th>
      <td>{connection === "" && isActive(flow) ? labels.thisBroker : connection}</td>
      <td>
        {labels[state]}
        {flow.node !== undefined && ` (${labels.node} ${flow.node})`}
        {error !== "" && `: ${error}`}
        {state !== "invalid" && flow.fileError !== "" && ` (${labels.previousVersion}: ${flow.fileError})`}
      </td>
      <td class="number">
        {short(written)}
        {writtenPerSecond > 0 && ` (${short(writtenPerSecond)}${labels.perSecond})`}
      </td>
      <td class="number">
        {short(queuedMessages)}
        {queuedMessages > 0 && ` (${duration(oldestSeconds)})`}
        {almostFull && `, ${Math.floor(queueUsage * 100)} % ${labels.full}`}
      </td>
      <td class="number">
        {short(deadLetters)}
        {flow.deadLettersFull && `, 100 % ${labels.full}`}
      </td>
      {mayOperate() && (
        <td>
          <div class="row">
            {isActive(flow) && (
              <button type="button" aria-label={`${action} ${name}`} onClick={onToggle}>
                {action}
              </button>
            )}
            {account.value?.role === "admin" && (isActive(flow) || state === "invalid") && (
              <button type="button" aria-label={`${labels.edit} ${name}`} onClick={onEdit}>
                {labels.edit}
              </button>
            )}
            {connection !== "" && (
              <button type="button" aria-label={`${labels.tryConnection} ${connection}`} onClick={onTest}>
                {labels.tryConnection}
              </button>
            )}
            {deadLetters > 0 && (
              <button type="button" aria-label={`${labels.deadLetters} ${name}`} onClick={onShow}>
                {labels.deadLetters}
              </button>
            )}
          </div>
        </td>
      )}
    </tr>
  );
}

/** The oldest dead letters of a flow. */
function DeadLetters({ flow }: { flow: string }) {
  const labels = texts();
  const [list, problem, ask] = useRequest<List<DeadLetter>>();
  const path = `flows/${encodeURIComponent(flow)}/dead-letters`;
  // Keep polling, because retried messages may be rejected again.
  useEffect(() => {
    const load = (): void => ask(call(path));
    load();
    const timer = setInterval(load, refreshMilliseconds);
    return () => clearInterval(timer);
  }, []);
  const card = useRef<HTMLElement>(null);
  const isRead = list !== null;
  // An open editor may have pushed the card out of view.
  useEffect(() => card.current?.scrollIntoView({ block: "nearest" }), [isRead]);
  const count = list?.items.length ?? 0;
  const remove = async (suffix: "" | "/retry"): Promise<List<DeadLetter>> => {
    // The API removes the oldest dead letters, which are the displayed ones.
    await call(`${path}${suffix}?count=${count}`, suffix === "" ? "DELETE" : "POST");
    return call<List<DeadLetter>>(path);
  };
  return (
    <section class="card" ref={card}>
      <h2>
        {labels.deadLetters}: {flow}
      </h2>
      <Problem text={problem} />
      {list !== null && count === 0 && <p class="quiet">{labels.noDeadLetters}</p>}
      {list !== null && count > 0 && (
        <>
          <div class="row">
            <button type="button" onClick={() => ask(remove("/retry"))}>
              {labels.retry}
            </button>
            <button
              type="button"
              onClick={() => {
                if (confirm(labels.reallyDelete)) ask(remove(""));
              }}
            >
              {labels.remove}
            </button>
          </div>
          <div class="wide">
            <table>
              <thead>
                <tr>
                  <th scope="col">{labels.topic}</th>
                  <th scope="col">{labels.reason}</th>
                  <th scope="col">{labels.payload}</th>
                </tr>
              </thead>
              <tbody>
                {list.items.map(({ topic, reason, payload }, index) => (
                  <tr key={index}>
                    <th scope="row">{topic}</th>
                    <td>{reason}</td>
                    <td>{payloadText(payload)}</td>
                  </tr>
                ))}
              </tbody>
            </table>
          </div>
        </>
      )}
    </section>
  );
}

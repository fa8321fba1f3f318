import { Problem } from "../../ui/problem.tsx";
import { Chart } from "../../charts/chart.tsx";
import { Explain } from "../clients/explain.tsx";
import { dropText } from "../../api/explanations.ts";
import { bytes, clock, duration, short } from "../../ui/format.ts";
import { connection, past, rateBetween, rates, type Sample, samples, valueOf } from "../../api/live.ts";
import { type Listener, type Node, useNode } from "../../api/node.ts";
import { texts } from "./texts.ts";
import { troubles } from "./troubles.ts";
import { isLimitedToTenant } from "../../api/client.ts";

/** The Overview page: health and key metrics. */
export function Overview() {
  const labels = texts();
  const list = samples.value;
  const last = list.at(-1);
  const rate = (name: string): string => `${short(rateBetween(list.at(-6) ?? list[0], last, name))}${labels.perSecond}`;
  const active = rateBetween(list.at(-6) ?? list[0], last, 'akasa_event_loop_seconds_total{state="active"}');
  const busy = active / Math.max(1, valueOf(last, "akasa_shards"));
  const [first] = list;
  const charted = [...past.value.filter(({ time }) => first !== undefined && time < first.time), ...list];
  const times = charted.slice(1).map(({ time }) => time);
  const [node, problem] = useNode();
  const isLimited = isLimitedToTenant();
  const isUnused = !isLimited && last !== undefined && valueOf(last, "akasa_sessions") === 0;
  return (
    <>
      <Condition />
      {isUnused && node !== null && <FirstSteps listeners={node.listeners} />}
      <dl class="cards">
        <Figure name={labels.clients} value={short(valueOf(last, "akasa_clients"))}>
          {short(valueOf(last, "akasa_sessions_offline"))} {labels.offline}
        </Figure>
        <Figure name={labels.messagesIn} value={rate("akasa_messages_published_total")} />
        <Figure name={labels.messagesOut} value={rate("akasa_messages_delivered_total")} />
        <Figure name={labels.dropped} value={short(valueOf(last, "akasa_messages_dropped_total"))}>
          {labels.sinceStart}
        </Figure>
        {isLimited ? (
          <Figure name={labels.waiting} value={bytes(valueOf(last, "akasa_queued_bytes"))} />
        ) : (
          <>
            <Figure name={labels.waiting} value={short(valueOf(last, "akasa_queued_messages"))}>
              {bytes(valueOf(last, "akasa_queued_bytes"))}
            </Figure>
            <Figure name={labels.eventLoop} value={`${Math.round(busy * 100)} %`}>
              {labels.memory} {bytes(valueOf(last, "process_resident_memory_bytes"))}
            </Figure>
          </>
        )}
      </dl>
      {!isUnused && <Explain />}
      <div class="charts">
        <Chart
          title={`${labels.messagesPerSecond}, ${labels.lastFiveMinutes}`}
          times={times}
          lines={[
            { label: labels.messagesIn, values: rates(charted, "akasa_messages_published_total") },
            { label: labels.messagesOut, values: rates(charted, "akasa_messages_delivered_total") },
          ]}
        />
        <Chart
          title={`${labels.clients}, ${labels.lastFiveMinutes}`}
          times={times}
          lines={[{ label: labels.clients, values: charted.slice(1).map((one) => valueOf(one, "akasa_clients")) }]}
        />
      </div>
      {!isLimited && <Drops sample={last} />}
      {node === null ? <Problem text={problem} /> : !isLimited && <About node={node} />}
    </>
  );
}

/** Shown until the first client connects. */
function FirstSteps({ listeners }: { listeners: readonly Listener[] }) {
  const labels = texts();
  const addresses = listeners.filter(({ name }) => name !== "http").map(({ name, address }) => `${name} ${address}`);
  return (
    <section class="card">
      <h2>{labels.noneConnected}</h2>
      <p>
        {labels.clientsConnectTo} <strong>{addresses.join(", ")}</strong>
      </p>
      <p>{labels.tryIt}</p>
      <pre>{"akasa sub -t 'greetings/#' -v\nakasa pub -t greetings/all -m hello"}</pre>
      <p class="quiet">{labels.inClone}</p>
    </section>
  );
}

function Condition() {
  const labels = texts();
  if (connection.value !== "open") {
    return (
      <p class="condition bad" role="status">
        {connection.value === "stopping" ? labels.stopping : labels.connecting}
      </p>
    );
  }
  const found = troubles(labels);
  if (found.length === 0) {
    return (
      <p class="condition good" role="status">
        {labels.healthy}
      </p>
    );
  }
  return (
    <div class="condition bad" role="status">
      <ul>
        {found.map(({ id, text, help, since, isOlder }) => (
          <li key={id}>
            <strong>{text}</strong> ({isOlder ? labels.sinceBefore : labels.since} {clock(since * 1000)}) {help}
          </li>
        ))}
      </ul>
    </div>
  );
}

function Figure({ name, value, children }: { name: string; value: string; children?: preact.ComponentChildren }) {
  return (
    <div class="card">
      <dt>{name}</dt>
      <dd>
        <span class="big">{value}</span>
        <span class="quiet">{children}</span>
      </dd>
    </div>
  );
}

function Drops({ sample }: { sample: Sample | undefined }) {
  const labels = texts();
  const reasons = Object.entries(sample?.values ?? {}).flatMap(([name, value]) => {
    const reason = /^akasa_messages_dropped_total\{reason="(\w+)"\}$/.exec(name)?.[1];
    return reason === undefined || value === 0 ? [] : [{ reason, value }];
  });
  return (
    <section class="card">
      <h2>{labels.droppedByReason}</h2>
      {reasons.length === 0 ? (
        <p class="quiet">{labels.nothingDropped}</p>
      ) : (
        <table>
          <tbody>
            {reasons.map(({ reason, value }) => (
              <tr key={reason}>
                <th scope="row" title={reason}>
                  {dropText(reason)}
                </th>
                <td class="number">{short(value)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </section>
  );
}

function About({ node }: { node: Node }) {
  const labels = texts();
  const rows = [
    [labels.node, node.nodeId],
    [labels.version, node.version],
    [labels.uptime, duration(node.uptimeSeconds)],
    [labels.transport, node.transport],
    [labels.listeners, node.listeners.map(({ name, address }) => `${name} ${address}`).join(", ")],
  ] as const;
  return (
    <section class="card">
      <h2>Akasa</h2>
      <table>
        <tbody>
          {rows.map(([name, value]) => (
            <tr key={name}>
              <th scope="row">{name}</th>
              <td>{value}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

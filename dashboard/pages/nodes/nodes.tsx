import { useEffect, useState } from "preact/hooks";
import type { ApiSchemas } from "../../../src/http/api-types.ts";
import { Problem } from "../../ui/problem.tsx";
import { useRequest } from "../../api/request.ts";
import { account, call } from "../../api/client.ts";
import { fieldsOf } from "../../ui/form.ts";
import { clock, short } from "../../ui/format.ts";
import { useNode } from "../../api/node.ts";
import { type Texts, texts } from "./texts.ts";

type Node = ApiSchemas["ClusterNode"];

type Cluster = ApiSchemas["Cluster"];

type Addresses = ApiSchemas["ClusterAddresses"];

const refreshMilliseconds = 3000;

/** Replication lag, in log entries, above which the page shows a warning. */
const lagMax = 1000;
const clockSecondsMax = 1;

/** The Nodes page: cluster members and troubleshooting advice. */
export function Nodes() {
  const [node, problem] = useNode();
  if (node === null) return <Problem text={problem} />;
  return node.features.includes("cluster") ? <ClusterNodes /> : <p class="card quiet">{texts().noCluster}</p>;
}

function ClusterNodes() {
  const labels = texts();
  const [cluster, problem, ask] = useRequest<Cluster>();
  const [, refusal, leave] = useRequest<unknown>();
  const load = (): void => ask(call<Cluster>("cluster"));
  useEffect(() => {
    load();
    const timer = setInterval(load, refreshMilliseconds);
    return () => clearInterval(timer);
  }, []);
  const isAdmin = account.value?.role === "admin";
  return (
    <>
      <section class="card">
        <h2>{labels.nodes}</h2>
        <Problem text={problem ?? refusal} />
        {cluster !== null && <ClusterSummary cluster={cluster} />}
        {cluster !== null && (
          <div class="wide">
            <table>
              <thead>
                <tr>
                  <th scope="col">{labels.node}</th>
                  <th scope="col">{labels.state}</th>
                  <th scope="col">{labels.version}</th>
                  <th scope="col">{labels.clients}</th>
                  <th scope="col">{labels.lag}</th>
                  <th scope="col">{labels.ownedSlots}</th>
                  {isAdmin && <td />}
                </tr>
              </thead>
              <tbody>
                {cluster.nodes.map((node) => (
                  <Row key={node.name} node={node} onLeave={isAdmin ? () => leave(leaveFor(node, labels)) : null} />
                ))}
              </tbody>
            </table>
          </div>
        )}
      </section>
      {isAdmin && cluster !== null && <Join />}
    </>
  );
}

async function leaveFor({ name }: Node, labels: Texts): Promise<void> {
  if (confirm(`${labels.reallyLeave}\n${name}`)) await call(`cluster/nodes/${encodeURIComponent(name)}`, "DELETE");
}

/** Shows the status of the whole cluster and of the responding node. */
function ClusterSummary({ cluster: { node, unreadyReason, leader, refused, drift } }: { cluster: Cluster }) {
  const labels = texts();
  const troubles = [
    ...(leader === null ? [{ text: labels.noLeader, help: labels.noLeaderHelp }] : []),
    ...(unreadyReason === null
      ? []
      : [{ text: `${node}: ${labels.unreadyReasons[unreadyReason]}`, help: labels.unreadyHelp[unreadyReason] }]),
    ...drift.map(({ node: name, document, reason }) => ({
      text: `${labels.drift}: ${name}, ${document}`,
      help: reason,
    })),
    ...refused.map(({ name, host, reason, time }) => {
      return { text: `${labels.couldNotJoin}: ${host} (${name}), ${clock(time)}`, help: reason };
    }),
  ];
  if (troubles.length === 0) {
    return (
      <p class="quiet">
        {labels.seenBy} {node}. {labels.etcdLeader} {leader}.
      </p>
    );
  }
  return (
    <div class="condition bad" role="status">
      <ul>
        {troubles.map(({ text, help }) => (
          <li key={text}>
            <strong>{text}</strong> {help}
          </li>
        ))}
      </ul>
    </div>
  );
}

function Row({ node, onLeave }: { readonly node: Node; readonly onLeave: (() => void) | null }) {
  const labels = texts();
  const { name, state, role, isReachable, ownedSlots, lag, clients, version } = node;
  const advice = adviceFor(node, labels);
  return (
    <tr>
      <th scope="row" class="whole">
        {name}
      </th>
      <td>
        {labels[state]}
        {node.isDraining && `, ${labels.draining}`}
        {role === "stateless" && `, ${labels.stateless}`}
        {state !== "gone" && !isReachable && `, ${labels.noConnection}`}
        {advice.map((text) => (
          <div key={text}>{text}</div>
        ))}
      </td>
      <td class="whole">{version}</td>
      <td class="number">{short(clients)}</td>
      <td class="number">{role === "storage" && short(lag)}</td>
      <td class="whole">{ownedSlots.join(", ")}</td>
      {onLeave !== null && (
        <td>
          {state !== "leaving" && (
            <button type="button" aria-label={`${labels.leave} ${name}`} onClick={onLeave}>
              {labels.leave}
            </button>
          )}
        </td>
      )}
    </tr>
  );
}

/** Returns troubleshooting advice for a node. Empty if the node is healthy. */
function adviceFor({ name, state, isReachable, lag, clockAheadSeconds }: Node, labels: Texts): string[] {
  if (state === "gone") return [`${labels.goneHelp} akasa cluster leave ${name}`];
  const advice = state === "joining" ? [labels.joiningHelp] : [];
  if (!isReachable) advice.push(labels.unreachableHelp);
  if (lag > lagMax) advice.push(labels.lagHelp);
  const offset = clockAheadSeconds ?? 0;
  if (Math.abs(offset) > clockSecondsMax) advice.push(`${labels.clockHelp} ${offset > 0 ? "+" : ""}${offset} s`);
  return advice;
}

/** Adds a node and shows the configuration that it needs. */
function Join() {
  const labels = texts();
  const [joined, problem, join] = useRequest<Addresses>();
  const [name, setName] = useState("");
  return (
    <section class="card">
      <h2>{labels.join}</h2>
      <form
        class="row"
        onSubmit={(event) => {
          const { node = "" } = fieldsOf(event);
          setName(node);
          join(call<Addresses>("cluster/nodes", "POST", { name: node }));
        }}
      >
        <label>
          {labels.nodeAddress}
          <input name="node" required placeholder="mqtt-4.example.com" />
        </label>
        <button type="submit">{labels.addNode}</button>
      </form>
      <Problem text={problem} />
      {joined !== null && (
        <div role="status">
          <p>{labels.joinHelp}</p>
          <pre class="wide">
            {[
              "cluster:",
              `  node: ${JSON.stringify(name)}`,
              `  nodes: ${JSON.stringify(joined.nodes)}`,
              ...(joined.etcd.length === 0 ? [] : [`  etcd: ${JSON.stringify(joined.etcd)}`]),
            ].join("\n")}
          </pre>
        </div>
      )}
    </section>
  );
}

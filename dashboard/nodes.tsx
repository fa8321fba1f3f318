import { useEffect, useState } from "preact/hooks";
import { Problem, useAnswer } from "./answer.tsx";
import { account, call } from "./api.ts";
import { fieldsOf } from "./form.ts";
import { clock, short } from "./format.ts";
import { useNode } from "./node.ts";
import { type Texts, texts } from "./texts.ts";

interface Node {
  readonly name: string;
  readonly state: "running" | "joining" | "leaving" | "gone";
  readonly stores: boolean;
  readonly isReachable: boolean;
  readonly sessionsOf: readonly string[];
  readonly behind: number;
  readonly clients: number;
  readonly version: string | null;
  readonly clockAheadSeconds: number | null;
}

interface Cluster {
  readonly node: string;
  readonly obstacleCause: "dead" | "full" | "cutOff" | "noData" | null;
  readonly leader: string | null;
  readonly nodes: readonly Node[];
  readonly refused: readonly {
    readonly name: string;
    readonly host: string;
    readonly reason: string;
    readonly time: string;
  }[];
}

/** What the configuration of a node that joins has to name. */
interface Addresses {
  readonly nodes: readonly string[];
  readonly etcd: readonly string[];
}

const refreshMilliseconds = 3000;

/** Changes that a node may have yet to take over before something is wrong with it. */
const behindMax = 1000;
const clockSecondsMax = 1;

/** The machines of the cluster, and what to do where something is wrong. */
export function Nodes() {
  const [node, problem] = useNode();
  if (node === null) return <Problem text={problem} />;
  return node.features.includes("cluster") ? <Machines /> : <p class="card quiet">{texts().noCluster}</p>;
}

function Machines() {
  const words = texts();
  const [cluster, problem, ask] = useAnswer<Cluster>();
  const [, refusal, leave] = useAnswer<unknown>();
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
        <h2>{words.nodes}</h2>
        <Problem text={problem ?? refusal} />
        {cluster !== null && <Whole cluster={cluster} />}
        {cluster !== null && (
          <div class="wide">
            <table>
              <thead>
                <tr>
                  <th scope="col">{words.node}</th>
                  <th scope="col">{words.state}</th>
                  <th scope="col">{words.version}</th>
                  <th scope="col">{words.clients}</th>
                  <th scope="col">{words.behind}</th>
                  <th scope="col">{words.sessionsOf}</th>
                  {isAdmin && <td />}
                </tr>
              </thead>
              <tbody>
                {cluster.nodes.map((node) => (
                  <Row key={node.name} node={node} onLeave={isAdmin ? () => leave(leaveFor(node, words)) : null} />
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

async function leaveFor({ name }: Node, words: Texts): Promise<void> {
  if (confirm(`${words.reallyLeave}\n${name}`)) await call(`cluster/nodes/${encodeURIComponent(name)}`, "DELETE");
}

/** What concerns all nodes, or the one that answers. */
function Whole({ cluster: { node, obstacleCause, leader, refused } }: { cluster: Cluster }) {
  const words = texts();
  const troubles = [
    ...(leader === null ? [{ text: words.noLeader, help: words.noLeaderHelp }] : []),
    ...(obstacleCause === null
      ? []
      : [{ text: `${node}: ${words.obstacles[obstacleCause]}`, help: words.obstacleHelp[obstacleCause] }]),
    ...refused.map(({ name, host, reason, time }) => {
      return { text: `${words.couldNotJoin}: ${host} (${name}), ${clock(time)}`, help: reason };
    }),
  ];
  if (troubles.length === 0) {
    return (
      <p class="quiet">
        {words.asked} {node}. {words.ledBy} {leader}.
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
  const words = texts();
  const { name, state, stores, isReachable, sessionsOf, behind, clients, version } = node;
  const advice = adviceFor(node, words);
  return (
    <tr>
      <th scope="row" class="whole">
        {name}
      </th>
      <td>
        {words[state]}
        {!stores && `, ${words.servesOnly}`}
        {state !== "gone" && !isReachable && `, ${words.noConnection}`}
        {advice.map((text) => (
          <div key={text}>{text}</div>
        ))}
      </td>
      <td class="whole">{version}</td>
      <td class="number">{short(clients)}</td>
      <td class="number">{stores && short(behind)}</td>
      <td class="whole">{sessionsOf.join(", ")}</td>
      {onLeave !== null && (
        <td>
          {state !== "leaving" && (
            <button type="button" aria-label={`${words.leave} ${name}`} onClick={onLeave}>
              {words.leave}
            </button>
          )}
        </td>
      )}
    </tr>
  );
}

/** What to do about a node with which something is wrong; empty: nothing. */
function adviceFor({ name, state, isReachable, behind, clockAheadSeconds }: Node, words: Texts): string[] {
  if (state === "gone") return [`${words.goneHelp} akasa cluster leave ${name}`];
  const advice = state === "joining" ? [words.joiningHelp] : [];
  if (!isReachable) advice.push(words.unreachableHelp);
  if (behind > behindMax) advice.push(words.behindHelp);
  const apart = clockAheadSeconds ?? 0;
  if (Math.abs(apart) > clockSecondsMax) advice.push(`${words.clockHelp} ${apart > 0 ? "+" : ""}${apart} s`);
  return advice;
}

/** Lets another machine in, and says what its configuration needs. */
function Join() {
  const words = texts();
  const [joined, problem, join] = useAnswer<Addresses>();
  const [name, setName] = useState("");
  return (
    <section class="card">
      <h2>{words.join}</h2>
      <form
        class="row"
        onSubmit={(event) => {
          const { node = "" } = fieldsOf(event);
          setName(node);
          join(call<Addresses>("cluster/nodes", "POST", { name: node }));
        }}
      >
        <label>
          {words.nodeAddress}
          <input name="node" required placeholder="mqtt-4.example.com" />
        </label>
        <button type="submit">{words.letJoin}</button>
      </form>
      <Problem text={problem} />
      {joined !== null && (
        <div role="status">
          <p>{words.joinHelp}</p>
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

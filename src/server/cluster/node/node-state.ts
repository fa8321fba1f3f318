import { assert } from "../../../foundation/base/mod.ts";

/**
 * The lifecycle states of a cluster node.
 *
 * | State | Meaning |
 * |---|---|
 * | `joining` | The node registers in etcd, catches up with the log and waits for its slots. It runs no shards. |
 * | `starting` | The node owns its slots, and their shards restore the sessions. |
 * | `running` | The shards serve clients, and the node takes part in failover and failback. |
 * | `aborted` | The incarnation ended during `joining` or `starting`. Starting shards are terminated. |
 * | `evicted` | The incarnation ended during `running`. Other nodes take over the slots, and the node rejoins. |
 * | `removed` | An operator removed the node from the cluster. The broker is about to stop. |
 * | `stopped` | The shards have stopped, and the node disconnects from the cluster. |
 */
export type NodeState = "joining" | "starting" | "running" | "aborted" | "evicted" | "removed" | "stopped";

/** The events that change a {@link NodeState}. */
export type NodeEvent = "join" | "joined" | "started" | "lost" | "remove" | "stop";

/** The next state for each event that can occur in a state. */
const transitions: Readonly<Record<NodeState, Readonly<Partial<Record<NodeEvent, NodeState>>>>> = {
  joining: { join: "joining", joined: "starting", lost: "aborted", remove: "removed", stop: "stopped" },
  starting: { join: "joining", started: "running", lost: "aborted", stop: "stopped" },
  running: { lost: "evicted", remove: "removed", stop: "stopped" },
  aborted: {
    join: "joining",
    joined: "aborted",
    started: "evicted",
    lost: "aborted",
    remove: "removed",
    stop: "stopped",
  },
  evicted: { join: "joining", lost: "evicted", remove: "removed", stop: "stopped" },
  removed: { lost: "removed", stop: "stopped" },
  // Work that was pending at shutdown still reports its outcome.
  stopped: {
    join: "stopped",
    joined: "stopped",
    started: "stopped",
    lost: "stopped",
    remove: "stopped",
    stop: "stopped",
  },
};

/** Returns the state after an event. An event that cannot occur in the state fails an assertion. */
export function nextState(state: NodeState, event: NodeEvent): NodeState {
  const next = transitions[state][event];
  assert(next !== undefined, `the event "${event}" can occur in the node state "${state}"`);
  return next;
}

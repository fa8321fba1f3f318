import type { Incarnation } from "./incarnation.ts";
import type { Obstacle } from "./join-status.ts";

/** Why an incarnation ended while the process keeps running: an eviction, a failing disk, or a corrupt store. */
export type EndCause = "dead" | "full" | "corrupt";

/** Messages for the reasons why this node is not ready for clients. */
const unreadyMessages = {
  dead: "this node was evicted and is rejoining the cluster",
  full: "this node's disk is full or failing; other nodes have taken over its sessions",
  cutOff: "this node cannot reach etcd",
  noData: "this node is stateless and no storage node is available",
  noQuorum: "this node cannot reach etcd's leader: there is no quorum, or this node is partitioned from it",
} as const;

const aloneMessage = "it is partitioned from all other nodes, or they are down";

function obstacleOf(cause: keyof typeof unreadyMessages): Obstacle {
  return { cause, message: unreadyMessages[cause] };
}

/** Why a node that is rejoining is not ready. @param step what the node is waiting for, if anything */
export function rejoinObstacle(cause: EndCause, step: Obstacle | null): Obstacle {
  if (cause === "corrupt") {
    if (step !== null && step.cause !== "starting") return step;
    return { cause: "copying", message: "this node has found corrupt data in its store, and is rejoining the cluster" };
  }
  if (step === null || cause === "full") return obstacleOf(cause);
  return step.cause === "starting" ? { cause: "dead", message: `${unreadyMessages.dead}; ${step.message}` } : step;
}

/**
 * Why a running node must not get new clients; null if it is ready. A full log is no reason: it affects all nodes
 * alike, and only their durable writes.
 */
export function runningObstacle({ isCutOff, data, retention, relay }: Incarnation): Obstacle | null {
  if (isCutOff) {
    const { cause, message } = obstacleOf(retention.usage?.isLeaderless === true ? "noQuorum" : "cutOff");
    const isAlone = relay.audible.length === 0 && relay.silent(0).length > 0;
    return { cause, message: isAlone ? `${message}; ${aloneMessage}` : message };
  }
  return data.kind === "serving" && data.store.replica === null ? obstacleOf("noData") : null;
}

// A shard's part of draining a cluster node. The node sets the pace; see `ClusterDrain`.
import { closeConnection } from "../../mqtt/connection/mod.ts";
import { ReasonCode } from "../../foundation/protocol/mod.ts";
import type { Shard } from "./shard.ts";

/** One step of a drain. */
export interface DrainStep {
  /** The number of clients to disconnect now. */
  readonly clients: number;
  /** Server References to hand out in turn, by listener name. */
  readonly references: Readonly<Record<string, readonly string[]>>;
  /** Time that a disconnected client has to reconnect before its will is published. */
  readonly willDelayMilliseconds: number;
  /** True for a step of a rebalance, which does not make the shard reject connections. Default: false. */
  readonly isRebalance?: boolean;
}

/** The state of a shard after a {@link DrainStep}. */
export interface DrainProgress {
  /** Clients that the step disconnected. */
  readonly moved: number;
  /** Clients that are still connected. */
  readonly remaining: number;
  /** Wills whose clients have not reconnected yet. */
  readonly heldWills: number;
}

/**
 * Makes the shard reject new connections, and disconnects some of its clients with 0x9C (Use another server).
 * @param step null cancels the drain
 */
export function drainShard(shard: Shard, step: DrainStep | null): DrainProgress {
  const { context, sessions, statistics, turn } = shard;
  const isRebalance = step?.isRebalance === true;
  const reason = isRebalance ? "the cluster is rebalancing" : "this node is draining";
  if (!isRebalance) shard.isDraining = step !== null;
  turn.begin();
  let moved = 0;
  for (const connection of context.connections) {
    if (step === null || moved >= step.clients) break;
    // A client whose CONNACK is still pending could not be sent a DISCONNECT [MQTT-3.14.0-1].
    if (connection.session === null || connection.connackWaits) continue;
    const references = Object.hasOwn(step.references, connection.listener.name)
      ? (step.references[connection.listener.name] ?? [])
      : [];
    // Count per listener, and only the clients that receive a reference, so that no order of clients favors a node.
    const sent = shard.sentReferences.get(connection.listener.name) ?? 0;
    if (connection.version === 5) shard.sentReferences.set(connection.listener.name, sent + 1);
    const serverReference = references[sent % references.length];
    sessions.awaited.hold(connection.session, step.willDelayMilliseconds);
    closeConnection(connection, ReasonCode.useAnotherServer, { reason, serverReference });
    moved++;
  }
  return { moved, remaining: statistics.clients, heldWills: sessions.awaited.size };
}

// Detects and breaks the deadlock of flows that publish into each other's full queues.
import type { LocalSession } from "../../../mqtt/session/mod.ts";

/** About one batch. A queue this far over its limits accepts more only from a flow whose own queue is as far over. */
const excessMax = { messages: 1000, bytes: 4_000_000 } as const;

/** A flow that publishes on its own broker. */
export interface WaitingFlow {
  /** Flows whose full queues refuse this flow's output. Empty if it is running or blocked by something else. */
  readonly waitsFor: readonly WaitingFlow[];
}

/**
 * Detects a deadlock: true if the flow waits, directly or indirectly, only for flows that are blocked too and that lead
 * back to it. An example is two flows with full queues that publish to each other.
 */
export function isDeadlocked(flow: WaitingFlow): boolean {
  const others = new Set(flow.waitsFor);
  // The loop also visits entries that are added during iteration.
  for (const other of others) {
    if (other.waitsFor.length === 0) return false;
    for (const next of other.waitsFor) others.add(next);
  }
  return others.has(flow);
}

/**
 * True if the flow with the queue `own` may publish beyond the limits of the queue `full`. In a cycle of waiting flows,
 * the flow with the fullest queue always may, which breaks the deadlock without flooding the slowest flow.
 */
export function mayOverfill(own: LocalSession, full: LocalSession): boolean {
  return excessOf(full) < 1 || excessOf(full) <= excessOf(own);
}

/** How far a queue is over its limits, in units of the allowed excess. */
function excessOf({ load, queuedBytes, queueLimits: { queuedMessagesMax, queuedBytesMax } }: LocalSession): number {
  return Math.max((load - queuedMessagesMax) / excessMax.messages, (queuedBytes - queuedBytesMax) / excessMax.bytes);
}

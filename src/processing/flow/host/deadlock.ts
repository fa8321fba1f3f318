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

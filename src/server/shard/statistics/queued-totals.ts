import { nextTurn } from "../../../foundation/base/mod.ts";

/** Totals of all session queues. */
export interface QueuedTotals {
  readonly messages: number;
  /** Sum of `Publication.queuedBytes`. A message counts once per session, as it does for the session limits. */
  readonly bytes: number;
  /** Message count of the longest queue, which `max_in_mem_pending_messages` limits. */
  readonly messagesMax: number;
  /** Size of the largest queue, which `max_queued_bytes_per_session` limits. */
  readonly bytesMax: number;
}

/** The totals if nothing is queued, or if the queues were not counted. */
export const noneQueued: QueuedTotals = Object.freeze({ messages: 0, bytes: 0, messagesMax: 0, bytesMax: 0 });

/** Sessions counted per turn: about 0.25 ms with cold CPU caches. */
const sessionsPerTurn = 256;

/** The fields of a session that are counted. */
export interface CountedSession {
  readonly queued: number;
  readonly queuedBytes: number;
}

/**
 * Sums the session queues without blocking the event loop: a million sessions take 4,000 turns. Concurrent changes may
 * or may not be counted. This avoids keeping running totals on the publish path.
 * @param time runs each step
 */
export async function countQueued(
  sessions: Iterable<CountedSession>,
  time: (step: () => boolean) => boolean = (step) => step(),
): Promise<QueuedTotals> {
  const totals = { ...noneQueued };
  const rest = sessions[Symbol.iterator]();
  while (!time(() => countSome(rest, totals))) await nextTurn();
  return totals;
}

type Mutable<T> = { -readonly [Field in keyof T]: T[Field] };

/** True when nothing is left. */
function countSome(rest: Iterator<CountedSession>, totals: Mutable<QueuedTotals>): boolean {
  for (let count = 0; count < sessionsPerTurn; count++) {
    const next = rest.next();
    if (next.done === true) return true;
    const { queued, queuedBytes } = next.value;
    totals.messages += queued;
    totals.bytes += queuedBytes;
    totals.messagesMax = Math.max(totals.messagesMax, queued);
    totals.bytesMax = Math.max(totals.bytesMax, queuedBytes);
  }
  return false;
}

import type { LocalClient } from "../../../mqtt/session/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { BatchResult } from "../worker/batch-tally.ts";
import { contentOf } from "../retry-envelope.ts";

/** Receives the outcome of each flow message while a trace is running. */
export interface FlowTap {
  /** @param problem why the message was rejected; null if it was written or filtered out */
  done(flow: string, publication: Publication, problem: string | null): void;
}

/** Reports the messages of the oldest batch, except those that will be written again. */
export function traceBatch(tap: FlowTap, flow: string, client: LocalClient, result: BatchResult): void {
  const { written, filtered, unparsable = 0, deferred = [], held = [] } = result;
  const problems = problemsOf(result);
  const waiting = new Set([...deferred, ...held].map(({ index }) => index).filter((index) => !problems.has(index)));
  for (let index = 0; index < written + filtered + unparsable + problems.size + waiting.size; index++) {
    const publication = waiting.has(index) ? null : client.message(index);
    if (publication !== null) tap.done(flow, contentOf(publication), problems.get(index) ?? null);
  }
}

/** Returns why messages were not written, by index. */
export function problemsOf({ expired, dead }: Pick<BatchResult, "expired" | "dead">): Map<number, string> {
  const problems = new Map(expired.map((index) => [index, "message expired"]));
  for (const { index, reason } of dead) problems.set(index, reason);
  return problems;
}

// Decides when dead letters pause a flow. A pause stops the flow for all devices, so payloads cause it only if the
// operator has asked for that, or if the alternative is to drop data.
import type { FlowDefinition } from "../definition/flow-definition.ts";

/** A flow with a small queue still has room for this many dead letters. */
const keptLettersMin = 10_000;

/** Returns true if a dead-letter queue without its own limit has reached the limits of the flow's queue. */
export function isOutOfRoom(
  { queue, dead_letters: deadLetters }: Pick<FlowDefinition, "queue" | "dead_letters">,
  { messages, bytes }: { readonly messages: number; readonly bytes: number },
): boolean {
  if (deadLetters.messages !== null || messages < keptLettersMin) return false;
  return messages >= queue.messages || bytes >= queue.bytes;
}

/** Returns true if the dead letters since the last written message have reached `pause_after`. */
export function hasFailedTooOften({ dead_letters: deadLetters }: FlowDefinition, consecutive: number): boolean {
  return consecutive >= (deadLetters.pause_after ?? Infinity);
}

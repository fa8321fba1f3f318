// What queues, consumer groups and flows report about their failed messages, and the operations of flows on them.
import { localName, tenantField } from "../../foundation/protocol/mod.ts";
import type { FlowArgs } from "./flows.ts";
import type { OperationShard } from "./operation.ts";

/** A message that has failed in a queue, a consumer group or a flow. */
export interface FailureReport {
  /** Null in a flow. */
  readonly offset: number | null;
  readonly topic: string;
  /** Absent if there is none. */
  readonly tenant?: string;
  /** `dead`: a dead letter, which is retried only on request. */
  readonly state: "retrying" | "dead";
  /** Failed attempts; null if they are not counted. */
  readonly attempts: number | null;
  /** The messages that wait for this message. */
  readonly heldBack: number;
  /** Empty if unknown. In a flow, it may quote the payload. */
  readonly reason: string;
}

/** The first failed messages, with the dead letters last, and the number of all. */
export interface FailureList {
  readonly items: readonly FailureReport[];
  readonly total: number;
}

/** The number of retried messages. Unless `next` is null, repeat the call with `next` as `after`. */
export interface RetriedFailures {
  readonly messages: number;
  readonly next: string | null;
}

/** Selects the first failed messages of a flow. */
export interface FlowFailuresArgs extends FlowArgs {
  /** Default: 100. */
  readonly limit?: number;
}

/** Retries the failed messages of a flow. */
export interface RetryFlowArgs extends FlowArgs {
  readonly after?: string;
}

const lettersPerCall = 10_000;

/** Returns null if this shard has no such flow with a queue. */
export async function flowFailures(
  { flows }: OperationShard,
  { flow: name, limit = 100 }: FlowFailuresArgs,
): Promise<FailureList | null> {
  const [flow, letters] = [flows?.get(name), flows?.deadLettersOf(name) ?? null];
  if (letters === null) return null;
  const retrying = (flow?.failures ?? []).map(({ topic, ...failure }): FailureReport => {
    return { offset: null, topic: localName(topic), ...tenantField(topic), state: "retrying", ...failure };
  });
  const total = retrying.length + letters.messages;
  const dead = (await letters.list(Math.max(0, limit - retrying.length))).map(
    ({ topic, tenant, reason }): FailureReport => {
      return { offset: null, topic, ...(tenant && { tenant }), state: "dead", attempts: null, heldBack: 0, reason };
    },
  );
  return { items: [...retrying.slice(0, limit), ...dead], total };
}

/** Returns null if this shard has no such flow with a queue. */
export async function retryFlowFailures(
  { flows }: OperationShard,
  { flow: name, after }: RetryFlowArgs,
): Promise<RetriedFailures | null> {
  const flow = flows?.get(name) ?? null;
  if (flow === null) return null;
  const retrying = after === undefined ? flow.failures.length : 0;
  // The cursor counts down, so that messages that fail again are not retried forever.
  const left = after === undefined ? flow.deadLetters.rejected.messages : Math.max(0, Math.floor(Number(after)) || 0);
  const letters = await flow.retryDeadLetters(Math.min(left, lettersPerCall));
  // An operator's pause stays.
  if (flow.pauseReason !== "") flows?.control(name, "resume");
  return { messages: retrying + letters, next: letters > 0 && letters < left ? String(left - letters) : null };
}

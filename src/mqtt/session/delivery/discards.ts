// Counts the messages that the broker does not publish. For the copies of a published message that do not
// reach a subscriber, see `drop-message.ts`.
import { isAnnouncement, localName, type TopicName } from "../../../foundation/protocol/mod.ts";
import type { Decision, DenyingRule } from "../../../security/authentication/mod.ts";
import type { Statistics } from "../statistics.ts";
import type { LossCause } from "./losses.ts";
import { type RecentDrop, RecentDrops } from "./recent-drops.ts";
import { accessLossOf } from "./refused-subscriptions.ts";

/** The labels of the metric `akasa_messages_discarded_total`. */
export const discardCauses = ["access", "topic", "rule", "schema", "hook", "limit", "store"] as const;

/** One of {@link discardCauses}. */
export type DiscardCause = (typeof discardCauses)[number];

/** Why a message is refused, or acknowledged without being published. */
export interface Discard {
  readonly cause: DiscardCause;
  /** The name of the rule or the hook module. */
  readonly source?: string;
  /** For operators, so it never quotes the payload. Empty if a rule or hook has filtered the message. */
  readonly reason: string;
  /** The reason in the table of losses, if `reason` differs from message to message. */
  readonly sharedReason?: string;
  /** The entry in the table of losses, if no rule or limit is behind the discard. */
  readonly loss?: LossCause;
  /** True if the configuration asks for the discard, as a filter does. */
  readonly isIntended?: boolean;
  /** See `HookOrigin.version`. */
  readonly version?: string;
  /** The access rule that denies the message. */
  readonly rule?: DenyingRule | undefined;
  /** The problem if the publisher does not learn of the discard. Absent if there is none, or another report. */
  readonly problem?: "publishDenied" | "publishRefused" | undefined;
}

/** Describes the will of a client that is removed, banned or otherwise revoked. */
export const revokedWill: Discard = {
  cause: "access",
  reason: "the client has lost its access",
  problem: "publishDenied",
  loss: {
    problem: "publishDenied",
    cause: "denied",
    source: "",
    reason: "its will is discarded, because the client has lost its access",
    version: "",
  },
};

/** Describes a message that its publisher may not publish. Only hooks choose a reason code. */
export function discardOf(decision: Decision & { readonly allowed: false }): Discard {
  const { reason, reasonCode, rule, isIntended = false, isTemporary = false } = decision;
  // An outage has a problem of its own.
  const problem = isIntended || isTemporary ? undefined : "publishDenied";
  return { cause: reasonCode === undefined ? "access" : "hook", reason, isIntended, rule, problem };
}

/** Enters a discard of which its publisher does not learn into the table of losses. */
export function noteLost({ losses, tenants }: Statistics, clientId: string, topic: TopicName, discard: Discard): void {
  const { problem, cause, rule, source = "", version = losses.limitVersionOf(cause) } = discard;
  const reason = discard.sharedReason ?? discard.reason;
  // Bridges announce their state on a topic that access rules rarely cover.
  if (problem === undefined || isAnnouncement(localName(topic))) return;
  const loss =
    discard.loss ??
    (cause === "access" ? accessLossOf(problem, { rule, reason }) : { problem, cause, source, reason, version });
  losses.open(tenants.of(clientId || topic)?.name, loss).add(clientId, topic, 1);
}

/** The latest discards. Each cause has its own buffers, so that a busy filter does not displace a rare refusal. */
export class RecentDiscards {
  readonly #buffers: readonly RecentDrops<Discard>[] = Array.from(
    { length: 2 * discardCauses.length },
    () => new RecentDrops(),
  );

  note(clientId: string, topic: TopicName, discard: Discard, now: number): void {
    const index = 2 * discardCauses.indexOf(discard.cause) + (discard.isIntended === true ? 1 : 0);
    this.#buffers[index]?.note(clientId, topic, discard, now);
  }

  /** Newest first. A client and a topic can occur several times. */
  list(): RecentDrop<Discard>[] {
    return this.#buffers.flatMap((buffer) => buffer.list()).toSorted((one, other) => other.receivedAt - one.receivedAt);
  }

  forgetTenant(tenant: string): void {
    for (const buffer of this.#buffers) buffer.forgetTenant(tenant);
  }
}

/** Reports a discarded will or message of the server, whose own `publisherId` is empty. */
export function noteDiscarded(
  statistics: Statistics,
  { publisherId, topic }: { readonly publisherId: string; readonly topic: { readonly name: TopicName } },
  discard: Discard,
  now: number,
): void {
  countDiscarded(statistics, publisherId || topic.name, discard.cause, 1);
  statistics.recentDiscards.note(publisherId, topic.name, discard, now);
  noteLost(statistics, publisherId, topic.name, discard);
}

/** Every discarded message is counted here, and only once. `owner` is a client identifier or a topic. */
export function countDiscarded(statistics: Statistics, owner: string, cause: DiscardCause, count: number): void {
  const index = discardCauses.indexOf(cause);
  statistics.messagesDiscarded[index] = (statistics.messagesDiscarded[index] as number) + count;
  const tenant = statistics.tenants.of(owner);
  if (tenant !== null) tenant.messagesDiscarded += count;
}

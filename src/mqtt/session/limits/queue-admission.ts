// Decides whether a session's queue takes a message.
import { heapCost, MemoryUse } from "../../../foundation/base/mod.ts";
import type { Arrival } from "../queue/newest-values.ts";
import type { Mailbox } from "../queue/mailbox.ts";
import { DropReason } from "../statistics.ts";
import { exceedsStoreShare } from "./store-share.ts";
import { quotasOf } from "./tenants.ts";

/** A limit of a queue: its own count or size, its tenant's quota, or its share of the memory or of the store. */
export type QueueLimit = "messages" | "bytes" | "quota" | "memory" | "store";

/** Returns true if other queues count towards the limit too. */
export function isSharedLimit(limit: QueueLimit | null): boolean {
  return limit === "quota" || limit === "memory" || limit === "store";
}

/**
 * The result of {@link admit}.
 * * `fits`: the message is within all limits.
 * * `provisional`: the message is queued beyond a limit, and a sweep then restores the limit.
 * * `overdraft`: the publisher must be refused. If it is too late for that, the message is queued beyond the limit.
 * * A {@link QueueLimit}: the message is dropped because of that limit.
 */
export type QueueAdmission = "fits" | "provisional" | "overdraft" | QueueLimit;

type Offer = Pick<Arrival, "publication" | "subscription">;

/** Makes room in a mailbox. A dormant queue has no policies. */
type Queue = { reclaim(): boolean; readonly policies?: { replacedBytes(key: string): number } };

/** The reason under which a message is counted that a limit drops. */
export const dropReasonOf: Readonly<Record<QueueLimit, DropReason>> = {
  messages: DropReason.queueFull,
  bytes: DropReason.queueBytesFull,
  quota: DropReason.queueBytesFull,
  memory: DropReason.allQueuesFull,
  store: DropReason.queueBytesFull,
};

/** What may arrive before a sweep has read the store, or before other shards know of a full queue. */
export const burst: Readonly<Record<"messages" | "bytes", number>> = { messages: 65_536, bytes: 64 * 1024 * 1024 };
const nothing = { messages: 0, bytes: 0 } as const;

/** Returns the limit that a queue would exceed after this change of its size, or null. */
export function exceededLimit(mailbox: Mailbox, moreMessages: number, moreBytes: number): QueueLimit | null {
  if (mailbox.queued - sentPartOf(mailbox).messages + moreMessages > mailbox.queuedMessagesMax) return "messages";
  return exceededByteLimit(mailbox, moreMessages, moreBytes);
}

/** Messages in flight take no room in the queue, even on disk: no policy could free that room. */
function sentPartOf({ durable, isInProcess }: Mailbox): { readonly messages: number; readonly bytes: number } {
  return (isInProcess ? null : durable?.sent) ?? nothing;
}

/** Like {@link exceededLimit}, without the limit on the number of messages. */
export function exceededByteLimit(mailbox: Mailbox, moreMessages: number, moreBytes: number): QueueLimit | null {
  if (!mailbox.hasRoomFor(moreBytes - sentPartOf(mailbox).bytes)) return "bytes";
  if (mailbox.tenant !== null && !mailbox.usage.fitsQuota(mailbox.tenant, moreBytes)) return "quota";
  if (mailbox.isClean && mailbox.usage.crowdsBudget) return "memory";
  if (hasStoreShare(mailbox) && exceedsStoreShare(mailbox, moreMessages, moreBytes)) return "store";
  // A stored session keeps the message on disk instead.
  if (mailbox.persistent || mailbox.hasMemoryFor(moreBytes)) return null;
  // The publishers of an in-process client are refused instead, so its queue needs no share.
  return !mailbox.isInProcess && mailbox.usage.fitsMemoryShare(moreBytes) ? null : "memory";
}

/** A size that an operator has set replaces the share. A flow has its own limits, and refuses its publishers. */
function hasStoreShare(mailbox: Mailbox): boolean {
  return mailbox.persistent && mailbox.queueLimits.queuedBytesMax === Infinity && !mailbox.isInProcess;
}

/**
 * Decides on a message. Expired messages are removed before any limit applies.
 * @param key the result of `newestValueKey`
 */
export function admit(mailbox: Mailbox, queue: Queue, offer: Offer, key: string | null): QueueAdmission {
  const { publication, subscription } = offer;
  const { context } = mailbox;
  // Neither a sweep nor an eviction frees that memory.
  if (context.replays.lacksMemoryFor(mailbox, publication, subscription))
    return context.overflow.refuses(publication) && context.statistics.memory.hasRoom(MemoryUse.accepted)
      ? "overdraft"
      : "memory";
  const bytes = publication.queuedBytes(subscription.identifiers);
  const first = limitFor(mailbox, queue, bytes, key);
  if (first === null) return "fits";
  const isDormant = !("policies" in queue);
  const mayReplace = isDormant && key !== null;
  const mayShrink = mayReplace || queue.reclaim();
  let limit = limitFor(mailbox, queue, bytes, key);
  // Sweeps of stored queues need memory while they wait for their reads.
  if (limit === "memory" || (limit === "quota" && !isDormant && context.statistics.memory.hasRoom(MemoryUse.state))) {
    context.sweeps.sweepDue();
    limit = limitFor(mailbox, queue, bytes, key);
  }
  if (limit === null) return "fits";
  // An in-process client has its own `when_full`.
  if (mailbox.isInProcess) return limit;
  const couldFit = bytes <= mailbox.queueLimits.queuedBytesMax;
  const isUndecided = mayShrink || (limit === "quota" && context.sweeps.isSearching(mailbox.tenant));
  if (couldFit && isUndecided && isBelowCeiling(mailbox, bytes, mayReplace ? burst : nothing)) return "provisional";
  if (!isBelowCeiling(mailbox, bytes, burst)) return limit;
  if (!context.overflow.evicts(publication)) return context.overflow.refuses(publication) ? "overdraft" : limit;
  // At a shared limit, a queue can only make room with its own messages.
  return couldFit && (!isSharedLimit(limit) || mailbox.queuedBytes >= bytes) ? "provisional" : limit;
}

/** Like {@link admit}, for a message whose publisher can no longer be refused. Drops and counts a rejected message. */
export function admitOrDrop(mailbox: Mailbox, queue: Queue, arrival: Offer, key: string | null): QueueAdmission {
  const { publication, subscription } = arrival;
  const admission = admit(mailbox, queue, arrival, key);
  if (admission === "fits" || admission === "provisional") return admission;
  if (admission === "overdraft" && publication.qos > 0 && subscription.qos > 0) return "fits";
  const bytes = publication.queuedBytes(subscription.identifiers);
  const limit = admission === "overdraft" ? (exceededLimit(mailbox, 1, bytes) ?? "bytes") : admission;
  if (limit === "quota" && mailbox.tenant !== null) mailbox.tenant.quotaRejections++;
  mailbox.drop(dropReasonOf[limit], publication);
  return limit;
}

function limitFor(mailbox: Mailbox, queue: Queue, bytes: number, key: string | null): QueueLimit | null {
  const replacedBytes = key === null ? 0 : (queue.policies?.replacedBytes(key) ?? 0);
  if (replacedBytes === 0) return exceededLimit(mailbox, 1, bytes);
  return bytes > replacedBytes ? exceededByteLimit(mailbox, 0, bytes - replacedBytes) : null;
}

/** No queue grows beyond twice a limit, plus `extra`. */
function isBelowCeiling(mailbox: Mailbox, bytes: number, extra: typeof burst): boolean {
  const { tenant } = mailbox;
  const { settings, statistics } = mailbox.context;
  const sent = sentPartOf(mailbox);
  const more = bytes - extra.bytes;
  if (mailbox.queued - sent.messages >= 2 * mailbox.queuedMessagesMax + extra.messages) return false;
  if (mailbox.queuedBytes - sent.bytes + more > 2 * mailbox.queueLimits.queuedBytesMax) return false;
  if (hasStoreShare(mailbox) && exceedsStoreShare(mailbox, 0, more, 2)) return false;
  const memoryBytes = statistics.queuedBytes + statistics.otherShards.queuedBytes;
  if (!mailbox.persistent && memoryBytes + more > 2 * settings.queuedBytesOfAllMax) return false;
  if (!mailbox.persistent && !statistics.memory.hasRoom(MemoryUse.accepted)) return false;
  if (tenant === null) return true;
  return (
    tenant.queuedBytes + tenant.otherShards.queuedBytes + more <= 2 * quotasOf(settings, tenant.name).queuedBytesMax
  );
}

/** Returns the heap that one more QoS 1 or 2 message needs, because the message can be neither sent nor stored. */
export function heapForMessage(mailbox: Mailbox): number {
  // The queue of a clean session is full before the budget is, so its client cannot stop the other subscribers.
  if (mailbox.persistent || mailbox.isClean || mailbox.isReady || mailbox.room === 0) return 0;
  return heapCost.message + (mailbox.online || mailbox.outbox !== null ? 0 : heapCost.queue + heapCost.outbox);
}

// Keeps QoS 0 wills, and the messages that follow them, in their places in a send queue.
import type { Publication } from "../../../storage/store/mod.ts";
import type { Subscription } from "../../router/mod.ts";
import { exceededLimit } from "../limits/queue-admission.ts";
import type { SendQueue } from "../queue/send-queue.ts";
import { mayBeStatus, willKey } from "./queued-wills.ts";

/** Queues a QoS 0 message that must pass nothing. Returns false at a byte limit, or at twice the message limit. */
export function putInOrder(
  queue: SendQueue,
  publication: Publication,
  subscription: Subscription,
  retain: boolean,
): boolean {
  const { mailbox } = queue;
  const hasBytes = exceededLimit(mailbox, -Infinity, publication.keptBytes) === null;
  if (!hasBytes || 2 * mailbox.queuedWills >= mailbox.queuedMessagesMax) return false;
  if (mailbox.persistent && queue.mailbox.context.journal.admit("buffer") !== "admitted") return false;
  mailbox.queuedWills++;
  queue.put(publication, subscription, retain);
  mailbox.writer?.pumpLater();
  return true;
}

/** Returns true if a will of the message's publisher on the same topic may still be queued. */
export function followsWill(queue: SendQueue, publication: Publication): boolean {
  const { first } = queue.backlog;
  const known = queue.mailbox.willIndex?.precede(publication, first) ?? null;
  return known ?? (first <= queue.unknownTo && mayBeStatus(publication, queue.mailbox.context.sessions));
}

/** Records the place of a will, or of a message that must stay behind a will. */
export function noteWill(
  queue: SendQueue,
  publication: Publication,
  kind: "will" | "follower",
  sequence: number,
): void {
  queue.mailbox.openWillIndex().add(willKey(publication), kind, sequence, queue.backlog.first);
}

// A consumer group is stored as an ordered queue, its *window*. The window has a *reference* for each message that the
// group has begun and not finished: the topic, under the message's offset. Payloads are read from the stream.
import type { TopicName } from "../../../foundation/protocol/mod.ts";
import { type Database, readEntries } from "../engine/database.ts";
import { ownCopy } from "../engine/entries.ts";
import { messageLayout } from "../events/event-type.ts";
import { KeySpace } from "../events/store-keys.ts";
import type { Destination, GroupIdentity, QueueDefinition, StreamDefinition } from "./destination.ts";
import type { StoredStream } from "./stored-stream.ts";
import { recordHead } from "./stream-block.ts";
import type { AvailableMessage, QueuePage, StreamResponse } from "./stream-request.ts";
import { hasOffset, offsetOf, rangeOf } from "./stream-values.ts";

/** A page ends with the message with which it reaches this size. */
const pageBytes = 1024 * 1024;

/** Returns undefined unless the destination is the window of a consumer group. */
export function groupOf({ definition }: Pick<Destination, "definition">): GroupIdentity | undefined {
  return definition.kind === "queue" ? definition.group : undefined;
}

/** Returns the settings of a group's window. No client can address its name. */
export function windowDefinition(stream: StreamDefinition, group: GroupIdentity): QueueDefinition {
  return {
    kind: "queue",
    name: `${stream.name}@${group.name}/${group.filter ?? ""}`,
    filter: stream.filter,
    messagesMax: null,
    bytesMax: null,
    // A dead letter would let later messages of its key pass.
    attemptsMax: Number.MAX_SAFE_INTEGER,
    ackTimeoutSeconds: stream.ackTimeoutSeconds ?? 60,
    whenFull: "refuse",
    retryDelaySecondsMax: 16,
    orderBy: stream.orderBy ?? "topic",
    group,
  };
}

/** Returns a stored message that has only a topic. */
export function referenceTo(topic: TopicName): Buffer {
  const message = Buffer.alloc(messageLayout.topic + Buffer.byteLength(topic));
  message.writeUInt16BE(message.write(topic, messageLayout.topic), messageLayout.topicLength);
  return message;
}

/** Replaces the references of a page with the stream's messages. */
export async function withMessages<Message extends Pick<AvailableMessage, "offset" | "message" | "absence">>(
  page: QueuePage<Message>,
  stream: StoredStream,
): Promise<QueuePage<Message>> {
  if (page.messages.length === 0) return page;
  const find = await stream.finder();
  const messages: Message[] = [];
  let bytes = 0;
  for (const reference of page.messages) {
    if (bytes >= pageBytes) return { messages, to: reference.offset, isLast: false };
    const found = await find(reference.offset);
    if (typeof found === "string") {
      messages.push({ ...reference, message: null, absence: found });
    } else {
      messages.push({ ...reference, message: ownCopy(found.subarray(recordHead)) });
      bytes += found.length;
    }
  }
  return { ...page, messages };
}

/** See the read `groupProgress`. */
export async function groupProgress(
  database: Database,
  window: { readonly id: number; readonly next: number; readonly messages: number; readonly expired: number },
  stream: StoredStream,
): Promise<StreamResponse<"groupProgress">> {
  const { first, next, erased = 0 } = await stream.extent();
  const range = { ...rangeOf(KeySpace.queueMessage, window.id, first), limit: 1 };
  const oldest = window.messages === 0 ? undefined : (await readEntries(database, range)).find(hasOffset);
  const unread = Math.max(window.next, first);
  const offset = Math.min(unread, oldest === undefined ? Infinity : offsetOf(oldest[0]));
  const lag = Math.min(window.messages + next - unread, next - offset, next - first - erased);
  return { offset, lag, skipped: window.expired + unread - window.next };
}

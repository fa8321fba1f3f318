import { freeBuffer } from "../../../foundation/base/mod.ts";
import type { TopicName } from "../../../foundation/protocol/mod.ts";
import { eventHead, EventType, messageLayout } from "../events/event-type.ts";
import { LastTopic, type MessageReadOptions, readMessage } from "../events/message-bytes.ts";
import { eventEnd, readWillCondition } from "../events/stored-event.ts";
import type { Publication } from "../publication.ts";
import { pagesPerRequest, type RetainedFeedPage } from "./store-message.ts";

/** A committed change of a topic's retained message. Valid only during the call that receives it. */
export interface CommittedChange {
  readonly topic: TopicName;
  /** Identifies the preview of the change that was sent over the mesh; 0 if unknown. */
  readonly preview: number;
  /** Decodes the message, which lasts only with `keep()`. Returns null for a deletion. */
  read(): Publication | null;
}

/** Receives the changes of retained messages in commit order. */
export interface RetainedListener {
  committed(change: CommittedChange): void;
  /** The store has rejected the will with this preview; see `WillFences`. */
  rejected(topic: TopicName, preview: number): void;
  /** Changes were missed. Every stored message is reported before {@link snapshotEnded}. */
  snapshotBegan(): void;
  snapshotEnded(): void;
}

/** One object for all changes of a page. Most changes confirm a preview, and their messages are never decoded. */
class ChangeReader implements CommittedChange {
  topic = "" as TopicName;
  preview = 0;
  readonly #options: MessageReadOptions;
  readonly #bytes: Buffer;
  #at = 0;
  #end = 0;

  constructor(bytes: Buffer, options: MessageReadOptions) {
    this.#bytes = bytes;
    this.#options = options;
  }

  moveTo(at: number, end: number): this {
    const bytes = this.#bytes;
    const isDeletion = bytes[at] === EventType.cleared;
    const topicStart = at + eventHead + (isDeletion ? 0 : messageLayout.topic);
    const topicEnd = isDeletion ? end : topicStart + bytes.readUInt16BE(at + eventHead + messageLayout.topicLength);
    this.topic = bytes.toString("utf8", topicStart, topicEnd) as TopicName;
    this.preview = end < bytes.length && bytes[end] === EventType.previewed ? bytes.readDoubleBE(end + eventHead) : 0;
    this.#at = at;
    this.#end = end;
    return this;
  }

  read(): Publication | null {
    if (this.#bytes[this.#at] === EventType.cleared) return null;
    return readMessage(this.#bytes, this.#at + eventHead, this.#end, this.#options);
  }
}

/** The shard's side of the retained feed; see `RetainedFeed`. */
export class RetainedFollower {
  readonly #request: () => void;
  readonly #options: MessageReadOptions;
  readonly #current = Promise.withResolvers<void>();
  #listener: RetainedListener | null = null;
  #pages = 0;

  /** @param request asks the store for more pages */
  constructor(request: () => void, monotonicOf: (stored: number) => number) {
    this.#request = request;
    this.#options = { monotonicOf, topics: new LastTopic(), isLive: true };
  }

  /** Reports all changes since the restore began. Resolves when the listener has caught up. */
  follow(listener: RetainedListener): Promise<void> {
    this.#listener = listener;
    // With two requests, pages keep coming while the next request is in flight.
    this.#request();
    this.#request();
    return this.#current.promise;
  }

  take({ events, snapshot, isCurrent }: RetainedFeedPage): void {
    const listener = this.#listener;
    if (listener === null) return;
    if (++this.#pages % pagesPerRequest === 0) this.#request();
    if (snapshot === "begins") listener.snapshotBegan();
    const bytes = Buffer.from(events.buffer, events.byteOffset, events.length);
    const change = new ChangeReader(bytes, this.#options);
    for (let at = 0, end = 0; at < bytes.length; at = end) {
      end = eventEnd(bytes, at, bytes.length);
      const will = bytes[at] === EventType.void ? readWillCondition(bytes, end) : null;
      if (will !== null) listener.rejected(will.topic as TopicName, bytes.readDoubleBE(end + eventHead));
      else if (bytes[at] !== EventType.previewed) listener.committed(change.moveTo(at, end));
    }
    // A page from another node may be a part of a larger frame.
    if (events.length === events.buffer.byteLength) freeBuffer(events.buffer);
    if (snapshot === "ends") listener.snapshotEnded();
    if (isCurrent) this.#current.resolve();
  }
}

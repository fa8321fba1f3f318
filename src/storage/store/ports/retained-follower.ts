import type { TopicName } from "../../../foundation/protocol/mod.ts";
import { eventHead, EventType } from "../events/event-type.ts";
import { readMessage, topicAt } from "../events/message-bytes.ts";
import { eventEnd, readWillCondition } from "../events/stored-event.ts";
import type { Publication } from "../publication.ts";
import { pagesPerRequest, type RetainedFeedPage } from "./store-message.ts";

/** A committed change of a topic's retained message. Valid only during the call that receives it. */
export interface CommittedChange {
  readonly topic: TopicName;
  /** Identifies the preview of the change that was sent over the mesh; 0 if unknown. */
  readonly preview: number;
  /** Decodes the message. Returns null for a deletion. */
  readonly read: () => Publication | null;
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

/** The shard's side of the retained feed; see `RetainedFeed`. */
export class RetainedFollower {
  readonly #request: () => void;
  readonly #monotonicOf: (stored: number) => number;
  readonly #current = Promise.withResolvers<void>();
  #listener: RetainedListener | null = null;
  #pages = 0;

  /** @param request asks the store for more pages */
  constructor(request: () => void, monotonicOf: (stored: number) => number) {
    this.#request = request;
    this.#monotonicOf = monotonicOf;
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
    for (let at = 0, end = 0; at < bytes.length; at = end) {
      end = eventEnd(bytes, at, bytes.length);
      const will = bytes[at] === EventType.void ? readWillCondition(bytes, end) : null;
      if (will !== null) listener.rejected(will.topic as TopicName, bytes.readDoubleBE(end + eventHead));
      else if (bytes[at] !== EventType.previewed) listener.committed(this.#changeAt(bytes, at, end));
    }
    if (snapshot === "ends") listener.snapshotEnded();
    if (isCurrent) this.#current.resolve();
  }

  #changeAt(bytes: Buffer, at: number, end: number): CommittedChange {
    const preview = bytes[end] === EventType.previewed ? bytes.readDoubleBE(end + eventHead) : 0;
    const start = at + eventHead;
    if (bytes[at] === EventType.cleared) {
      return { topic: bytes.toString("utf8", start, end) as TopicName, preview, read: () => null };
    }
    const topic = topicAt(bytes, start).toString();
    const read = (): Publication => readMessage(bytes, start, end, { monotonicOf: this.#monotonicOf, topics: null });
    return { topic: topic as TopicName, preview, read };
  }
}

import { bodyLayout, EventType, numberBytes } from "../events/event-type.ts";
import { LastTopic, type MessageReadOptions, readMessage } from "../events/message-bytes.ts";
import { readEntry } from "../events/queue-entry.ts";
import { KeySpace, spaceRange } from "../events/store-keys.ts";
import type { Publication } from "../publication.ts";
import type { StoredMessage } from "../stored-message.ts";
import { type Database, entriesOf, pagesOf } from "../engine/database.ts";
import { bodyReference } from "./read-queue.ts";
import { openIfIntact } from "../events/value-checksum.ts";

/** A message's entry in one session's queue. */
export type QueuedEntry = readonly [session: number, message: StoredMessage];

/** A message with all its queue entries. */
export interface QueuedMessage {
  /** Null if the client has the message and only PUBREL is pending. */
  readonly publication: Publication | null;
  readonly places: readonly QueuedEntry[];
}

/** Options of {@link readAllQueues}. */
export interface QueuesRequest {
  readonly isWanted: (session: number) => boolean;
  /** Converts stored timestamps to this process's monotonic clock. */
  readonly monotonicOf: (stored: number) => number;
  /** Called with the number of missing or corrupt messages. */
  readonly onLost: (messages: number) => void;
}

/**
 * Reads the queues of all sessions in one pass, page by page. Shared bodies sort after all queues, so their queue
 * entries are held in memory until then.
 */
export async function* readAllQueues(
  database: Database,
  request: QueuesRequest,
): AsyncGenerator<readonly QueuedMessage[]> {
  const reading = new QueueScan(request);
  const range = { ...spaceRange(KeySpace.queued, KeySpace.body), bytesMax: 1 << 20 };
  for await (const page of pagesOf(database, range)) yield reading.take(entriesOf(page));
  reading.finish();
}

class QueueScan {
  readonly #request: QueuesRequest;
  readonly #messages: MessageReadOptions;
  /** Queue entries whose bodies have not been read yet, by body number. */
  readonly #waiting = new Map<number, QueuedEntry[]>();

  constructor(request: QueuesRequest) {
    this.#request = request;
    this.#messages = { monotonicOf: request.monotonicOf, topics: new LastTopic() };
  }

  take(entries: readonly (readonly [key: Buffer, stored: Buffer])[]): readonly QueuedMessage[] {
    const found: QueuedMessage[] = [];
    for (const [key, stored] of entries) {
      const message = key[0] === KeySpace.queued ? this.#queued(key, stored) : this.#body(key, stored);
      if (message !== null) found.push(message);
    }
    return found;
  }

  finish(): void {
    for (const places of this.#waiting.values()) this.#request.onLost(places.length);
  }

  #queued(key: Buffer, stored: Buffer): QueuedMessage | null {
    const session = key.readUIntBE(1, numberBytes);
    if (!this.#request.isWanted(session)) return null;
    const value = openIfIntact(key, stored);
    if (value === null) {
      this.#request.onLost(1);
      return null;
    }
    const message = readEntry(value, this.#messages);
    const body = bodyReference(value);
    if (body === 0) return { publication: message.publication, places: [[session, message]] };
    const places = this.#waiting.get(body);
    if (places === undefined) this.#waiting.set(body, [[session, message]]);
    else places.push([session, message]);
    return null;
  }

  #body(key: Buffer, stored: Buffer): QueuedMessage | null {
    const number = key.readUIntBE(1, numberBytes);
    const places = this.#waiting.get(number);
    const value = places === undefined ? null : openIfIntact(key, stored);
    if (places === undefined || value === null || value[0] !== EventType.body) return null;
    this.#waiting.delete(number);
    return { publication: readMessage(value, bodyLayout.message, value.length, this.#messages), places };
  }
}

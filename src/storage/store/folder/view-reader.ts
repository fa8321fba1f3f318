// Reads the sessions and messages of a view in bounded memory. A restore reads one key space after the other, so its
// visitor must remember every session. This reader joins the key spaces for one page of sessions at a time.
import { errorDetail } from "../../../foundation/base/mod.ts";
import { type DatabaseReader, type Entry, entriesOf, type KeyRange, pagesOf } from "../engine/database.ts";
import { damagedStore } from "../events/damaged-store.ts";
import { numberBytes } from "../events/event-type.ts";
import { readSingleEvent } from "../events/queue-entry.ts";
import { QueueSummary } from "../events/queue-summary.ts";
import { KeySpace, numberKey, spaceRange } from "../events/store-keys.ts";
import { readEvent, type StoredEvent } from "../events/stored-event.ts";
import { openOfSession, openValue } from "../events/value-checksum.ts";
import { visitEntry, visitForwarded } from "../events/visit-entry.ts";
import type { ForwardedMessage, StoreVisitor } from "../stored-message.ts";
import { type QueuedMessage, type QueuesRequest, readAllQueues } from "../writer/read-all-queues.ts";

/** Receives the contents of a view. A session precedes its data. */
export interface ViewVisitor extends Omit<StoreVisitor, "queue" | "mark" | "forwarded"> {
  /** Receives the size of a queued message. Without this method, the queues are not read. */
  queued?(session: number, storedBytes: number): void;
  /** Called when all data of the sessions so far has been visited. */
  endSessions(): void;
}

const sessionSpaces = [KeySpace.presence, KeySpace.subscription, KeySpace.will, KeySpace.received, KeySpace.record];

/** Broadcasts refer to the same sessions again and again, so this many client identifiers are cached. */
const cachedSessionsMax = 50_000;

/** All methods throw AkasaError `store_damaged`. Those with a visitor yield the number of entries after each page. */
export class ViewReader {
  readonly #path: string;
  readonly #database: DatabaseReader;
  readonly #monotonicOf: (stored: number) => number;
  readonly #clientIds = new Map<number, string | null>();

  constructor(path: string, database: DatabaseReader, monotonicOf: (stored: number) => number) {
    this.#path = path;
    this.#database = database;
    this.#monotonicOf = monotonicOf;
  }

  /** Visits the sessions and their data. */
  async *sessions(visitor: ViewVisitor): AsyncGenerator<number> {
    const sessions = new Set<number>();
    const summary = new QueueSummary();
    const visit = ([key, stored]: Entry): void => {
      const session = sessionOf(key);
      if (key[0] === KeySpace.session) sessions.add(session);
      // The data of an ended session is deleted in the background.
      if (!sessions.has(session)) return undefined;
      if (key[0] !== KeySpace.queued) return visitEntry(sessionEvent(stored), visitor, this.#monotonicOf);
      summary.fill(stored, 0, stored.length);
      return visitor.queued?.(session, summary.storedBytes);
    };
    const spaces = visitor.queued === undefined ? sessionSpaces : [...sessionSpaces, KeySpace.queued];
    for await (const count of this.#visit(spaceRange(KeySpace.session), visit)) {
      const [first, end] = [Math.min(...sessions), Math.max(...sessions) + 1];
      for (const space of spaces)
        yield* this.#visit({ gte: numberKey(space, first), lt: numberKey(space, end) }, visit);
      sessions.clear();
      visitor.endSessions();
      yield count;
    }
  }

  /** Visits the sessions, and then the retained and delayed messages. */
  async *contents(visitor: ViewVisitor): AsyncGenerator<number> {
    yield* this.sessions(visitor);
    const visit = ([key, stored]: Entry): void =>
      visitEntry(readSingleEvent(openValue(key, stored)), visitor, this.#monotonicOf);
    for (const space of [KeySpace.retained, KeySpace.delayed, KeySpace.lastWill])
      yield* this.#visit(spaceRange(space), visit);
  }

  /** Returns the topics of the messages in transit between shards, and the sessions that have a handoff marker. */
  async transits(): Promise<{ readonly topics: Set<string>; readonly sessions: Set<number> }> {
    const [topics, sessions] = [new Set<string>(), new Set<number>()];
    const forwarded = ({ publication }: ForwardedMessage): void => {
      if (publication !== null) topics.add(publication.topic.name);
    };
    const visit = ([key, stored]: Entry): void => {
      if (key[0] === KeySpace.mark) return void sessions.add(sessionOf(key));
      const place = { shardIndex: key.readUInt16BE(1), number: key.readUIntBE(3, numberBytes) };
      return visitForwarded({ ...place, value: openValue(key, stored) }, { forwarded }, this.#monotonicOf);
    };
    for await (const _ of this.#visit(spaceRange(KeySpace.mark, KeySpace.forwarded), visit));
    return { topics, sessions };
  }

  /** Yields the queued messages of the sessions for which {@link clientIds} has a result. */
  async *queuedMessages(
    request: Pick<QueuesRequest, "onLost" | "entriesMax">,
  ): AsyncGenerator<readonly QueuedMessage[]> {
    const unwanted = async (sessions: readonly number[]): Promise<number[]> => {
      const clientIds = await this.#lookUp(sessions);
      return sessions.filter((_, index) => clientIds[index] === null);
    };
    try {
      yield* readAllQueues(this.#database, { ...request, unwanted, monotonicOf: this.#monotonicOf });
    } catch (error) {
      throw this.#damage(error);
    }
  }

  /** Returns the client identifier of each session; null if the session has ended, or ends with its connection. */
  clientIds(sessions: readonly number[]): Promise<(string | null)[]> {
    return this.#lookUp(sessions).catch((error: unknown) => {
      throw this.#damage(error);
    });
  }

  async #lookUp(sessions: readonly number[]): Promise<(string | null)[]> {
    const cache = this.#clientIds;
    if (cache.size > cachedSessionsMax) cache.clear();
    const missing = [...new Set(sessions.filter((session) => !cache.has(session)))];
    const values = await this.#database.getMany(missing.map((session) => numberKey(KeySpace.session, session)));
    for (const [index, stored] of values.entries()) {
      const event = stored === null ? null : sessionEvent(stored);
      cache.set(missing[index] as number, event?.kind === "session" && event.expirySeconds > 0 ? event.clientId : null);
    }
    return sessions.map((session) => cache.get(session) ?? null);
  }

  async *#visit(range: KeyRange, visit: (entry: Entry) => void): AsyncGenerator<number> {
    try {
      for await (const page of pagesOf(this.#database, range)) {
        for (const entry of entriesOf(page)) visit(entry);
        yield page.count;
      }
    } catch (error) {
      throw this.#damage(error);
    }
  }

  #damage(error: unknown): unknown {
    return damagedStore(this.#path, errorDetail(error), error);
  }
}

function sessionOf(key: Buffer): number {
  return key.readUIntBE(1, numberBytes);
}

function sessionEvent(stored: Buffer): StoredEvent {
  return readEvent(stored, 0, openOfSession(stored, 0, stored.length));
}

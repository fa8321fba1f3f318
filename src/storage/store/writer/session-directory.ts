import { eventHead, EventType, numberBytes } from "../events/event-type.ts";
import { eventEnd } from "../events/stored-event.ts";
import { WillFences } from "../events/will-fences.ts";

/** A session that was created although its client already had a stored session. */
export interface SessionConflict {
  /** The slot that created the session. */
  readonly shardIndex: number;
  readonly session: number;
  readonly clientId: string;
}

/** Offsets in a session event. */
const expiryAt = eventHead + numberBytes;
const clientIdAt = expiryAt + 4;

/**
 * The stored session of each client, in a cluster. It makes the creation of a session conditional: of two sessions with
 * one client identifier, the first in the log wins. The second is stored with an expiry interval of 0, so no shard ever
 * resumes it. The result depends only on the log, so it is the same on every replica.
 */
export class SessionDirectory {
  /** Orders the connections of clients that have no stored session. */
  readonly willFences: WillFences = new WillFences();
  readonly #byClient = new Map<string, number>();
  readonly #bySession = new Map<number, string>();

  /** Returns the number of the client's stored session, or null if it has none. */
  find(clientId: string): number | null {
    return this.#byClient.get(clientId) ?? null;
  }

  /** Adds a stored entry from `start` to `end`, if it is a session. */
  restore(bytes: Buffer, start: number, end: number): void {
    if (bytes[start] === EventType.session) this.#register(bytes, start, end);
  }

  /** Applies events that are about to be written. Modifies the events that lose a conflict, and reports them. */
  apply(events: Buffer, shardIndex: number, onConflict: (conflict: SessionConflict) => void): void {
    for (let at = 0, end = 0; at < events.length; at = end) {
      end = eventEnd(events, at, events.length);
      if (events[at] === EventType.ended) this.#remove(events.readUIntBE(at + eventHead, numberBytes));
      if (events[at] !== EventType.session || this.#register(events, at, end)) continue;
      events.writeUInt32BE(0, at + expiryAt);
      const session = events.readUIntBE(at + eventHead, numberBytes);
      onConflict({ shardIndex, session, clientId: events.toString("utf8", at + clientIdAt, end) });
    }
  }

  /** Returns false if the client has another session. */
  #register(bytes: Buffer, at: number, end: number): boolean {
    const session = bytes.readUIntBE(at + eventHead, numberBytes);
    if (bytes.readUInt32BE(at + expiryAt) === 0) {
      this.#remove(session);
      return true;
    }
    const clientId = bytes.toString("utf8", at + clientIdAt, end);
    const known = this.#byClient.get(clientId);
    // The broker places the sessions of in-process clients itself, and their identifiers begin with "$".
    if (known !== undefined) return known === session || clientId.startsWith("$");
    this.#byClient.set(clientId, session);
    this.#bySession.set(session, clientId);
    return true;
  }

  #remove(session: number): void {
    const clientId = this.#bySession.get(session);
    if (clientId === undefined) return;
    this.#bySession.delete(session);
    this.#byClient.delete(clientId);
  }
}

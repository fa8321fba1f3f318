import { bodyLayout, eventHead, EventType, numberBytes } from "../events/event-type.ts";
import { eventEnd, readEvent, type StoredEvent } from "../events/stored-event.ts";
import { type EntryVisitor, type LastNumbers, noEntries } from "../level/restore.ts";
import type { SessionMark } from "../stored-message.ts";
import type { SharedWriter } from "./shared-writer.ts";

/** Knows which shard has each session of the store, by its index, and the largest numbers that were given. */
export class Owners {
  lastSession = 0;
  lastBody = 0;
  readonly #shardCount: number;
  #gathers = false;
  /** True once all sessions are known. */
  #isRead = false;
  readonly #bySession = new Map<number, number>();

  constructor(shardCount: number) {
    this.#shardCount = shardCount;
  }

  /** What the store says, before anything is read. A session that no shard has had gets one by its number. */
  async read(writer: SharedWriter): Promise<void> {
    // Messages for a session that was moving may be recorded for its old shard and for its new one. Then one shard gets
    // everything, so that it can record all that follows from it in one batch.
    this.#gathers = await writer.hasMarks();
    await writer.presences((session, shardIndex) => {
      if (shardIndex !== null) this.#bySession.set(session, this.#gathers ? 0 : shardIndex);
    });
  }

  /** The same where shards run already, on other machines, so that reading the store moves no session. */
  async follow(writer: SharedWriter): Promise<LastNumbers> {
    await writer.presences((session, shardIndex) => {
      if (shardIndex !== null) this.#bySession.set(session, shardIndex);
    });
    const ofSession: EntryVisitor["ofSession"] = (...entry) => void this.ofEntry(...entry);
    const found = await writer.restore({ ...noEntries, ofSession });
    this.found(found);
    return found;
  }

  /** Index of the shard that gets what was on its way to `shardIndex` when the process ended. */
  heirOf(shardIndex: number): number {
    return this.#gathers ? 0 : shardIndex % this.#shardCount;
  }

  /** Takes over what the first reading of the store has found. */
  found({ lastSession, lastBody }: Pick<LastNumbers, "lastSession" | "lastBody">): void {
    this.#gathers = false;
    this.#isRead = true;
    this.lastSession = Math.max(this.lastSession, lastSession);
    this.lastBody = Math.max(this.lastBody, lastBody);
  }

  /**
   * Index of the shard that has a session; -1 for one that has ended since a reading began that still meets it.
   * @param clientId where the session itself is met, which comes before all that belongs to it
   */
  of(session: number, clientId = ""): number {
    const shardIndex = this.#bySession.get(session);
    if (shardIndex !== undefined) return shardIndex;
    if (this.#isRead) return -1;
    // Clients inside the process run on the first shard. Elsewhere nobody would take what waits for them.
    const chosen = this.#gathers || clientId.startsWith("$") ? 0 : session % this.#shardCount;
    this.#bySession.set(session, chosen);
    return chosen;
  }

  /** The same for something that belongs to a session, or is the session itself: an event from `start` to `end`. */
  ofEntry(session: number, bytes: Buffer, start: number, end: number): number {
    const event = this.#bySession.has(session) ? null : readEvent(bytes, start, end);
    return this.of(session, event?.kind === "session" ? event.clientId : "");
  }

  /**
   * The same for a mark. A session can begin to move before it is safe, and never become so: then its old shard has to
   * remove the mark, or that would be taken for one of the next session with this number.
   */
  ofMark({ session, oldShardIndex }: SessionMark): number {
    return this.#bySession.get(session) ?? this.heirOf(oldShardIndex);
  }

  /** The shard with this index is about to make these events safe. */
  note(events: Buffer, shardIndex: number): void {
    for (let at = 0, end = 0; at < events.length; at = end) {
      end = eventEnd(events, at, events.length);
      switch (events[at] as EventType) {
        case EventType.session:
          this.#noteSession(events.readUIntBE(at + eventHead, numberBytes), shardIndex);
          break;
        case EventType.presence: {
          const event = readEvent(events, at, end);
          if (event.kind === "presence") this.#noteSession(event.session, event.shardIndex ?? shardIndex);
          break;
        }
        case EventType.mark:
          this.#noteMark(readEvent(events, at, end));
          break;
        case EventType.ended:
          this.#bySession.delete(events.readUIntBE(at + eventHead, numberBytes));
          break;
        case EventType.body:
          this.lastBody = Math.max(this.lastBody, events.readUIntBE(at + bodyLayout.body, numberBytes));
          break;
        default:
      }
    }
  }

  /** A session that does not move after all belongs to its old shard, even if that had given it up. */
  #noteMark(event: StoredEvent): void {
    if (event.kind !== "mark") return;
    const [oldShardIndex, newShardIndex] = event.shardIndexes.slice(-2);
    const session = event.terms.readUIntBE(0, numberBytes);
    if (oldShardIndex === newShardIndex && this.#bySession.has(session))
      this.#bySession.set(session, newShardIndex as number);
  }

  #noteSession(session: number, shardIndex: number): void {
    this.#bySession.set(session, shardIndex);
    this.lastSession = Math.max(this.lastSession, session);
  }
}

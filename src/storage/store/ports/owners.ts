import { bodyLayout, eventHead, EventType, numberBytes } from "../events/event-type.ts";
import { eventEnd, readEvent, type StoredEvent } from "../events/stored-event.ts";
import { type EntryVisitor, type LastNumbers, noEntries } from "../writer/restore.ts";
import type { SessionMark } from "../stored-message.ts";
import type { SharedWriter } from "./shared-writer.ts";

/** Tracks which shard owns each stored session, and the largest numbers allocated. */
export class Owners {
  lastSession = 0;
  lastBody = 0;
  readonly #shardCount: number;
  #restoresOnFirstShard = false;
  /** True once all sessions are known. */
  #isRead = false;
  readonly #bySession = new Map<number, number>();

  constructor(shardCount: number) {
    this.#shardCount = shardCount;
  }

  /** Loads the stored owners before the restore. A session without an owner is later assigned by its number. */
  async read(writer: SharedWriter): Promise<void> {
    // During a handoff, a session's messages may be recorded for both its old and its new shard. In that case one shard
    // restores everything, so that it can record the outcome in one batch.
    this.#restoresOnFirstShard = await writer.local.hasMarks();
    await writer.local.presences((session, shardIndex) => {
      if (shardIndex !== null) this.#bySession.set(session, this.#restoresOnFirstShard ? 0 : shardIndex);
    });
  }

  /** Like {@link read}, for a node whose peers already run shards: no session changes its owner. */
  async follow(writer: SharedWriter): Promise<LastNumbers> {
    await writer.local.presences((session, shardIndex) => {
      if (shardIndex !== null) this.#bySession.set(session, shardIndex);
    });
    const ofSession: EntryVisitor["ofSession"] = (...entry) => void this.ofEntry(...entry);
    const found = await writer.restore({ ...noEntries, ofSession });
    this.found(found);
    return found;
  }

  /** Returns the shard that receives the messages that were in flight to `shardIndex` at the last exit. */
  newOwnerOf(shardIndex: number): number {
    return this.#restoresOnFirstShard ? 0 : shardIndex % this.#shardCount;
  }

  /** Applies the result of the initial scan. */
  found({ lastSession, lastBody }: Pick<LastNumbers, "lastSession" | "lastBody">): void {
    this.#restoresOnFirstShard = false;
    this.#isRead = true;
    this.lastSession = Math.max(this.lastSession, lastSession);
    this.lastBody = Math.max(this.lastBody, lastBody);
  }

  /**
   * Returns the index of a session's shard, or -1 if the session has ended since the running scan started.
   * @param clientId set for the session's own entry, which precedes its data
   */
  of(session: number, clientId = ""): number {
    const shardIndex = this.#bySession.get(session);
    if (shardIndex !== undefined) return shardIndex;
    if (this.#isRead) return -1;
    // In-process clients run on the first shard. On another shard, their queues would never be consumed.
    const chosen = this.#restoresOnFirstShard || clientId.startsWith("$") ? 0 : session % this.#shardCount;
    this.#bySession.set(session, chosen);
    return chosen;
  }

  /** Like {@link of}, for a session or one of its events, from `start` to `end`. */
  ofEntry(session: number, bytes: Buffer, start: number, end: number): number {
    const event = this.#bySession.has(session) ? null : readEvent(bytes, start, end);
    return this.of(session, event?.kind === "session" ? event.clientId : "");
  }

  /**
   * Like {@link of}, for a handoff marker. A handoff can start for a session that never becomes durable. The old shard
   * must then remove the marker, or it would apply to the next session with that number.
   */
  ofMark({ session, oldShardIndex }: SessionMark): number {
    return this.#bySession.get(session) ?? this.newOwnerOf(oldShardIndex);
  }

  /** Updates the owners from events that the given shard is about to commit. */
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
        case EventType.inboxBody:
          this.lastBody = Math.max(this.lastBody, events.readUIntBE(at + bodyLayout.body, numberBytes));
          break;
        default:
      }
    }
  }

  /** After a cancelled handoff, the old shard owns the session again, even if it had already released it. */
  #noteMark(event: StoredEvent): void {
    if (event.kind !== "mark") return;
    const [oldShardIndex, newShardIndex] = event.shardIndexes.slice(-2);
    const session = event.header.readUIntBE(0, numberBytes);
    if (oldShardIndex === newShardIndex && this.#bySession.has(session))
      this.#bySession.set(session, newShardIndex as number);
  }

  #noteSession(session: number, shardIndex: number): void {
    this.#bySession.set(session, shardIndex);
    this.lastSession = Math.max(this.lastSession, session);
  }
}

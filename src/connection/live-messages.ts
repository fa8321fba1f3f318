import type { Subscription } from "../router/mod.ts";
import { DropReason, type Session } from "../session/mod.ts";
import type { Publication } from "../store/mod.ts";
import type { OutputReserve } from "./output-reserve.ts";

/** Maximum number of buffered QoS 1 and 2 messages. */
const acknowledgedMax = 10_000;

/** Number of consumed entries at which the list is compacted. */
const compactionThreshold = 4096;

interface LiveMessage {
  readonly publication: Publication;
  readonly subscription: Subscription;
  readonly retain: boolean;
}

/**
 * Buffers live messages while a client receives its retained messages. Tools that list or delete retained messages
 * treat the first message without RETAIN as the end of the replay.
 *
 * Only messages that the session would send immediately or queue in memory are buffered. Messages for a stored
 * session's queue are recorded without delay.
 */
export class LiveMessages {
  readonly #reserve: OutputReserve;
  readonly #now: () => number;
  /** Consumed entries are null until the list is compacted. */
  readonly #waiting: (LiveMessage | null)[] = [];
  /** The first buffered message with RETAIN for each topic. */
  #retained: Map<string, Publication> | null = null;
  #next = 0;
  #acknowledged = 0;
  /** Total bytes of the buffered messages. */
  outputBytes = 0;
  /** `passing` while the replay or the buffer itself is being sent, so that those messages bypass the buffer. */
  state: "holding" | "passing" | "over" = "holding";
  /** True once the buffer has overflowed. Live messages are then sent before the replay is complete. */
  isFull = false;

  /** @param now returns monotonic milliseconds */
  constructor(reserve: OutputReserve, now: () => number) {
    this.#reserve = reserve;
    this.#now = now;
  }

  get isEmpty(): boolean {
    return this.#next === this.#waiting.length;
  }

  /** Buffers a message for `session`. Returns false if the caller must deliver it normally. */
  add(session: Session, publication: Publication, subscription: Subscription, retain: boolean): boolean {
    if (this.state !== "holding") return false;
    const acknowledged = publication.qos > 0 && subscription.qos > 0;
    if (!this.#reserve.lend(this) || (acknowledged && this.#fillsQueueOf(session))) {
      this.isFull = true;
      if (!acknowledged) return false;
      // Flush first, so that this message does not overtake the buffered ones.
      this.state = "passing";
      this.release(session, Infinity, () => true);
      this.state = "holding";
      return false;
    }
    const kept = publication.keep();
    this.#waiting.push({ publication: kept, subscription, retain });
    this.outputBytes += kept.keptBytes;
    if (acknowledged) this.#acknowledged++;
    const { name } = kept.topic;
    if (kept.retain && this.#retained?.has(name) !== true) (this.#retained ??= new Map()).set(name, kept);
    return true;
  }

  /**
   * Returns true if the buffered messages would fill half of the session's remaining queue capacity. They are flushed
   * to the queue together, and later messages must still fit.
   */
  #fillsQueueOf(session: Session): boolean {
    return this.#acknowledged >= Math.min(acknowledgedMax, session.room / 2);
  }

  /**
   * Returns the first retained message published to the topic during the replay. Sending it instead of the newest one
   * preserves the order of values.
   */
  firstRetained(topic: string): Publication | null {
    return this.#retained?.get(topic) ?? null;
  }

  /** Delivers up to `count` messages, as long as the client is `ready`. */
  release(session: Session, count: number, ready: () => boolean): void {
    for (let left = count; left > 0 && !this.isEmpty && ready(); left--) {
      const { publication, subscription, retain } = this.#waiting[this.#next] as LiveMessage;
      this.#waiting[this.#next] = null;
      this.#next++;
      this.outputBytes -= publication.keptBytes;
      const acknowledged = publication.qos > 0 && subscription.qos > 0;
      if (acknowledged) this.#acknowledged--;
      const { name } = publication.topic;
      if (this.#retained?.get(name) === publication) this.#retained.delete(name);
      // [MQTT-3.3.2-5]
      if (publication.secondsLeft(this.#now()) === 0) session.drop(DropReason.expired, publication);
      else if (!acknowledged && this.state === "over") session.drop(DropReason.slowConsumer, publication);
      else session.deliverAdmitted(publication, subscription, retain);
    }
    if (this.isEmpty) this.isFull = false;
    else if (this.#next < compactionThreshold) return;
    this.#waiting.splice(0, this.#next);
    this.#next = 0;
  }

  /** Flushes the buffer to the session after the client has disconnected. */
  leave(session: Session): void {
    this.state = "over";
    this.release(session, Infinity, () => true);
    this.#reserve.forget(this);
  }
}

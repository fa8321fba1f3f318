// Estimates how long the PUBACKs of a client may wait for a larger commit without slowing the client down.
import { commitDelayMillisecondsMax } from "../../storage/store/mod.ts";
import type { PendingAcks } from "./pending-acks.ts";

/** A client that waits for its PUBACKs loses at most one part in this many of its rate. */
const intervalDivisor = 20;

/**
 * A client *streams* after a run of this many messages at intervals of up to this time, if it has kept sending while
 * its PUBACKs paused for longer. Such a client does not wait for its PUBACKs.
 */
const streaming = { messages: 16, milliseconds: 2 } as const;

/** With this many unacknowledged messages, a client's window may be full. Common clients allow 10 or more. */
const unacknowledgedMax = 8;

/** The rhythm of one connection's QoS 1 messages. */
export class PublisherPace {
  #publishedAt: number;
  #delayMilliseconds = 0;
  /** The messages of the current run, up to twice `streaming.messages`. */
  #runMessages = 0;
  #hasRunAhead = false;

  /** @param now the turn's time of the first message, which does not wait */
  constructor(now: number) {
    this.#publishedAt = now;
  }

  /** Notes a message. Returns the milliseconds by which its commit may be delayed. */
  published(now: number, acks: Pick<PendingAcks, "size" | "progressAt"> | null): number {
    const interval = now - this.#publishedAt;
    this.#publishedAt = now;
    if (interval > streaming.milliseconds) {
      // A pause soon after the delays began shows that the client waits. Any other pause may be the broker's own.
      const delayed = this.#runMessages - streaming.messages;
      if (delayed >= 0 && delayed < streaming.messages) this.#hasRunAhead = false;
      this.#runMessages = 0;
    } else {
      if (this.#runMessages < streaming.messages * 2) this.#runMessages++;
      this.#hasRunAhead ||= acks !== null && now - acks.progressAt > streaming.milliseconds;
    }
    if (acks !== null && acks.size + 1 >= unacknowledgedMax) return 0;
    if (this.#hasRunAhead && this.#runMessages >= streaming.messages) return commitDelayMillisecondsMax;
    // The messages of a burst share the delay of the first message.
    if (acks === null || interval > 0) this.#delayMilliseconds = Math.floor(interval / intervalDivisor);
    return this.#delayMilliseconds;
  }
}

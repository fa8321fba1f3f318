import type { Loop } from "../../../foundation/base/mod.ts";
import type { Channel } from "../../../network/transport/mod.ts";

/** A connection that has sent nothing yet. */
export interface PendingConnection {
  readonly channel: Channel;
}

/**
 * Maximum number of new connections that are read concurrently, and so of CONNECTs per turn. Handling that many takes a
 * few milliseconds.
 */
export const listenedMax = 64;

/** Milliseconds after which a connection that sends nothing makes room for the next one. */
export const silentMilliseconds = 5;

/**
 * Limits how many new connections are read at the same time, before their CONNECT. If thousands of clients connect at
 * once, the data of the others stays in the kernel, where it does not delay connected clients.
 *
 * 1. At most {@link listenedMax} connections are read, in order of arrival. The others are paused.
 * 2. A connection that has sent something makes room for the next one at the end of the turn, so that connected clients
 *    are served in between.
 * 3. A connection that sends nothing for {@link silentMilliseconds} makes room too, and goes to the end of the queue.
 * 4. With no more than {@link listenedMax} new connections, nothing is paused and no timer runs.
 */
export class PendingConnections {
  readonly #loop: Pick<Loop, "now" | "wake" | "after">;
  /** Connections being read and the times when reading started, oldest first. */
  readonly #listened = new Map<PendingConnection, number>();
  /** Paused connections, in order. */
  readonly #waiting = new Set<PendingConnection>();
  #timed = false;

  constructor(loop: Pick<Loop, "now" | "wake" | "after">) {
    this.#loop = loop;
  }

  /** A connection was accepted. */
  enter(pending: PendingConnection): void {
    if (this.#waiting.size === 0 && this.#listened.size < listenedMax) {
      this.#listened.set(pending, this.#loop.now());
      return;
    }
    pending.channel.pause();
    this.#waiting.add(pending);
    this.#loop.wake();
  }

  /** The connection has sent something, or was closed. */
  leave(pending: PendingConnection): void {
    // A paused connection can still deliver bytes that were read before.
    if (this.#waiting.delete(pending)) pending.channel.resume();
    else if (this.#listened.delete(pending) && this.#waiting.size > 0) this.#loop.wake();
  }

  /** Resumes the next waiting connections. Has to be called at the end of each turn. */
  endTurn(): void {
    if (this.#waiting.size === 0) return;
    const now = this.#loop.now();
    this.#rotateIdle(now);
    for (const pending of this.#waiting) {
      if (this.#listened.size >= listenedMax) break;
      this.#waiting.delete(pending);
      this.#listened.set(pending, now);
      pending.channel.resume();
    }
    this.#scheduleWake();
  }

  /** Moves connections that were silent for too long to the end of the queue. */
  #rotateIdle(now: number): void {
    // Only as many as can be replaced by waiting connections.
    let slots = this.#waiting.size - (listenedMax - this.#listened.size);
    for (const [pending, since] of this.#listened) {
      if (slots <= 0 || now - since < silentMilliseconds) return;
      slots--;
      this.#listened.delete(pending);
      pending.channel.pause();
      this.#waiting.add(pending);
    }
  }

  #scheduleWake(): void {
    if (this.#timed || this.#waiting.size === 0) return;
    this.#timed = true;
    this.#loop.after(silentMilliseconds, () => {
      this.#timed = false;
      this.#loop.wake();
    });
  }
}

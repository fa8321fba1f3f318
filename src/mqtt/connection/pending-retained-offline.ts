import type { Loop } from "../../foundation/base/mod.ts";
import type { Subscription } from "../router/mod.ts";
import type { Session, SessionRegistry } from "../session/mod.ts";
import type { PendingRetained } from "./pending-retained.ts";

/** Messages queued per step: about 1 ms of work. */
const messagesPerStep = 256;

interface OfflinePendingRetainedDependencies {
  readonly loop: Loop;
  readonly sessions: SessionRegistry;
}

/**
 * Continues the retained message replays of disconnected clients into their session queues, up to the queue limits.
 * Large replays are spread over many turns.
 */
export class OfflinePendingRetained {
  readonly #dependencies: OfflinePendingRetainedDependencies;
  /** One replay per subscription, so that a client that reconnects repeatedly gets no duplicates. */
  readonly #waiting = new Map<Session, Map<Subscription, PendingRetained>>();

  constructor(dependencies: OfflinePendingRetainedDependencies) {
    this.#dependencies = dependencies;
  }

  /** Takes over the unfinished replays of a disconnected client. */
  addPendingRetained(session: Session, pendingRetained: readonly PendingRetained[] | null): void {
    if (pendingRetained === null || !session.outlivesConnection) return;
    const known = this.#waiting.get(session);
    const waiting = known ?? new Map<Subscription, PendingRetained>();
    for (const pending of pendingRetained) if (pending.subscription.qos > 0) waiting.set(pending.subscription, pending);
    if (known !== undefined || waiting.size === 0) return;
    this.#waiting.set(session, waiting);
    if (!this.#step(session)) this.#scheduleStep(session);
  }

  /** Cancels the replay for a subscription. */
  cancelPendingRetained(session: Session, subscription: Subscription): void {
    if (this.#waiting.size > 0) this.#waiting.get(session)?.delete(subscription);
  }

  /**
   * Finishes a session's replays synchronously before a handoff, for which its client is waiting. The work is bounded
   * by the remaining queue capacity, even if the scan finds few matches.
   */
  finish(session: Session): void {
    const waiting = this.#waiting.get(session);
    if (waiting === undefined) return;
    this.#waiting.delete(session);
    let left = this.#capacityOf(session);
    for (const pending of waiting.values())
      left = pending.run(session, left, this.#dependencies.loop.now(), () => true);
  }

  /** Finishes all replays before shutdown. */
  finishAll(): void {
    for (const session of this.#waiting.keys()) this.finish(session);
  }

  #scheduleStep(session: Session): void {
    this.#dependencies.loop.workLater(() => {
      // Requeue each step, so that other work runs in between.
      if (!this.#step(session)) this.#scheduleStep(session);
      return true;
    });
  }

  /** Returns true when the session's replays are finished. */
  #step(session: Session): boolean {
    const waiting = this.#waiting.get(session);
    if (waiting === undefined) return true;
    const now = this.#dependencies.loop.now();
    let left = Math.min(messagesPerStep, this.#capacityOf(session));
    const isOver = left === 0;
    for (const [subscription, pending] of waiting) {
      left = pending.run(session, left, now, () => true);
      if (!pending.done) break;
      waiting.delete(subscription);
    }
    if (!isOver && waiting.size > 0) return false;
    this.#waiting.delete(session);
    return true;
  }

  /** Returns the session's remaining queue capacity; 0 if it has ended. */
  #capacityOf(session: Session): number {
    return this.#dependencies.sessions.get(session.clientId) === session ? session.room : 0;
  }
}

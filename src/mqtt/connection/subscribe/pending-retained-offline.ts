import type { Subscription } from "../../router/mod.ts";
import type { Session } from "../../session/mod.ts";
import type { PendingRetained } from "./pending-retained.ts";
import type { ConnectionDependencies } from "../context.ts";

/** Messages queued per step: about 1 ms of work. */
const messagesPerStep = 256;

/**
 * Continues the retained message replays of disconnected clients into their session queues, up to the queue limits.
 * Large replays are spread over many turns.
 */
export class OfflinePendingRetained {
  readonly #dependencies: ConnectionDependencies;
  /** One replay per subscription, so that a client that reconnects repeatedly gets no duplicates. */
  readonly #waiting = new Map<Session, Map<Subscription, PendingRetained>>();

  constructor(dependencies: ConnectionDependencies) {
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
    this.#step(session, Infinity);
    this.#waiting.delete(session);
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
  #step(session: Session, messagesMax: number = messagesPerStep): boolean {
    const waiting = this.#waiting.get(session);
    if (waiting === undefined) return true;
    const now = this.#dependencies.loop.now();
    let left = Math.min(messagesMax, this.#capacityOf(session));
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

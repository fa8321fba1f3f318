import type { Subscription } from "../../router/mod.ts";
import type { Session } from "../../session/mod.ts";
import type { ConnectionDependencies } from "../context.ts";
import { isHalfFull } from "./live-messages.ts";
import type { PendingRetained } from "./pending-retained.ts";

/** Messages queued per step: about 1 ms of work. */
const messagesPerStep = 256;

/** Messages queued at once for a session that leaves the shard. The rest follows at the next connect. */
const messagesAtOnce = 100_000;

type Replays = Map<Subscription, PendingRetained>;

/**
 * Continues the retained message replays of disconnected clients into their session queues, spread over many turns.
 * A replay that has filled half of its queue leaves the rest to live messages, and waits for its client.
 */
export class OfflinePendingRetained {
  readonly #dependencies: ConnectionDependencies;
  /** One replay per subscription, so that a client that reconnects repeatedly gets no duplicates. */
  readonly #replays = new WeakMap<Session, Replays>();
  /** The sessions that have a step scheduled. */
  readonly #running = new Set<Session>();

  constructor(dependencies: ConnectionDependencies) {
    this.#dependencies = dependencies;
  }

  /** Takes over the unfinished replays of a disconnected client. */
  addPendingRetained(session: Session, pendingRetained: readonly PendingRetained[] | null): void {
    if (pendingRetained === null || !session.outlivesConnection) return;
    const replays: Replays = this.#replays.get(session) ?? new Map();
    for (const pending of pendingRetained) {
      if (pending.subscription.qos === 0) continue;
      replays.set(pending.subscription, pending);
      pending.recordUnfinished(session);
    }
    if (replays.size === 0) return;
    this.#replays.set(session, replays);
    if (!this.#running.has(session)) this.#step(session);
  }

  /** Cancels the replay for a subscription. */
  cancelPendingRetained(session: Session, subscription: Subscription): void {
    this.#replays.get(session)?.delete(subscription);
  }

  /** Removes and returns a replay whose client has returned; null if this shard does not have it. */
  take(session: Session, subscription: Subscription): PendingRetained | null {
    const pending = this.#replays.get(session)?.get(subscription) ?? null;
    this.cancelPendingRetained(session, subscription);
    return pending;
  }

  /** Queues the rest before a handoff, for which the client is waiting. Half of the queue stays for live messages. */
  finish(session: Session): void {
    this.#run(session, Math.min(messagesAtOnce, session.room), () => !isHalfFull(session));
    this.#replays.delete(session);
  }

  /** Finishes the running replays before shutdown. */
  finishAll(): void {
    for (const session of this.#running) this.finish(session);
  }

  #step(session: Session): void {
    const hasRoom = (): boolean => !isHalfFull(session);
    if (!this.#run(session, messagesPerStep, hasRoom) || !hasRoom()) return void this.#running.delete(session);
    this.#running.add(session);
    // Each step is scheduled separately, so that other work runs in between.
    this.#dependencies.loop.workLater(() => {
      this.#step(session);
      return true;
    });
  }

  /** Returns true if a replay is left, and its next message may fit. */
  #run(session: Session, messagesMax: number, hasRoom: () => boolean): boolean {
    const { sessions, loop } = this.#dependencies;
    const replays = this.#replays.get(session);
    if (replays === undefined || sessions.get(session.clientId) !== session) return false;
    let left = messagesMax;
    for (const [subscription, pending] of replays) {
      left = pending.run(session, left, loop.now(), hasRoom);
      if (!pending.done) return !pending.awaitsRoom;
      replays.delete(subscription);
      session.context.replays.record(session, subscription, "finished");
    }
    this.#replays.delete(session);
    return false;
  }
}

import type { HookRunner } from "../../mqtt/hooks/mod.ts";
import type { Turn } from "../../network/transport/mod.ts";

/** Dependencies of {@link ChangesInOrder}. */
export interface ChangesDependencies {
  readonly hooks: HookRunner;
  readonly turn: Turn;
  /** Calls `step` at the end of each turn until it returns true. */
  readonly atTurnEnd: (step: () => boolean) => void;
  /** Maximum number of pending changes. Further changes are rejected. */
  readonly waitingMax: number;
}

/**
 * Serializes the changes that applications and hooks make to a shard. A change normally runs immediately. If it is
 * requested during a delivery or a session transition, it is queued and runs afterwards, in order.
 */
export class ChangesInOrder {
  readonly #dependencies: ChangesDependencies;
  readonly #waiting: (() => void)[] = [];
  #stopped = false;

  constructor(dependencies: ChangesDependencies) {
    this.#dependencies = dependencies;
  }

  get stopped(): boolean {
    return this.#stopped;
  }

  /** Runs or queues a change. Returns `otherwise` if the change is rejected or fails. */
  act<Result>(otherwise: Result, run: () => Result | Promise<Result>): Promise<Result> {
    const { hooks, turn, atTurnEnd, waitingMax } = this.#dependencies;
    if (this.#stopped) return Promise.resolve(otherwise);
    if (this.#waiting.length === 0 && !hooks.observing) {
      turn.begin();
      return this.#try(otherwise, run);
    }
    if (this.#waiting.length >= waitingMax) {
      hooks.statistics.actionsRefused++;
      return Promise.resolve(otherwise);
    }
    const { promise, resolve } = Promise.withResolvers<Result>();
    this.#waiting.push(() => resolve(this.#stopped ? otherwise : this.#try(otherwise, run)));
    if (this.#waiting.length === 1) atTurnEnd(() => this.#runWaiting());
    return promise;
  }

  /** Rejects all pending and future changes. */
  stop(): void {
    this.#stopped = true;
    this.#runWaiting();
  }

  /** Logs failures instead of rejecting: few callers await the result, and an unhandled rejection ends the process. */
  async #try<Result>(otherwise: Result, run: () => Result | Promise<Result>): Promise<Result> {
    try {
      return await run();
    } catch (error) {
      this.#dependencies.hooks.warn("action", "broker", error);
      return otherwise;
    }
  }

  #runWaiting(): boolean {
    // Changes queued by these changes run in the next turn, so a recursive hook cannot starve the event loop.
    const count = this.#waiting.length;
    for (let index = 0; index < count; index++) this.#waiting[index]?.();
    this.#waiting.splice(0, count);
    return this.#waiting.length === 0;
  }
}

import type { Loop } from "../../../foundation/base/mod.ts";
import type { Link } from "../link/link.ts";
import { timeouts } from "../timing.ts";

/** Dependencies of {@link PauseGuard}. */
export interface PauseGuardDependencies {
  readonly loop: Loop;
  /** Resolves when everything that the other shards have sent so far has arrived, or after a timeout. */
  readonly roundTrip: () => Promise<void> | null;
}

/**
 * Protects clients of other nodes from this shard's outdated view after its process was paused. Other nodes do not wait
 * for a paused shard, so they may have accepted subscriptions and reconnects that this shard has not seen yet. Until it
 * has caught up, it routes no message from a client, and publishes no will of a session that is not stored.
 */
export class PauseGuard {
  readonly #dependencies: PauseGuardDependencies;
  /** The time at which this shard counts as paused unless it ticks before; infinity outside a cluster. */
  #deadline = Infinity;
  #catchingUp: Promise<void> | null = null;

  constructor(dependencies: PauseGuardDependencies) {
    this.#dependencies = dependencies;
  }

  /** Call on every tick of a shard in a cluster. */
  onTick(): void {
    void this.caughtUp();
    this.#deadline = this.#dependencies.loop.now() + timeouts.pause;
  }

  /** See `SessionClaims.pauses.caughtUp`. */
  caughtUp(): Promise<void> | null {
    if (this.#deadline !== Infinity && this.#dependencies.loop.now() > this.#deadline) this.#catchUp();
    return this.#catchingUp;
  }

  #catchUp(): void {
    const { loop, roundTrip } = this.#dependencies;
    this.#deadline = loop.now() + timeouts.pause;
    const catchingUp: Promise<void> = Promise.resolve(roundTrip()).then(() => {
      // After another pause, a later round trip is in progress.
      if (this.#catchingUp !== catchingUp) return this.#catchingUp ?? undefined;
      this.#catchingUp = null;
      return loop.wake();
    });
    this.#catchingUp = catchingUp;
  }

  /** Call for each batch from a remote shard. */
  heard(link: Pick<Link, "heardAt" | "lateUntil">): void {
    const now = this.#dependencies.loop.now();
    if (now - link.heardAt > timeouts.pause) link.lateUntil = now + timeouts.pause;
    link.heardAt = now;
  }

  /** True if the shard's current batch may be so old that the shard has stopped waiting for a response. */
  isLate({ lateUntil }: Pick<Link, "lateUntil">): boolean {
    return this.caughtUp() !== null || this.#dependencies.loop.now() < lateUntil;
  }
}

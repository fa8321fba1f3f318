import type { Loop } from "../../../foundation/base/mod.ts";

/** Dependencies of {@link PauseGuard}. */
export interface PauseGuardDependencies {
  readonly loop: Loop;
  /** Resolves when everything that the other shards have sent so far has arrived, or after a timeout. */
  readonly roundTrip: () => Promise<void> | null;
}

/**
 * A longer gap between two ticks, or between two batches of a remote shard, counts as a pause. Both normally occur ten
 * times a second. Less than the time for which a claim waits for a silent shard.
 */
const pauseMilliseconds = 250;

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
  /** For each remote shard: when its last batch arrived, and until when its batches count as late. */
  readonly #shards = new Map<number, { heardAt: number; lateUntil: number }>();

  constructor(dependencies: PauseGuardDependencies) {
    this.#dependencies = dependencies;
  }

  /** Call on every tick of a shard in a cluster. */
  onTick(): void {
    void this.caughtUp();
    this.#deadline = this.#dependencies.loop.now() + pauseMilliseconds;
  }

  /** See `SessionClaims.caughtUp`. */
  caughtUp(): Promise<void> | null {
    if (this.#deadline !== Infinity && this.#dependencies.loop.now() > this.#deadline) this.#catchUp();
    return this.#catchingUp;
  }

  #catchUp(): void {
    const { loop, roundTrip } = this.#dependencies;
    this.#deadline = loop.now() + pauseMilliseconds;
    const catchingUp: Promise<void> = Promise.resolve(roundTrip()).then(() => {
      // After another pause, a later round trip is in progress.
      if (this.#catchingUp !== catchingUp) return this.#catchingUp ?? undefined;
      this.#catchingUp = null;
      return loop.wake();
    });
    this.#catchingUp = catchingUp;
  }

  /** Call for each batch from a remote shard. */
  heard(shard: number): void {
    const now = this.#dependencies.loop.now();
    const known = this.#shards.get(shard);
    if (known === undefined) return void this.#shards.set(shard, { heardAt: now, lateUntil: -Infinity });
    if (now - known.heardAt > pauseMilliseconds) known.lateUntil = now + pauseMilliseconds;
    known.heardAt = now;
  }

  /** True if the shard's current batch may be so old that the shard has stopped waiting for a response. */
  isLate(shard: number): boolean {
    const lateUntil = this.#shards.get(shard)?.lateUntil ?? -Infinity;
    return this.caughtUp() !== null || this.#dependencies.loop.now() < lateUntil;
  }

  gone(shard: number): void {
    this.#shards.delete(shard);
  }
}

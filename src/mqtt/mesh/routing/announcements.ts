import type { Timer } from "../../../foundation/base/mod.ts";
import type { Link } from "../link/link.ts";
import type { MeshClock } from "../mesh-clock.ts";
import { Record } from "../link/record.ts";
import { confirmationMilliseconds } from "./reachability.ts";

/** Dependencies of {@link Announcements}. */
export interface AnnouncementsDependencies {
  readonly links: ReadonlyMap<number, Link>;
  readonly clock: MeshClock;
  readonly after: (milliseconds: number, run: () => void) => Timer;
  /** Writes pending changes of this shard's shared groups. */
  readonly announceGroups: () => void;
}

/** Timeout of an echo request. */
const echoMilliseconds = 1000;

/** An evicted node accepts no QoS 1 or 2 message after this time. The margin is for clocks with different rates. */
const evictionMilliseconds = confirmationMilliseconds + 50;

/** A request for an echo, sent to all other shards. */
interface EchoRequest {
  /** Identifies the request. */
  readonly timestamp: number;
  /** Shards that have not responded yet. */
  readonly waiting: Set<number>;
  /** True if the request has no timeout. */
  readonly isUnbounded: boolean;
  readonly promise: Promise<void>;
  readonly resolve: () => void;
}

/**
 * Tracks when all other shards have received this shard's announcements, such as its subscriptions. It requests an echo
 * from each shard. Batches arrive in order, so an echo confirms everything sent before the request.
 */
export class Announcements {
  readonly #dependencies: AnnouncementsDependencies;
  /** Pending requests, oldest first. */
  #open: EchoRequest[] = [];
  /** True if something was announced after the last request. */
  #changed = false;
  /** The timestamp of the latest request, and the shards that have not echoed it. Timeouts do not change this. */
  #latest = { timestamp: 0, waiting: new Set<number>() };
  /** The requests that callers of {@link confirmed} wait for, by timestamp. */
  readonly #proofs = new Map<number, Pick<EchoRequest, "waiting" | "promise" | "resolve">>();
  /** Resolves when the shards of evicted nodes have stopped; null if there are none. */
  #eviction: Promise<void> | null = null;

  constructor(dependencies: AnnouncementsDependencies) {
    this.#dependencies = dependencies;
  }

  /** This shard has announced something. */
  changed(): void {
    this.#changed = true;
  }

  /** Resolves when all other shards know everything announced so far, or after a timeout; null if they do. */
  propagated(): Promise<void> | null {
    if (this.#dependencies.links.size === 0) return null;
    if (this.#changed) this.ask();
    return this.#open.findLast(({ isUnbounded }) => !isUnbounded)?.promise ?? null;
  }

  /** Like {@link propagated}, but only an echo or the end of a shard counts. */
  confirmed(): Promise<void> | null {
    if (this.#changed && this.#dependencies.links.size > 0) this.ask();
    const { timestamp, waiting } = this.#latest;
    if (waiting.size === 0) return this.#eviction;
    const { promise, resolve } = Promise.withResolvers<void>();
    const known = this.#proofs.get(timestamp) ?? { waiting, promise, resolve };
    this.#proofs.set(timestamp, known);
    return known.promise;
  }

  /** Requests an echo from all other shards. */
  ask(): void {
    const request = this.#request(false);
    this.#changed = false;
    this.#dependencies.after(echoMilliseconds, () => this.#end(request));
  }

  /** Resolves when all other shards have received everything sent so far, or after a timeout; null without shards. */
  roundTrip(): Promise<void> | null {
    this.changed();
    return this.propagated();
  }

  /** Requests an echo without a timeout. Resolves when every shard has responded or ended. */
  askWithoutTimeout(): Promise<void> {
    const request = this.#request(true);
    this.#endIfComplete(request);
    return request.promise;
  }

  #request(isUnbounded: boolean): EchoRequest {
    const { links, announceGroups } = this.#dependencies;
    announceGroups();
    const request = this.#begin(links.keys(), isUnbounded);
    this.#latest = { timestamp: request.timestamp, waiting: new Set(links.keys()) };
    for (const link of links.values()) link.begin(Record.ask).number(request.timestamp);
    return request;
  }

  #begin(shards: Iterable<number>, isUnbounded: boolean): EchoRequest {
    const { promise, resolve } = Promise.withResolvers<void>();
    const timestamp = this.#dependencies.clock.tick();
    const request = { timestamp, waiting: new Set(shards), isUnbounded, promise, resolve };
    this.#open.push(request);
    return request;
  }

  /** Handles a shard's echo to the request with this timestamp. */
  echoed(shard: number, timestamp: number): void {
    this.#confirm(shard, timestamp);
    const request = this.#open.find((each) => each.timestamp === timestamp);
    if (request?.waiting.delete(shard) === true) this.#endIfComplete(request);
  }

  /** Stops waiting for a shard that has ended. */
  gone(shard: number): void {
    for (const timestamp of [...this.#proofs.keys(), this.#latest.timestamp]) this.#confirm(shard, timestamp);
    for (const request of this.#open) if (request.waiting.delete(shard)) this.#endIfComplete(request);
  }

  /** Call before {@link gone} for a shard that has not reported its end, and may still be running. */
  evicted(): void {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#eviction = promise;
    this.#dependencies.after(evictionMilliseconds, () => {
      if (this.#eviction === promise) this.#eviction = null;
      resolve();
    });
  }

  #confirm(shard: number, timestamp: number): void {
    if (timestamp === this.#latest.timestamp) this.#latest.waiting.delete(shard);
    const proof = this.#proofs.get(timestamp);
    proof?.waiting.delete(shard);
    if (proof === undefined || proof.waiting.size > 0) return;
    this.#proofs.delete(timestamp);
    if (this.#eviction === null) proof.resolve();
    else void this.#eviction.then(proof.resolve);
  }

  #endIfComplete(request: EchoRequest): void {
    if (request.waiting.size === 0) this.#end(request);
  }

  #end(request: EchoRequest): void {
    this.#open = this.#open.filter((each) => each !== request);
    request.resolve();
  }
}

import { assert, type Random } from "../../../foundation/base/mod.ts";
import type { Carrier } from "./carrier.ts";

/** A batch in flight. */
interface InFlight {
  readonly from: number;
  readonly to: number;
  readonly batch: Uint8Array<ArrayBuffer>;
}

/**
 * A deterministic network for testing several shards in one thread. Batches between two shards stay in order, and a
 * seed decides the interleaving between pairs. Any such interleaving can also occur between threads or machines, and
 * the same seed reproduces it.
 */
export class LoopbackNetwork {
  readonly #random: Random;
  readonly #carriers: LoopbackCarrier[];
  readonly #inFlight: InFlight[] = [];
  readonly #cut = new Set<number>();
  readonly #busy = new Set<number>();
  readonly #gone = new Set<number>();
  /** By sender: the shards that are holding its batches. */
  readonly #held = new Map<number, Set<number>>();
  /** Called for each batch that is sent. */
  onSent: () => void = () => {};

  constructor(shards: number, random: Random) {
    this.#random = random;
    const numbers = Array.from({ length: shards }, (_, index) => index);
    this.#carriers = numbers.map((shard) => {
      const others = numbers.filter((other) => other !== shard);
      return this.#make(shard, others);
    });
  }

  /** Number of batches in flight, excluding those that their receiver is not accepting. */
  get waiting(): number {
    return this.#arriving.length;
  }

  /** Adds a shard and notifies the others. */
  add(): Carrier {
    const others = this.#carriers.map(({ shard }) => shard).filter((other) => !this.#gone.has(other));
    const shard = this.#carriers.length;
    const carrier = this.#make(shard, others);
    this.#carriers.push(carrier);
    for (const other of others) (this.#carriers[other] as LoopbackCarrier).join(shard);
    return carrier;
  }

  /** Removes a shard. The others are notified after all its batches have arrived. */
  remove(shard: number): void {
    while (this.#inFlight.some(({ from }) => from === shard)) {
      this.#held.delete(shard);
      this.step();
    }
    this.cut(shard);
    this.#gone.add(shard);
    for (const carrier of this.#carriers) if (carrier.shard !== shard) carrier.leave(shard);
  }

  /** Returns a shard's carrier. */
  carrier(shard: number): LoopbackCarrier {
    return this.#carriers[shard] as LoopbackCarrier;
  }

  /** Simulates a hung shard: drops all further batches to and from it. */
  cut(shard: number): void {
    this.#cut.add(shard);
  }

  #make(shard: number, others: readonly number[]): LoopbackCarrier {
    const send = (to: number, batch: Uint8Array<ArrayBuffer>): void => this.#send({ from: shard, to, batch });
    const waiting = (shardTo: number): number => {
      const between = this.#inFlight.filter(({ from, to }) => from === shard && to === shardTo);
      return between.reduce((bytes, { batch }) => bytes + batch.length, 0);
    };
    const arrive = (): void => this.#arriveAt(shard);
    const hold = (from: number): void => void this.#holdersOf(from).add(shard);
    const release = (from: number): void => {
      this.#holdersOf(from).delete(shard);
      this.#arriveAt(shard, from);
    };
    return new LoopbackCarrier(shard, others, { send, waiting, arrive, hold, release });
  }

  #send(batch: InFlight): void {
    if (this.#cut.has(batch.from) || this.#cut.has(batch.to)) return;
    this.#inFlight.push(batch);
    this.onSent();
  }

  /** Pauses or resumes delivery to a shard. */
  setBusy(shard: number, busy: boolean): void {
    if (busy) this.#busy.add(shard);
    else this.#busy.delete(shard);
  }

  #holdersOf(from: number): Set<number> {
    const holders = this.#held.get(from) ?? new Set();
    this.#held.set(from, holders);
    return holders;
  }

  #isTaken({ from, to }: InFlight): boolean {
    return !this.#busy.has(to) && this.#held.get(from)?.has(to) !== true;
  }

  get #arriving(): readonly InFlight[] {
    return this.#inFlight.filter((each) => this.#isTaken(each));
  }

  /** Delivers all batches in flight to a shard, or only those from `sender`. */
  #arriveAt(shard: number, sender: number | null = null): void {
    for (;;) {
      const isNext = (each: InFlight): boolean =>
        each.to === shard && (sender === null || each.from === sender) && this.#isTaken(each);
      const at = this.#inFlight.findIndex(isNext);
      if (at < 0) return;
      const [{ from, batch }] = this.#inFlight.splice(at, 1) as [InFlight];
      (this.#carriers[shard] as LoopbackCarrier).onBatch(from, batch);
    }
  }

  /** Delivers the oldest batch of a random pair of shards. */
  step(): void {
    const arriving = this.#arriving;
    const pick = arriving[this.#random.below(arriving.length)];
    if (pick === undefined) return;
    const first = this.#inFlight.findIndex(({ from, to }) => from === pick.from && to === pick.to);
    const [{ from, to, batch }] = this.#inFlight.splice(first, 1) as [InFlight];
    (this.#carriers[to] as LoopbackCarrier).onBatch(from, batch);
  }
}

/** The network operations that a {@link LoopbackCarrier} uses. */
interface LoopbackOperations {
  readonly send: (to: number, batch: Uint8Array<ArrayBuffer>) => void;
  readonly waiting: (to: number) => number;
  readonly arrive: () => void;
  readonly hold: (from: number) => void;
  readonly release: (from: number) => void;
}

class LoopbackCarrier implements Carrier {
  readonly shard: number;
  readonly isDistributed = false;
  others: readonly number[];
  onBatch: Carrier["onBatch"] = () => {};
  onJoined: Carrier["onJoined"] = () => {};
  onGone: Carrier["onGone"] = () => {};
  readonly #network: LoopbackOperations;

  constructor(shard: number, others: readonly number[], network: LoopbackOperations) {
    this.shard = shard;
    this.others = others;
    this.#network = network;
  }

  nodeOf(): null {
    return null;
  }

  sendBundle(): void {
    assert(false, "batches are not bundled without nodes");
  }

  isRemote(): boolean {
    return this.isDistributed;
  }

  join(shard: number): void {
    this.others = [...this.others, shard];
    this.onJoined(shard);
  }

  leave(shard: number): void {
    this.others = this.others.filter((other) => other !== shard);
    this.onGone(shard);
  }

  send(to: number, batch: Uint8Array<ArrayBuffer>): void {
    // Detach the buffer, as a transfer to another thread does.
    this.#network.send(to, structuredClone(batch, { transfer: [batch.buffer] }));
  }

  takeArrived(): void {
    this.#network.arrive();
  }

  /** Simulates a stalled link: batches from a shard stay in flight until {@link release}. */
  hold(from: number): void {
    this.#network.hold(from);
  }

  release(from: number): void {
    this.#network.release(from);
  }

  waiting(to: number): number {
    return this.#network.waiting(to);
  }
}

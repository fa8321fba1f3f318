// The rate limit usage of single clients. It outlives their connections, so that reconnecting gains nothing.
import { LRUCache } from "lru-cache";
import { tenantOf } from "../../foundation/protocol/mod.ts";
import { Share } from "./fair-bucket.ts";
import { noRates, packRates, Rate, RateBuckets, rateNames, type Rates, unpackRates } from "./rates.ts";

/** A client's part in the buckets of its user, a group, its listener or its tenant. */
interface Membership {
  readonly buckets: RateBuckets;
  /** Indexed like `rateNames`. */
  readonly shares: readonly Share[];
}

/** Measures one client against all rate limits that apply to it. Rates are indexes into `rateNames`. */
export class ClientMeter {
  readonly clientId: string;
  /** The connections that use this meter; several after a takeover. */
  connections = 0;
  readonly #own: RateBuckets;
  #memberships: readonly Membership[] = [];

  constructor(clientId: string, now: number) {
    this.clientId = clientId;
    this.#own = new RateBuckets(noRates, now);
  }

  /** Applies new limits, and keeps the debts in the buckets that still apply. */
  set(own: Rates, shared: readonly RateBuckets[], now: number): void {
    this.#own.set(own, now);
    const before = this.#memberships;
    this.#memberships = shared.map(
      (buckets) =>
        before.find((known) => known.buckets === buckets) ?? { buckets, shares: rateNames.map(() => new Share()) },
    );
  }

  /** Returns true if either of two rates has a limit. */
  limits(messages: number, bytes: number): boolean {
    return this.#own.limits(messages, bytes) || this.#memberships.some((each) => each.buckets.limits(messages, bytes));
  }

  /** Returns true if the client's own limit allows this amount now. Shared limits are not considered. */
  allows(rate: number, amount: number, now: number): boolean {
    return this.#own.has(rate, amount, now);
  }

  /** Charges an amount to all limits. A negative amount is a refund. */
  take(rate: number, amount: number, now: number): void {
    this.#own.take(rate, amount, now);
    for (let index = 0; index < this.#memberships.length; index++) {
      const { buckets, shares } = this.#memberships[index] as Membership;
      buckets.take(rate, amount, now, shares[rate]);
    }
  }

  /** Returns 0 if the client is within all limits, and otherwise an estimate of its wait. */
  waitMilliseconds(rate: number, now: number): number {
    // The message that exceeds the client's own limit still passes, and the next message waits for both.
    let wait = this.#own.waitMilliseconds(rate, now, undefined, rate === Rate.messagesIn ? 1 : 0);
    for (let index = 0; index < this.#memberships.length; index++) {
      const { buckets, shares } = this.#memberships[index] as Membership;
      wait = Math.max(wait, buckets.waitMilliseconds(rate, now, shares[rate]));
    }
    return wait;
  }

  /** Returns true if a new meter would behave like this one. */
  isRepaid(now: number): boolean {
    return rateNames.every(
      (_, rate) =>
        this.#own.debtOf(rate, now) === 0 &&
        this.#memberships.every(({ buckets, shares }) => buckets.debtOf(rate, now, shares[rate]) === 0),
    );
  }

  /** Serializes the client's own limits and debts for other shards. Returns null if it has no such debt. */
  pack(now: number): string | null {
    const debts = rateNames.map((_, rate) => this.#own.debtOf(rate, now));
    return debts.some((debt) => debt > 0) ? `${packRates(this.#own.rates)};${debts.join(",")}` : null;
  }

  /** Raises the client's own debts to those that {@link pack} has serialized on another shard. */
  adopt(packed: string, now: number): void {
    const [rates = "", debts = ""] = packed.split(";");
    if (this.connections === 0) this.#own.set({ ...noRates, ...unpackRates(rates) }, now);
    for (const [rate, debt] of debts.split(",").map(Number).entries()) {
      this.#own.take(rate, Math.max(0, debt - this.#own.debtOf(rate, now)), now);
    }
  }
}

/** Maximum number of disconnected clients whose debts are remembered. Beyond it, the oldest are forgotten. */
const departedMax = 100_000;

const sweepMilliseconds = 1000;

/** The meters of a shard's rate-limited clients, and of disconnected clients until their debts are repaid. */
export class ClientMeters {
  readonly #connected = new Map<string, ClientMeter>();
  /** Bounded by `maxSize`, because `max` would allocate all of its slots at the start. */
  readonly #departed = new LRUCache<string, ClientMeter>({ maxSize: departedMax, sizeCalculation: () => 1 });
  readonly #onDeparted: (clientId: string, packed: string) => void;
  #nextSweep = 0;

  /** @param onDeparted sends the debts of a disconnected client to the other shards, which call {@link adopt} */
  constructor(onDeparted: (clientId: string, packed: string) => void) {
    this.#onDeparted = onDeparted;
  }

  /** Returns the client's meter. The caller has to {@link release} it. */
  acquire(clientId: string, now: number): ClientMeter {
    const meter = this.#connected.get(clientId) ?? this.#departed.get(clientId) ?? new ClientMeter(clientId, now);
    meter.connections++;
    this.#departed.delete(clientId);
    this.#connected.set(clientId, meter);
    return meter;
  }

  release(meter: ClientMeter, now: number): void {
    // The next connection to publish may be on another shard, even if a later connection here shares the meter.
    const packed = meter.pack(now);
    if (packed !== null) this.#onDeparted(meter.clientId, packed);
    if (--meter.connections > 0) return;
    this.#connected.delete(meter.clientId);
    if (!meter.isRepaid(now)) this.#departed.set(meter.clientId, meter);
  }

  /** Records the debts of a client that has disconnected from another shard. */
  adopt(clientId: string, packed: string, now: number): void {
    const meter = this.#connected.get(clientId) ?? this.#departed.get(clientId) ?? new ClientMeter(clientId, now);
    meter.adopt(packed, now);
    if (meter.connections === 0) this.#departed.set(meter.clientId, meter);
  }

  /** Forgets the debts of a deleted tenant's clients. */
  forgetTenant(tenant: string): void {
    for (const clientId of Array.from(this.#departed.keys()))
      if (tenantOf(clientId) === tenant) this.#departed.delete(clientId);
  }

  /** Forgets the disconnected clients whose debts are repaid. Called on every tick. */
  sweep(now: number): void {
    if (now < this.#nextSweep) return;
    this.#nextSweep = now + sweepMilliseconds;
    // A deletion would disturb the cache's iterator.
    const repaid = Array.from(this.#departed.values().filter((meter) => meter.isRepaid(now)));
    for (const { clientId } of repaid) this.#departed.delete(clientId);
  }
}

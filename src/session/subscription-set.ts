import { hashOf, LinkedTable } from "../base/mod.ts";
import type { FilterTarget } from "../protocol/mod.ts";
import { filterBytes, type Subscription } from "../router/mod.ts";

/** Above this number a session's subscriptions are looked up in tables. */
const listedMax = 8;

/** Hash tables for a session with many subscriptions. */
class SubscriptionTables {
  readonly direct = new LinkedTable<Subscription>(filterOf);
  /** By {@link nameOf}. */
  readonly shared = new Map<string, Subscription>();

  get size(): number {
    return this.direct.size + this.shared.size;
  }

  get({ filter, shareName }: FilterTarget): Subscription | null {
    if (shareName === null) return this.direct.get(filter, hashOf(filter));
    return this.shared.get(nameOf(shareName, filter)) ?? null;
  }

  add(subscription: Subscription): void {
    const { group, node } = subscription;
    if (group === null) this.direct.add(subscription);
    else this.shared.set(nameOf(group.shareName, node.filter), subscription);
  }

  delete(subscription: Subscription): void {
    const { group, node } = subscription;
    if (group === null) this.direct.delete(subscription);
    else this.shared.delete(nameOf(group.shareName, node.filter));
  }

  *[Symbol.iterator](): Generator<Subscription> {
    yield* this.shared.values();
    yield* this.direct;
  }
}

/** The subscriptions of one session. Optimized for the common cases of one subscription (no array) or a few. */
export class SubscriptionSet {
  /** The only subscription; null if there are none or several. */
  #one: Subscription | null = null;
  /** All subscriptions if there are several, otherwise null. */
  #several: Subscription[] | SubscriptionTables | null = null;
  #bytes = 0;

  /** Total {@link filterBytes} of all subscriptions. */
  get bytes(): number {
    return this.#bytes;
  }

  get size(): number {
    const several = this.#several;
    if (several === null) return this.#one === null ? 0 : 1;
    return several instanceof SubscriptionTables ? several.size : several.length;
  }

  get(target: FilterTarget): Subscription | null {
    const several = this.#several;
    if (several === null) return this.#one !== null && hasTarget(this.#one, target) ? this.#one : null;
    if (several instanceof SubscriptionTables) return several.get(target);
    for (const subscription of several) if (hasTarget(subscription, target)) return subscription;
    return null;
  }

  /** Adds a subscription to a filter that is not in the set. */
  add(subscription: Subscription): void {
    this.#bytes += filterBytes(subscription.node.filter);
    if (this.size === 0) {
      this.#one = subscription;
      this.#several = null;
      return;
    }
    if (this.#several === null) {
      this.#several = this.#list();
      this.#one = null;
    }
    if (Array.isArray(this.#several) && this.#several.length === listedMax) {
      const tables = new SubscriptionTables();
      for (const each of this.#several) tables.add(each);
      this.#several = tables;
    }
    // `push` would reserve space for 16 more entries.
    if (Array.isArray(this.#several)) this.#several = this.#several.toSpliced(this.#several.length, 0, subscription);
    else this.#several.add(subscription);
  }

  delete(subscription: Subscription): void {
    this.#bytes -= filterBytes(subscription.node.filter);
    const several = this.#several;
    if (several === null) this.#one = null;
    else if (several instanceof SubscriptionTables) several.delete(subscription);
    else this.#several = several.filter((other) => other !== subscription);
  }

  get hasShared(): boolean {
    const several = this.#several;
    if (several === null) return this.#one !== null && this.#one.group !== null;
    return several instanceof SubscriptionTables
      ? several.shared.size > 0
      : several.some(({ group }) => group !== null);
  }

  /** The shared subscriptions. The set must not change during iteration. */
  get shared(): Iterable<Subscription> {
    if (!this.hasShared) return none;
    return this.#several instanceof SubscriptionTables
      ? this.#several.shared.values()
      : this.#list().filter(({ group }) => group !== null);
  }

  /** Iterates over all subscriptions. The set must not change during iteration. */
  [Symbol.iterator](): Iterator<Subscription> {
    return this.#several instanceof SubscriptionTables ? this.#several[Symbol.iterator]() : this.#list().values();
  }

  /** Returns the subscriptions as an array. Valid only while no tables are used. */
  #list(): Subscription[] {
    if (Array.isArray(this.#several)) return this.#several;
    return this.#one === null ? [] : [this.#one];
  }
}

const none: readonly never[] = Object.freeze([]);

function hasTarget({ group, node }: Subscription, { filter, shareName }: FilterTarget): boolean {
  return node.filter === filter && (group?.shareName ?? null) === shareName;
}

function filterOf({ node }: Subscription): string {
  return node.filter;
}

function nameOf(shareName: string, filter: string): string {
  return `$share/${shareName}/${filter}`;
}

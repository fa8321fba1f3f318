import { hashOf, LinkedTable } from "../../foundation/base/mod.ts";
import { type FilterTarget, filterText } from "../../foundation/protocol/mod.ts";
import { filterBytes, type Subscription } from "../router/mod.ts";
import { isReservation } from "./groups/reservation.ts";

/** Above this number a session's subscriptions are looked up in tables. */
const listedMax = 8;

/** Hash tables for a session with many subscriptions. */
class SubscriptionTables {
  readonly direct = new LinkedTable<Subscription>(({ node }) => node.filter);
  /** By {@link filterText}. */
  readonly shared = new Map<string, Subscription>();
  reservations = 0;

  get size(): number {
    return this.direct.size + this.shared.size;
  }

  get({ filter, shareName }: FilterTarget): Subscription | null {
    if (shareName === null) return this.direct.get(filter, hashOf(filter));
    return this.shared.get(filterText({ shareName, filter })) ?? null;
  }

  add(subscription: Subscription): void {
    const { group } = subscription;
    this.reservations += reservationsIn(subscription);
    if (group === null) this.direct.add(subscription);
    else this.shared.set(filterText(group), subscription);
  }

  delete(subscription: Subscription): void {
    const { group } = subscription;
    this.reservations -= reservationsIn(subscription);
    if (group === null) this.direct.delete(subscription);
    else this.shared.delete(filterText(group));
  }

  *[Symbol.iterator](): Generator<Subscription> {
    yield* this.shared.values();
    yield* this.direct;
  }
}

/** The subscriptions of one session. A few are linked through their `next` fields, which takes no extra memory. */
export class SubscriptionSet {
  /** The head of the list; null if it is empty or the tables are in use. */
  #first: Subscription | null = null;
  #tables: SubscriptionTables | null = null;
  #bytes = 0;

  /** Total {@link filterBytes} of all subscriptions. */
  get bytes(): number {
    return this.#bytes;
  }

  get size(): number {
    let size = this.#tables?.size ?? 0;
    for (let each = this.#first; each !== null; each = each.next) size++;
    return size;
  }

  get(target: FilterTarget): Subscription | null {
    for (let each = this.#first; each !== null; each = each.next) if (hasTarget(each, target)) return each;
    return this.#tables?.get(target) ?? null;
  }

  /** Adds a subscription to a filter that is not in the set. */
  add(subscription: Subscription): void {
    this.#bytes += filterBytes(subscription.node.filter);
    if (this.#tables === null && this.size === listedMax) this.#moveToTables();
    if (this.#tables !== null) this.#tables.add(subscription);
    else this.#relink(null, subscription);
  }

  /** Removes a subscription that is in the set. */
  delete(subscription: Subscription): void {
    this.#bytes -= filterBytes(subscription.node.filter);
    if (this.#tables === null) {
      this.#relink(subscription, subscription.next);
      subscription.next = null;
      return;
    }
    this.#tables.delete(subscription);
    if (this.#tables.size === 0) this.#tables = null;
  }

  get hasShared(): boolean {
    return this.sharedCount > 0;
  }

  get reservations(): number {
    return this.#tables?.reservations ?? this.#list().filter(reservationsIn).length;
  }

  get sharedCount(): number {
    let count = this.#tables?.shared.size ?? 0;
    for (let each = this.#first; each !== null; each = each.next) if (each.group !== null) count++;
    return count;
  }

  /** The shared subscriptions. The set must not change during iteration. */
  get shared(): Iterable<Subscription> {
    if (!this.hasShared) return none;
    return this.#tables?.shared.values() ?? this.#list().filter(({ group }) => group !== null);
  }

  /** Iterates over all subscriptions. The set must not change during iteration. */
  [Symbol.iterator](): Iterator<Subscription> {
    return (this.#tables ?? this.#list())[Symbol.iterator]();
  }

  /** Replaces the link to `from` with a link to `to`. The link to null is the end of the list. */
  #relink(from: Subscription | null, to: Subscription | null): void {
    if (this.#first === from) {
      this.#first = to;
      return;
    }
    let before = this.#first;
    while (before !== null && before.next !== from) before = before.next;
    if (before !== null) before.next = to;
  }

  #moveToTables(): void {
    this.#tables = new SubscriptionTables();
    for (const each of this.#list()) {
      each.next = null;
      this.#tables.add(each);
    }
    this.#first = null;
  }

  #list(): Subscription[] {
    const list: Subscription[] = [];
    for (let each = this.#first; each !== null; each = each.next) list.push(each);
    return list;
  }
}

const none: readonly never[] = Object.freeze([]);

function hasTarget({ group, node }: Subscription, { filter, shareName }: FilterTarget): boolean {
  return node.filter === filter && (group?.shareName ?? null) === shareName;
}

function reservationsIn({ group }: Subscription): number {
  return Number(group !== null && isReservation(group.filter));
}

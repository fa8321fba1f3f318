// Counts what each tenant has in one queue of a flow. The store keeps only the totals of a queue, so a queue that was
// restored or handed off is read once. That happens only when tenants are in use.
import { isQualified, localNameStart } from "../../../foundation/protocol/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { DurableQueue } from "../stored/durable-queue.ts";
import type { Session } from "../session.ts";
import type { Tenant } from "./tenants.ts";

/** Messages in a queue, including the unacknowledged messages. */
export interface QueueShare {
  messages: number;
  bytes: number;
}

/** The stored messages that have not been counted yet: the sequence numbers in (after, last]. */
interface UnreadRange {
  after: number;
  readonly last: number;
  /** The messages that were removed during the current read. */
  readonly discarded: Set<number>;
}

/** The tenants' shares of one queue. They are added to a gauge of each tenant. */
export class QueueShares {
  /** The sum of the shares. The rest of the queue has no tenant. */
  readonly total: QueueShare = { messages: 0, bytes: 0 };
  readonly #shares = new Map<Tenant, QueueShare>();
  readonly #queue: Session;
  readonly #gauge: "flowBytes" | "deadLetters";
  #isCounting = false;
  #unread: UnreadRange | null = null;
  /** The result of the last lookup, and the prefix of its topics. A lookup by name would allocate a string. */
  #lastTenant: Tenant | null = null;
  #lastPrefix = "";

  constructor(queue: Session, gauge: "flowBytes" | "deadLetters") {
    this.#queue = queue;
    this.#gauge = gauge;
  }

  /** False until {@link start}. */
  get isCounting(): boolean {
    return this.#isCounting;
  }

  /** The tenants that have messages in the queue. */
  get all(): ReadonlyMap<Tenant, Readonly<QueueShare>> {
    return this.#shares;
  }

  /** Returns the share of a tenant, or of all clients without a tenant. */
  of(owner: Tenant | null): QueueShare {
    if (owner !== null) return this.#shares.get(owner) ?? { messages: 0, bytes: 0 };
    const { load, queuedBytes } = this.#queue;
    return { messages: load - this.total.messages, bytes: Math.max(0, queuedBytes - this.total.bytes) };
  }

  /** Returns the tenant of a message, or null if it has none. The first tenant starts the count. */
  tenantOf({ topic: { name } }: Publication): Tenant | null {
    if (!isQualified(name)) return null;
    this.start();
    const { tenants } = this.#queue.context.statistics;
    const last = this.#lastTenant;
    if (last !== null && name.startsWith(this.#lastPrefix) && tenants.all.get(last.name) === last) return last;
    this.#lastPrefix = name.slice(0, localNameStart(name));
    this.#lastTenant = tenants.of(name);
    return this.#lastTenant;
  }

  /** Counts the messages that are in the queue already, unless that has been done. */
  start(): void {
    if (this.#isCounting) return;
    this.#isCounting = true;
    const { outbox, durable } = this.#queue;
    outbox?.forEach((position) => this.#change(outbox.publication(position), 1));
    if (durable === null || durable.messages === 0) return;
    this.#unread = { after: durable.loadedTo, last: durable.lastSequence, discarded: new Set() };
    void this.#countStored(durable, this.#unread);
  }

  /** Returns false if the queue is known to have no message of the tenant. */
  mayHave(tenant: string): boolean {
    this.start();
    return this.#unread !== null || [...this.#shares.keys()].some(({ name }) => name === tenant);
  }

  /** Call after a message was queued. */
  added(publication: Publication): void {
    if (this.#isCounting) this.#change(publication, 1);
    else if (isQualified(publication.topic.name)) this.start();
  }

  /** Call when a message leaves the queue, while {@link isCounting}. @param left the number of other messages */
  removed(publication: Publication | null, sequence: number, left: number): void {
    const unread = this.#unread;
    if (unread !== null && sequence > unread.after && sequence <= unread.last) unread.discarded.add(sequence);
    else this.#change(publication, -1);
    // A corrupt message leaves the queue without a known tenant.
    if (left === 0) this.#zero();
  }

  /** Removes the shares from the tenants' gauges. The next use counts the queue again. */
  reset(): void {
    this.#zero();
    this.#isCounting = false;
  }

  #zero(): void {
    this.#unread = null;
    if (this.total.messages === 0) return;
    for (const [tenant, share] of this.#shares) this.#add(tenant, share, -share.messages, -share.bytes);
  }

  async #countStored(durable: DurableQueue, unread: UnreadRange): Promise<void> {
    while (this.#unread === unread) {
      unread.discarded.clear();
      // The flow reports an unreadable queue when it reads the messages itself.
      const page = await durable.readMessages(unread.after).catch(() => []);
      if (this.#unread !== unread) return;
      for (const { sequence, publication } of page) {
        if (unread.discarded.has(sequence)) continue;
        if (sequence > unread.after && sequence <= unread.last) this.#change(publication, 1);
      }
      unread.after = Math.max(unread.after, page.at(-1)?.sequence ?? unread.last);
      if (unread.after >= unread.last) this.#unread = null;
    }
  }

  #change(publication: Publication | null, change: 1 | -1): void {
    const tenant = publication === null ? null : this.tenantOf(publication);
    if (publication === null || tenant === null) return;
    let share = this.#shares.get(tenant);
    if (share === undefined) {
      if (change < 0) return;
      this.#shares.set(tenant, (share = { messages: 0, bytes: 0 }));
    }
    const isLast = change < 0 && share.messages === 1;
    this.#add(tenant, share, change, isLast ? -share.bytes : change * publication.keptBytes);
  }

  #add(tenant: Tenant, share: QueueShare, messages: number, bytes: number): void {
    share.messages += messages;
    share.bytes += bytes;
    this.total.messages += messages;
    this.total.bytes += bytes;
    tenant[this.#gauge] += this.#gauge === "flowBytes" ? bytes : messages;
    if (this.#gauge === "deadLetters") tenant.deadLetterBytes += bytes;
    if (share.messages === 0) this.#shares.delete(tenant);
  }
}

// The unsent messages of a session, in memory; `StoredBacklog` adds the store. Queue policies use nothing else.
import type { DeliveryOptions, Subscription } from "../../router/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import { deliveryQos } from "../delivery/delivery-qos.ts";
import type { Arrival } from "./newest-values.ts";
import { type Outbox, OutState, type StoredName } from "./outbox.ts";
import type { Mailbox } from "./mailbox.ts";

/** Identifies an unsent message. Sequence numbers grow along a queue, with gaps, and never change. */
export interface BacklogEntry extends Readonly<StoredName> {
  /** See `Publication.queuedBytes`. */
  readonly storedBytes: number;
}

/** An unsent message that was read from a backlog. */
export interface BacklogMessage extends BacklogEntry {
  /** Null if the message was replaced during the read. */
  readonly publication: Publication | null;
  readonly options: DeliveryOptions;
  /** True if the message came through a shared subscription, even if the session no longer knows its group. */
  readonly isShared: boolean;
}

/** Selects up to `count` messages with sequence numbers in (after, last]. */
export interface BacklogRange {
  readonly after: number;
  readonly last: number;
  readonly count: number;
}

/** All unsent messages of a range up to the sequence number `end`. A page is valid only until the caller yields. */
export interface BacklogPage {
  readonly messages: readonly BacklogMessage[];
  readonly end: number;
}

/** A read that needs the store. `take` gets null if the queue is busy, and the read must be repeated later. */
export type DeferredRead = (take: (page: BacklogPage | null) => void) => Promise<void>;

/** The messages of a session that have never been sent. A backlog checks no limit and counts no drop. */
export class Backlog {
  readonly mailbox: Mailbox;

  constructor(mailbox: Mailbox) {
    this.mailbox = mailbox;
  }

  protected get outbox(): Outbox {
    return this.mailbox.openOutbox();
  }

  /** The sequence number of the message that was added last. */
  get last(): number {
    return this.outbox.name.sequence;
  }

  /** No message with a smaller sequence number has to be sent, or sent again; Infinity if the queue is empty. */
  get first(): number {
    const { outbox, durable, queued } = this.mailbox;
    if (queued === 0) return Infinity;
    if (!outbox?.queued) return (durable?.loadedTo ?? 0) + 1;
    return outbox.state(outbox.next) === OutState.queued ? outbox.sequence(outbox.next) : 0;
  }

  /** Adds a message at the end. Returns false if the store cannot take the message. */
  add(publication: Publication, subscription: Subscription, retain: boolean): boolean {
    return this.#append(publication, subscription, retain);
  }

  #append(publication: Publication, subscription: Subscription, retain: boolean): true {
    const { mailbox, outbox } = this;
    const qos = deliveryQos(publication.qos, subscription.qos, mailbox.qosMin);
    outbox.enqueue(mailbox.keep(publication), subscription, qos, retain);
    if (subscription.group !== null) outbox.arrived(mailbox.context.order.numberOf(publication));
    return true;
  }

  /** Returns true if a message can be put before the unsent message at this position of the outbox. */
  hasPlaceBefore(position: number): boolean {
    return position >= 0 && this.outbox.state(position) === OutState.queued;
  }

  /** Puts a job in such a place. */
  insert(position: number, publication: Publication, subscription: Subscription, retain: boolean): void {
    const passed = this.outbox.sequence(position);
    this.#append(publication, subscription, retain);
    this.outbox.moveLastBefore(passed);
  }

  /** Puts a message in the place of an entry. Returns false, and changes nothing, if that place cannot hold it. */
  replace({ sequence }: BacklogEntry, { publication, subscription, retain }: Arrival): boolean {
    const { mailbox, outbox } = this;
    const qos = deliveryQos(publication.qos, subscription.qos, mailbox.qosMin);
    outbox.replace(outbox.positionOf(sequence), mailbox.keep(publication), subscription, { qos, retain });
    return true;
  }

  /** Returns the entry of the message that was just added or put in place. */
  written(sequence: number, storedBytes: number): BacklogEntry {
    return { sequence, handle: 0, body: 0, storedBytes };
  }

  remove({ sequence }: BacklogEntry): void {
    this.outbox.remove(this.outbox.positionOf(sequence));
  }

  /** Returns the message if it is in memory, and otherwise null. */
  peek({ sequence }: BacklogEntry): Publication | null {
    return this.outbox.publication(this.outbox.positionOf(sequence));
  }

  /** Reads the start of a range. Only one deferred read may run at a time. */
  read({ after, last, count }: BacklogRange): BacklogPage | DeferredRead {
    const { outbox } = this.mailbox;
    const messages: BacklogMessage[] = [];
    if (outbox === null) return { messages, end: last };
    for (let position = outbox.seek(after + 1); position <= outbox.last; position++) {
      const sequence = outbox.sequence(position);
      if (sequence > last) break;
      // An inserted job shares the sequence number of the message before it, which a policy would remove instead.
      if (outbox.state(position) !== OutState.queued || sequence === outbox.sequenceBefore(position)) continue;
      const publication = outbox.publication(position) as Publication;
      const options = outbox.subscription(position);
      const storedBytes = publication.queuedBytes(options.identifiers);
      const handle = outbox.handle(position);
      const body = outbox.body(position);
      messages.push({ sequence, handle, body, storedBytes, publication, options, isShared: options.group !== null });
      if (messages.length === count) return { messages, end: sequence };
    }
    return { messages, end: last };
  }
}

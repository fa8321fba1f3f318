// The QoS 0 messages that a connection cannot send yet. They are neither stored nor kept for the next connection.
import { assert, heapCost, MemoryUse } from "../../../foundation/base/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import { type ClientWriter, PublishFlag } from "../delivery/client-writer.ts";
import type { Mailbox } from "./mailbox.ts";
import type { Arrival } from "./newest-values.ts";
import { DropReason } from "../statistics.ts";

/** The waiting messages of a shard take at most about 40 MB of heap, apart from the allowance of each client. */
const shardMessagesMax = 65_536;

interface Waiting extends Arrival {
  /** The sequence number of the last message that the session had queued before this message. */
  readonly after: number;
  next: Waiting | null;
}

/** A first-in, first-out list. A message has no age limit. */
export class WaitingQos0 {
  /** The approximate size of the packets, which counts towards the output limits. */
  bytes = 0;
  count = 0;
  /** The part of {@link count} that came through shared subscriptions. */
  jobs = 0;
  readonly #mailbox: Mailbox;
  /** The number of messages by publisher. */
  readonly #publishers = new Map<string, number>();
  #first: Waiting | null = null;
  #last: Waiting | null = null;
  #added = 0;

  constructor(mailbox: Mailbox) {
    this.#mailbox = mailbox;
  }

  /** The queued messages up to this sequence number are older than the first message here. */
  get after(): number {
    assert(this.#first !== null, "no QoS 0 message waits");
    return this.#first.after;
  }

  /** True if the heap has no room for another message. A small message takes far less memory once it is encoded. */
  get isCrowded(): boolean {
    const { statistics, totals } = this.#mailbox.context;
    if (this.count * heapCost.message <= statistics.memory.allowanceBytes) return false;
    return totals.waitingQos0 >= shardMessagesMax || !statistics.memory.hasRoom(MemoryUse.cache);
  }

  has(publisherId: string): boolean {
    return this.#publishers.has(publisherId);
  }

  add({ publication, subscription, retain }: Arrival, after: number): void {
    const waiting = { publication: publication.keepPooled(), subscription, retain, after, next: null };
    if (this.#last === null) this.#first = waiting;
    else this.#last.next = waiting;
    this.#last = waiting;
    this.#added++;
    this.#count(waiting, 1);
  }

  /** Returns the number of messages that were added since the last call. */
  takeAdded(): number {
    const added = this.#added;
    this.#added = 0;
    return added;
  }

  /** Sends or drops the first message. Returns false while its receive right is being looked up. */
  sendFirst(writer: ClientWriter): boolean {
    assert(this.#first !== null, "no QoS 0 message waits");
    const mailbox = this.#mailbox;
    const { publication, subscription, retain } = this.#first;
    const isAllowed = mailbox.maySend(writer, publication, 0);
    if (isAllowed === null) return false;
    this.#remove(this.#first);
    // [MQTT-3.3.2-5]
    if (publication.secondsLeft(mailbox.context.now()) === 0) mailbox.drop(DropReason.expired, publication);
    else if (!isAllowed) mailbox.drop(DropReason.denied, publication);
    else mailbox.sent(writer.sendPublish(publication, subscription, retain ? PublishFlag.retain : 0, 0), publication);
    return true;
  }

  /** Drops all messages, because the connection has ended. */
  clear(): void {
    while (this.#first !== null) this.#mailbox.drop(DropReason.slowConsumer, this.#remove(this.#first));
    assert(this.count + this.bytes + this.jobs + this.#publishers.size === 0, "an empty list has no totals");
  }

  #remove(first: Waiting): Publication {
    this.#first = first.next;
    if (this.#first === null) this.#last = null;
    // Otherwise a removed entry of the old generation keeps its successors alive.
    first.next = null;
    this.#count(first, -1);
    return first.publication;
  }

  #count({ publication, subscription }: Waiting, change: 1 | -1): void {
    const { statistics, totals, withWaitingQos0 } = this.#mailbox.context;
    const ofPublisher = (this.#publishers.get(publication.publisherId) ?? 0) + change;
    if (ofPublisher === 0) this.#publishers.delete(publication.publisherId);
    else this.#publishers.set(publication.publisherId, ofPublisher);
    this.count += change;
    this.bytes += change * packetBytesOf(publication);
    if (subscription.group !== null) this.jobs += change;
    totals.waitingQos0 += change;
    statistics.memory.charge(change * heapCost.message);
    if (this.count === 0) withWaitingQos0.delete(this.#mailbox);
    else withWaitingQos0.add(this.#mailbox);
  }
}

function packetBytesOf({ topic, propertiesStart, propertiesEnd, payloadStart, payloadEnd }: Publication): number {
  return 4 + topic.bytes.length + (propertiesEnd - propertiesStart) + (payloadEnd - payloadStart);
}

// The QoS 0 messages that a connection cannot send yet. They are neither stored nor kept for the next connection.
import { heapCost } from "../../foundation/base/mod.ts";
import type { Publication } from "../../storage/store/mod.ts";
import type { Subscription } from "../router/mod.ts";
import { type ClientWriter, PublishFlag } from "./client-writer.ts";
import type { Mailbox } from "./mailbox.ts";
import { DropReason } from "./statistics.ts";
import type { QueueOrder } from "./queue-order.ts";

/** A message that has waited this long is dropped, unless it is a will or part of a retained replay. */
const ageMillisecondsMax = 5000;

/** What precedes a message: only earlier output, or its publisher's messages in the session's queue or in a backlog. */
type Behind = "output" | "queue" | "jobs";

/** A message waits until the queues that `behind` names have no arrival number up to `after`. */
export interface Obstruction {
  behind: Behind;
  readonly after: number;
  /** True behind a stored backlog or unknown publishers. A client that catches up must not lose the message. */
  readonly isAgeless?: boolean;
}

interface Waiting extends Obstruction {
  /** Null once the message is sent or dropped. */
  publication: Publication | null;
  readonly subscription: Subscription;
  readonly retain: boolean;
  readonly arrival: number;
  /** Counts the messages of this list. Copies of one message have the same arrival number. */
  readonly serial: number;
  /** Monotonic milliseconds. */
  readonly staleAt: number;
  /** The publisher's previous message, which may be in another lane. */
  previous: Waiting | null;
  next?: Waiting | null;
}

/** The messages that wait for the same cause and have the same age limit, oldest first. */
interface Lane {
  first: Waiting;
  last: Waiting;
}

/** Holds the messages in lanes, so that a publisher with queued messages does not delay the other publishers. */
export class WaitingQos0 {
  /** Total `Publication.keptBytes`. */
  bytes = 0;
  readonly #mailbox: Mailbox;
  readonly #order: QueueOrder;
  readonly #lanes = new Set<Lane>();
  readonly #lastOf = new Map<string, Waiting>();
  #added = 0;
  #taken = 0;

  constructor(mailbox: Mailbox, order: QueueOrder) {
    this.#order = order;
    this.#mailbox = mailbox;
  }

  /** Returns what a new message has to follow here, or null. */
  obstructionOf(publisherId: string): Obstruction | null {
    return this.#lastOf.get(publisherId) ?? (this.oldest < Infinity ? onlyOutput : null);
  }

  add(message: Publication, subscription: Subscription, retain: boolean, obstruction: Obstruction): void {
    const { behind, after, isAgeless = false } = obstruction;
    const { order, now, sessions, waitingQos0 } = this.#mailbox.context;
    const { publisherId } = message;
    // A will that a replay has held back can no longer be recognized.
    const isReplayed = (retain && !subscription.retainAsPublished) || Boolean(this.#mailbox.writer?.live);
    const isKept = isAgeless || isReplayed || sessions.wills.gate.isClosed(publisherId);
    const staleAt = isKept ? Infinity : now() + ageMillisecondsMax;
    const previous = this.#lastOf.get(publisherId) ?? null;
    const publication = message.keepPooled();
    const arrival = order.numberOf(message);
    const serial = ++this.#added;
    const waiting = { publication, subscription, retain, arrival, serial, behind, after, staleAt, previous };
    if (this.bytes === 0) waitingQos0.add(this);
    this.bytes += publication.keptBytes;
    this.#mailbox.context.statistics.memory.charge(heapCost.message);
    this.#lastOf.set(publisherId, waiting);
    this.#append(waiting);
  }

  /** Call when a queue has learned its publishers. Releases the messages of all other publishers. */
  reconsider(): void {
    const mailbox = this.#mailbox;
    const queues = [this.#order, ...this.#mailbox.context.order.backlogsOf(mailbox)];
    const all: Waiting[] = [];
    for (const { first } of this.#lanes)
      for (let each: Waiting | null = first; each; each = each.next ?? null) all.push(each);
    this.#lanes.clear();
    for (const waiting of all.toSorted((one, other) => one.serial - other.serial)) {
      const { publisherId } = waiting.publication as Publication;
      if (queues.every((queue) => queue.lastArrivalOf(publisherId) < 0)) waiting.behind = "output";
      this.#append(waiting);
    }
    mailbox.writer?.pumpLater();
  }

  #append(waiting: Waiting): void {
    const { behind, staleAt, subscription } = waiting;
    waiting.next = null;
    for (const lane of this.#lanes) {
      if (lane.last.behind !== behind || (lane.last.staleAt === Infinity) !== (staleAt === Infinity)) continue;
      if ((lane.last.subscription.group === null) !== (subscription.group === null)) continue;
      lane.last = lane.last.next = waiting;
      return;
    }
    this.#lanes.add({ first: waiting, last: waiting });
  }

  /** Returns the number of messages that were added since the last call. */
  takeAdded(): number {
    const added = this.#added - this.#taken;
    this.#taken = this.#added;
    return added;
  }

  /** The arrival number of the oldest message that follows no other message; Infinity if there is none. */
  get oldest(): number {
    return this.#nextLane()?.first.arrival ?? Infinity;
  }

  #nextLane(): Lane | null {
    let next: Lane | null = null;
    for (const lane of this.#lanes) {
      if ((next === null || lane.first.arrival < next.first.arrival) && !this.#isObstructed(lane.first)) next = lane;
    }
    return next;
  }

  #isObstructed(waiting: Waiting): boolean {
    const { behind, after, subscription } = waiting;
    const previous = previousOf(waiting);
    if (behind !== "output" && this.#order.oldest <= after) return true;
    if (behind !== "jobs") return previous !== null;
    if (subscription.group === null && this.#order.passesJobs(after)) return previous?.subscription.group === null;
    return previous !== null || this.#mailbox.context.order.hasJobBefore(this.#mailbox, after + 1);
  }

  /** Sends or drops the {@link oldest} message. Returns false while its receive right is being looked up. */
  sendOldest(writer: ClientWriter): boolean {
    const mailbox = this.#mailbox;
    const lane = this.#nextLane() as Lane;
    const { subscription, retain } = lane.first;
    const isAllowed = mailbox.maySend(writer, lane.first.publication as Publication, 0);
    if (isAllowed === null) return false;
    const publication = this.#shift(lane);
    // [MQTT-3.3.2-5]
    if (publication.secondsLeft(this.#mailbox.context.now()) === 0) mailbox.drop(DropReason.expired, publication);
    else if (!isAllowed) mailbox.drop(DropReason.denied, publication);
    else mailbox.sent(writer.sendPublish(publication, subscription, retain ? PublishFlag.retain : 0, 0), publication);
    return true;
  }

  /** Drops the messages that are too old at `now`. With Infinity, drops all messages. */
  dropStale(now: number): void {
    for (const lane of this.#lanes) {
      while (lane.first.staleAt <= now && lane.first.publication !== null) {
        this.#mailbox.drop(DropReason.slowConsumer, this.#shift(lane));
        this.#mailbox.writer?.pumpLater();
      }
    }
  }

  #shift(lane: Lane): Publication {
    const { first } = lane;
    const publication = first.publication as Publication;
    if (!first.next) this.#lanes.delete(lane);
    else lane.first = first.next;
    first.publication = null;
    first.next = null;
    const last = this.#lastOf.get(publication.publisherId);
    const previous = previousOf(first);
    if (last === first && previous !== null) this.#lastOf.set(publication.publisherId, previous);
    else if (last === first) this.#lastOf.delete(publication.publisherId);
    this.bytes -= publication.keptBytes;
    this.#mailbox.context.statistics.memory.charge(-heapCost.message);
    if (this.bytes === 0) this.#mailbox.context.waitingQos0.delete(this);
    return publication;
  }
}

/** The obstruction of a message whose publisher has no other unsent message. */
export const onlyOutput: Obstruction = { behind: "output", after: -1 };

function previousOf(waiting: Waiting): Waiting | null {
  while (waiting.previous?.publication === null) waiting.previous = waiting.previous.previous;
  return waiting.previous;
}

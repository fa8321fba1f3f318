// The turns of one client's queued messages, waiting QoS 0 messages and jobs. See docs/internals/delivery.md.
import { MemoryUse } from "../../foundation/base/mod.ts";
import type { DeliveryOptions, Subscription } from "../router/mod.ts";
import type { Publication } from "../../storage/store/mod.ts";
import type { ClientWriter } from "./client-writer.ts";
import type { Arrival } from "./newest-values.ts";
import { type Outbox, OutState } from "./outbox.ts";
import { exceededLimit } from "./queue-admission.ts";
import { LastArrivals, movedArrival } from "./send-order.ts";
import type { SessionContext } from "./session-context.ts";
import type { Mailbox } from "./mailbox.ts";
import { DropReason } from "./statistics.ts";
import { type Obstruction, onlyOutput, WaitingQos0 } from "./waiting-qos0.ts";
import { indexedPublishersMax, jobRunMin } from "./window-sizes.ts";
import type { Backlog } from "./backlog.ts";

/** Decides which message of a client is next. It reads the send queue, and never changes it. */
export class QueueOrder {
  readonly #mailbox: Mailbox;
  readonly #backlog: Backlog;
  readonly #context: SessionContext;
  #waiting: WaitingQos0 | null = null;
  #lastArrivals: LastArrivals | null = null;
  /** The stored messages up to this sequence number came by a handoff, or were numbered before `arrival`. */
  readonly #adopted: { readonly sequence: number; readonly arrival: number | "moved" };
  /** A lower bound of the arrival numbers, for messages that are unread or were sent before. */
  #floor: number;
  /** The jobs that were put before the queued messages since one of those messages was the oldest. */
  #jobRun = 0;
  /** The number of queued messages that may still pass older jobs. See {@link preventOverflow}. */
  #passes = 0;

  constructor(backlog: Backlog, origin: "local" | "moved") {
    const { mailbox } = backlog;
    this.#backlog = backlog;
    this.#mailbox = mailbox;
    this.#context = mailbox.context;
    this.#floor = origin === "moved" ? movedArrival(0) : 0;
    const arrival = origin === "moved" ? origin : mailbox.context.order.last;
    this.#adopted = { sequence: mailbox.durable?.lastSequence ?? 0, arrival };
  }

  /** Null while no QoS 0 message waits. */
  get waiting(): WaitingQos0 | null {
    return this.#waiting?.bytes === 0 ? null : this.#waiting;
  }

  /** The arrival number of the next queued message; a lower bound while it is unread, and Infinity if there is none. */
  get oldest(): number {
    if (this.#mailbox.queued === 0) return Infinity;
    const next = this.#mailbox.outbox?.next ?? -1;
    return (next < 0 ? 0 : (this.#mailbox.outbox as Outbox).arrival(next)) || this.#floor;
  }

  /** Like {@link oldest}, including the QoS 0 messages that may be sent. */
  get oldestOfAll(): number {
    return Math.min(this.oldest, this.#waiting?.oldest ?? Infinity);
  }

  /** Returns the arrival number of the last message that the publisher may have in the queue, or -1. */
  lastArrivalOf(publisherId: string): number {
    if (this.#mailbox.queued === 0) return -1;
    const next = this.#mailbox.outbox?.next ?? -1;
    // The publishers of the messages to resend were not noted.
    const isResending = next >= 0 && this.#mailbox.outbox?.state(next) !== OutState.queued;
    const last = Math.max(isResending ? 0 : -1, (this.#lastArrivals ?? this.#indexPublishers()).of(publisherId));
    return last >= 0 && last >= this.oldest ? last : -1;
  }

  #indexPublishers(): LastArrivals {
    const mailbox = this.#mailbox;
    const { outbox, durable } = mailbox;
    const index = (this.#lastArrivals = new LastArrivals());
    // A message leaves only after the messages before it, even if they have higher numbers.
    let latest = 0;
    const note = (message: Publication | null, arrival: number): void => {
      latest = Math.max(latest, arrival);
      if (message !== null) index.note(message, latest, this.oldest, mailbox.queued);
    };
    for (let at = outbox?.next ?? -1; outbox !== null && at >= 0 && at <= outbox.last; at++)
      note(outbox.publication(at), outbox.arrival(at));
    if (durable === null || durable.messages === 0) return index;
    const { loadedTo, lastSequence } = durable;
    const { order, sweeps, waitingQos0 } = this.#context;
    const read = async (): Promise<void> => {
      for await (const message of durable.scan(loadedTo, lastSequence)) {
        if (this.#lastArrivals !== index || index.byPublisher.size > indexedPublishersMax || sweeps.isStopped) return;
        if (!this.#context.statistics.memory.hasRoom(MemoryUse.cache)) return;
        note(message.publication, this.storedArrival(message.sequence, message.body));
      }
      index.isRead = true;
      // The queue of a backlog has no subscriptions, and delays the messages of its group's members.
      for (const waiting of mailbox.subscriptions.size === 0 ? waitingQos0 : [this.#waiting]) waiting?.reconsider();
    };
    index.storedTo = order.last;
    // The queue's reader reports an unreadable store.
    sweeps.read(async () => (this.#lastArrivals === index ? read().catch(() => {}) : undefined));
    return index;
  }

  /** Returns the arrival number of a message that was read from the store. */
  storedArrival(sequence: number, body: number): number {
    const bound = sequence <= this.#adopted.sequence ? this.#adopted.arrival : this.#context.order.last;
    return bound === "moved" ? movedArrival(body) : Math.min(body, bound);
  }

  /** Returns true if a QoS 0 message now waits or is dropped, and false if the caller sends it. */
  postpones(writer: ClientWriter, publication: Publication, subscription: Subscription, retain: boolean): boolean {
    const isFirst = this.#obstructionOf(publication, subscription, retain) === null;
    if (isFirst && (!writer.congested || writer.admitQos0?.() === "burst")) return false;
    this.wait(writer, { publication, subscription, retain });
    return true;
  }

  /** Lets a QoS 0 message wait, or drops it for lack of memory. */
  wait(writer: ClientWriter, { publication, subscription, retain }: Arrival): void {
    const mailbox = this.#mailbox;
    const admission = writer.admitQos0?.() ?? (writer.congested ? "slow" : "wait");
    if (admission === "throttled") return mailbox.drop(DropReason.rateLimited, publication);
    if (writer.holdLive?.(publication, subscription, retain) === true) return;
    const { memory } = this.#context.statistics;
    const lacksMemory = (this.#waiting?.bytes ?? 0) > memory.allowanceBytes && !memory.hasRoom(MemoryUse.window);
    if (admission === "slow" || lacksMemory) return mailbox.drop(DropReason.slowConsumer, publication);
    this.#waiting ??= new WaitingQos0(mailbox, this);
    const obstruction = this.#obstructionOf(publication, subscription, retain) ?? onlyOutput;
    this.#waiting.add(publication, subscription, retain, obstruction);
    return writer.pumpLater();
  }

  /** Returns the unsent messages that a QoS 0 message must not overtake, or null. */
  #obstructionOf({ publisherId }: Publication, subscription: Subscription, retain: boolean): Obstruction | null {
    const { order } = this.#context;
    // A backlog offers a job only in its turn.
    if (subscription.group !== null && order.offered < Infinity && order.offered <= this.oldestOfAll) return null;
    const previous = this.#waiting?.obstructionOf(publisherId) ?? null;
    let lastJob = previous?.behind === "jobs" ? previous.after : -1;
    // A retained replay holds back all live messages, so it does not wait for jobs.
    if (!retain || subscription.retainAsPublished)
      for (const backlog of order.backlogsOf(this.#mailbox))
        lastJob = Math.max(lastJob, backlog.lastArrivalOf(publisherId));
    const after = Math.max(lastJob, this.lastArrivalOf(publisherId));
    const index = this.#lastArrivals;
    const isAgeless = lastJob < 0 && after <= Math.max(index?.unknownTo ?? -1, index?.storedTo ?? -1);
    return after < 0 ? previous : { behind: lastJob < 0 ? "queue" : "jobs", after, isAgeless };
  }

  /** Returns true if the client can take a job that is older than `arrival`. */
  yieldsToJob(arrival: number): boolean {
    return this.#context.order.hasJobBefore(this.#mailbox, arrival) && this.roomForJobs(arrival - 1) > 0;
  }

  /** Returns true if the client may not take a job in its turn, so that its other messages go first. */
  passesJobs(arrival: number): boolean {
    if ((this.#mailbox.outbox?.shared ?? 0) >= this.#context.settings.sharedInflightMax) return true;
    const { sendRoom, writer } = this.#mailbox;
    if (sendRoom === 0 || writer?.congested !== false || this.#mailbox.isWindowFull()) return false;
    return this.oldest > arrival && this.roomForJobs(arrival) === 0;
  }

  /** Returns how many jobs with this arrival number the client can be sent now. */
  roomForJobs(arrival: number): number {
    const { writer, sendRoom, queued, unloaded } = this.#mailbox;
    // A retained replay waits for the queued messages, and so for the older jobs. The other jobs wait for the replay.
    const isReplaying = (writer?.live ?? null) !== null;
    if (sendRoom === 0 || (writer?.congested !== false && !isReplaying) || this.#mailbox.isWindowFull()) return 0;
    const windowRoom = this.#context.settings.sharedInflightMax - (this.#mailbox.outbox?.shared ?? 0);
    const place = windowRoom > 0 ? this.placeOfJob(arrival) : -1;
    if (place >= 0) {
      const ahead = place - (this.#mailbox.outbox as Outbox).next;
      return ahead > 0 && this.#isHalfFull() ? 0 : Math.min(windowRoom, sendRoom - ahead);
    }
    // At the end of the queue, an older job would follow younger messages, and be passed by the next job.
    if (isReplaying || (arrival < Infinity && this.#mayEndAfter(arrival))) return 0;
    // Messages that are only in the store may belong to a group too.
    return Math.max(0, Math.min(windowRoom - unloaded, sendRoom - queued));
  }

  #mayEndAfter(arrival: number): boolean {
    const { outbox, unloaded } = this.#mailbox;
    if (unloaded > 0) return true;
    if (outbox === null || outbox.queued === 0) return false;
    return outbox.state(outbox.last) !== OutState.queued || outbox.arrival(outbox.last) > arrival;
  }

  /** Returns the position of the first younger message within the window; -1 if a job has to go to the end. */
  placeOfJob(arrival: number): number {
    const { outbox, qosMin, sendRoom } = this.#mailbox;
    if (arrival === Infinity || outbox === null || outbox.queued === 0 || qosMin > 0 || this.#passes > 0) return -1;
    const { next, last } = outbox;
    for (let position = next; position <= last && position < next + sendRoom; position++) {
      if (outbox.state(position) !== OutState.queued || outbox.subscription(position).group !== null) continue;
      if (outbox.arrival(position) <= arrival) continue;
      return this.#backlog.hasPlaceBefore(position) ? position : -1;
    }
    return -1;
  }

  #isHalfFull(): boolean {
    return exceededLimit(this.#mailbox, this.#mailbox.queued, this.#mailbox.queuedBytes) !== null;
  }

  /** Lets a half-full queue pass a long backlog until the queue is empty. The bound keeps jobs from starving. */
  preventOverflow(): void {
    if (this.#jobRun + this.#passes === 0) return;
    const { queued, writer } = this.#mailbox;
    const isLong = this.#jobRun >= Math.min(jobRunMin, Math.max(1, queued / 2));
    if (queued > 0 && (!isLong || !this.#isHalfFull())) return;
    this.#jobRun = 0;
    this.#passes = 2 * queued;
    writer?.pumpLater();
  }

  /** Call for each message that enters the queue: at its end, or as a job `ahead` of younger messages. */
  queued(publication: Publication, subscription: Subscription, place: "last" | "ahead"): void {
    if (place === "ahead") this.#jobRun++;
    const { context, queued } = this.#mailbox;
    this.#lastArrivals?.note(publication, context.order.arrivalOf(publication, subscription), this.oldest, queued);
  }

  /** Call when the first unsent message is sent or dropped. */
  dequeued({ group }: DeliveryOptions, arrival: number): void {
    if (this.#passes > 0) this.#passes--;
    const mayEndRun = this.#jobRun > 0 && group === null;
    if (mayEndRun && !this.#context.order.hasJobBefore(this.#mailbox, arrival)) this.#jobRun = 0;
  }

  shifted(arrival: number): void {
    this.#floor = arrival;
  }

  emptied(): void {
    this.#lastArrivals = null;
    this.#waiting = this.waiting;
  }
}

import type { Qos, TopicName } from "../../../foundation/protocol/mod.ts";
import type { Subscription } from "../../router/mod.ts";
import {
  type Arrival,
  bufferedBytesMax,
  bufferedMessagesMax,
  DropReason,
  exceededLimit,
  newestValueKey,
  putInOrder,
  type Session,
  type StoredName,
} from "../../session/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { OutputReserve } from "../output/output-reserve.ts";

/** The client has stalled when its queue has not moved for this many checks in a row. */
const stalledChecks = 2;

interface BufferedMessage extends Arrival {
  /** The record that lets the message survive a crash; null if it needs none. */
  readonly parked: StoredName | null;
  next: BufferedMessage | null;
  nextOfTopic: BufferedMessage | null;
}

/** A retained QoS 0 message is sent `now`, or is `queued` if the message that follows it joins the queue. */
export type Place = "now" | "queued";

/** The connection whose replays the messages wait for. */
interface ReplayOwner {
  readonly pendingRetained:
    | readonly { sendAhead(session: Session, topic: TopicName, live: LiveMessages, place: Place): void }[]
    | null;
}

/** The buffered messages of one topic. */
interface BufferedTopic {
  first: BufferedMessage;
  last: BufferedMessage;
  /** The number of messages that were published with RETAIN. */
  retained: number;
}

/**
 * Buffers live messages while a client receives its retained messages. Tools that list or delete retained messages
 * treat the first message without RETAIN as the end of the replay.
 *
 * The buffer holds a bounded number of QoS 1 and 2 messages, and records them if the session is stored. A
 * message passes the replay only if the buffer is full, or at QoS 0 while the replay waits for an older queue or for a
 * client that acknowledges nothing.
 */
export class LiveMessages {
  readonly #reserve: OutputReserve;
  #first: BufferedMessage | null = null;
  #last: BufferedMessage | null = null;
  #topics: Map<string, BufferedTopic> | null = null;
  #acknowledged = 0;
  /** The sequence number of the last parked message. */
  #parkedTo = 0;
  /** Total bytes of the buffered messages. */
  outputBytes = 0;
  /** `passing` while the replay or the buffer itself is being sent, so that those messages bypass the buffer. */
  state: "holding" | "passing" | "over" = "holding";
  /** True while a call of {@link checkProgress} is scheduled. */
  isWatched = false;
  /** True once the session's older messages have been sent, and the first replay has had its turn. */
  hasBegun = false;
  /** The head of the session's queue at the last check, and the number of checks that have found it unchanged. */
  #progress = { first: -1, checks: 0 };
  /** The last message that cannot pass a stalled replay; null if the search starts at the first message. */
  #searchedTo: BufferedMessage | null = null;
  readonly #owner: ReplayOwner;
  /** By topic, the sequence number of a queued retained message or of its last follower, in ascending order. */
  #queuedTo: Map<TopicName, number> | null = null;

  constructor(reserve: OutputReserve, owner: ReplayOwner) {
    this.#owner = owner;
    this.#reserve = reserve;
  }

  get isEmpty(): boolean {
    return this.#first === null;
  }

  /** Buffers a message for `session`, or delivers it in order. Returns false if the caller must deliver it normally. */
  add(session: Session, publication: Publication, subscription: Subscription, retain: boolean): boolean {
    if (this.state !== "holding") return false;
    const arrival = { publication, subscription, retain };
    // Without the store, the publisher waits for this client's acknowledgement, which the queue reports.
    if (isAcknowledged(arrival) && session.durable?.awaitedAcks?.current) {
      this.flush(session, arrival);
      return true;
    }
    this.#append(session, arrival);
    this.state = "passing";
    this.releaseExcess(session);
    this.state = "holding";
    return true;
  }

  /** Delivers the oldest messages until the rest fits, because order is never paid for with loss. */
  releaseExcess(session: Session): void {
    this.release(session, Infinity, () => this.#isOverfull(session));
  }

  #append(session: Session, { publication, subscription, retain }: Arrival): void {
    const kept = publication.keep();
    const { wills } = session.context.sessions;
    if (wills.mayBeWill(kept)) wills.postponed.add(kept);
    const parked = this.#park(session, { publication, subscription, retain });
    if (kept.qos === 2) session.context.replays.noteLive(session, kept, subscription);
    const message = { publication: kept, subscription, retain, parked, next: null, nextOfTopic: null };
    if (this.#last === null) this.#first = this.#last = message;
    else this.#last = this.#last.next = message;
    this.outputBytes += kept.keptBytes;
    if (isAcknowledged(message)) this.#acknowledged++;
    const { name } = kept.topic;
    let topic = this.#topics?.get(name);
    if (topic === undefined)
      (this.#topics ??= new Map()).set(name, (topic = { first: message, last: message, retained: 0 }));
    else topic.last = topic.last.nextOfTopic = message;
    if (kept.retain) topic.retained++;
  }

  #park({ durable }: Session, { publication, subscription, retain }: Arrival): StoredName | null {
    const qos = Math.min(publication.qos, subscription.qos) as Qos;
    if (durable === null || qos === 0 || !publication.durable) return null;
    durable.describe(qos, retain, false);
    const parked = durable.park(this.#parkedTo, publication, subscription);
    this.#parkedTo = parked.sequence;
    return parked;
  }

  #isOverfull(session: Session): boolean {
    if (this.#acknowledged > bufferedMessagesMax(session.queueLimits)) return true;
    if (!this.#reserve.lend(this) && this.#reserve.lentTo(this) > 0) return true;
    if (this.#acknowledged === 0) return false;
    if (!session.outlivesConnection) return this.outputBytes > bufferedBytesMax(session.queueLimits);
    // If the client leaves, the queue has to take these messages, and must still have room for later messages.
    if (exceededLimit(session, 2 * this.#acknowledged, 2 * this.outputBytes) !== null) return true;
    const parked = this.#first?.parked ?? null;
    return parked !== null && session.durable?.approaches(parked) === true;
  }

  /** Delivers all buffered messages now, followed by a message that must not overtake them. */
  flush(session: Session, next: Arrival | null = null): void {
    if (this.state !== "holding") return;
    this.state = "passing";
    this.release(session, Infinity, () => true);
    if (next !== null) this.#deliver(session, next);
    this.state = "holding";
  }

  /** Returns true unless the session's queue would drop the first message. */
  fitsQueue(session: Session): boolean {
    return session.queued === 0 || exceededLimit(session, 1, this.#first?.publication.keptBytes ?? 0) === null;
  }

  /** Notes whether the client has taken a message from its queue since the last call. */
  checkProgress(session: Session): void {
    const { first } = session.queue.backlog;
    this.#progress = { first, checks: first === this.#progress.first ? this.#progress.checks + 1 : 0 };
  }

  /** QoS 0 passes the queue of a full window anyway, so a replay that waits behind that queue must not hold it up. */
  letsQos0Pass(session: Session): boolean {
    const awaitsWindow = !this.hasBegun && session.queued > 0 && (session.sendRoom <= 0 || session.isWindowFull());
    return awaitsWindow || this.isStalled(session);
  }

  /** True while the replay waits for a client that acknowledges nothing. */
  isStalled(session: Session): boolean {
    const { first, checks } = this.#progress;
    return checks >= stalledChecks && session.queued > 0 && session.queue.backlog.first === first;
  }

  /**
   * Returns the topic's oldest buffered message if a change of its retained message is buffered, and otherwise null.
   * The replay must send no value that is newer than this message.
   */
  oldestOfChanged(name: string): Publication | null {
    const topic = this.#topics?.get(name);
    return topic === undefined || topic.retained === 0 ? null : topic.first.publication;
  }

  /** Delivers up to `count` messages, as long as the client is `ready`. */
  release(session: Session, count: number, ready: () => boolean): void {
    for (let left = count; left > 0 && this.#first !== null && ready(); left--) this.#deliverAfter(session, null);
  }

  /**
   * Delivers the QoS 0 messages that are neither wills nor behind a message of their topic, while the client is
   * `ready`.
   */
  releaseQos0(session: Session, ready: () => boolean): void {
    const { wills } = session.context.sessions;
    for (let message = this.#after(this.#searchedTo); message && ready(); message = this.#after(this.#searchedTo)) {
      const isFirstOfTopic = this.#topics?.get(message.publication.topic.name)?.first === message;
      if (isAcknowledged(message) || !isFirstOfTopic || wills.postponed.has(message.publication))
        this.#searchedTo = message;
      else this.#deliverAfter(session, this.#searchedTo);
    }
  }

  #after(previous: BufferedMessage | null): BufferedMessage | null {
    return previous === null ? this.#first : previous.next;
  }

  /** Removes the message after `previous`, which must be the first message of its topic, and delivers or drops it. */
  #deliverAfter(session: Session, previous: BufferedMessage | null): void {
    const message = this.#after(previous) as BufferedMessage;
    const { publication, parked, next, nextOfTopic } = message;
    if (previous === null) this.#first = next;
    else previous.next = next;
    if (next === null) this.#last = previous;
    if (message === this.#searchedTo) this.#searchedTo = null;
    this.outputBytes -= publication.keptBytes;
    if (isAcknowledged(message)) this.#acknowledged--;
    const { name } = publication.topic;
    const topic = this.#topics?.get(name) as BufferedTopic;
    if (publication.retain) topic.retained--;
    if (nextOfTopic === null) this.#topics?.delete(name);
    else topic.first = nextOfTopic;
    if (parked !== null) session.durable?.unpark(parked);
    // [MQTT-3.3.2-5]
    if (publication.secondsLeft(session.context.now()) === 0) session.drop(DropReason.expired, publication);
    else if (!isAcknowledged(message) && this.state === "over") session.drop(DropReason.slowConsumer, publication);
    else this.#deliver(session, message);
  }

  /** Delivers a live message after the retained message of its topic. */
  #deliver(session: Session, { publication, subscription, retain }: Arrival): void {
    const topic = publication.accessTopic;
    const isQos0 = publication.qos === 0 || subscription.qos === 0;
    const place = isQos0 || session.queued === 0 ? "now" : "queued";
    // A retained message that might overflow the queue keeps its place in the replay: late is better than lost.
    if (!publication.retain && !isHalfFull(session))
      for (const replay of this.#owner.pendingRetained ?? []) replay.sendAhead(session, topic, this, place);
    // Outside the queue, QoS 0 would pass a retained message that waits for the client's window.
    const mayPass = isQos0 && this.hasQueued(session) && this.#queuedTo?.has(topic) === true;
    // A newest value joins the queue anyway, and must stay replaceable there.
    const needsPlace = mayPass && newestValueKey(session, publication, subscription) === null;
    // Without room in the queue, it passes, because order is never paid for with loss.
    if (needsPlace && putInOrder(session.queue, publication, subscription, retain)) this.noteQueued(session, topic);
    else session.deliverAdmitted(publication, subscription, retain);
  }

  /** Makes the topic's QoS 0 messages follow the message that the session has queued last. */
  noteQueued(session: Session, topic: TopicName): void {
    this.#queuedTo?.delete(topic);
    (this.#queuedTo ??= new Map()).set(topic, session.queue.backlog.last);
  }

  /** Returns true while a message from {@link noteQueued} is unsent, and forgets the other messages. */
  hasQueued(session: Session): boolean {
    for (const [topic, sequence] of this.#queuedTo ?? []) {
      if (sequence >= session.queue.backlog.first) return true;
      this.#queuedTo?.delete(topic);
    }
    return false;
  }

  /** Flushes the buffer to the session after the client has disconnected. */
  leave(session: Session): void {
    this.state = "over";
    this.release(session, Infinity, () => true);
    this.#reserve.forget(this);
  }
}

function isAcknowledged({ publication, subscription }: Arrival): boolean {
  return publication.qos > 0 && subscription.qos > 0;
}

/** Returns true if the session's queue could not hold twice its contents. */
export function isHalfFull(session: Session): boolean {
  return session.queued > 0 && exceededLimit(session, session.queued, session.queuedBytes) !== null;
}

import type { TopicName } from "../../../foundation/protocol/mod.ts";
import type { Subscription } from "../../router/mod.ts";
import {
  type Arrival,
  DropReason,
  exceededLimit,
  newestValueKey,
  putInOrder,
  type Session,
} from "../../session/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { OutputReserve } from "../output/output-reserve.ts";

/** Maximum number of buffered QoS 1 and 2 messages. */
const acknowledgedMax = 10_000;

interface BufferedMessage extends Arrival {
  next: BufferedMessage | null;
  nextOfTopic: BufferedMessage | null;
}

/** The connection whose replays the messages wait for. */
interface ReplayOwner {
  readonly pendingRetained:
    | readonly { sendAhead(session: Session, topic: TopicName, live: LiveMessages): void }[]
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
 * Only messages that the session would send immediately or queue in memory are buffered. Messages for a stored
 * session's queue are recorded without delay, so they flush the buffer.
 */
export class LiveMessages {
  readonly #reserve: OutputReserve;
  #first: BufferedMessage | null = null;
  #last: BufferedMessage | null = null;
  #topics: Map<string, BufferedTopic> | null = null;
  #acknowledged = 0;
  /** Total bytes of the buffered messages. */
  outputBytes = 0;
  /** `passing` while the replay or the buffer itself is being sent, so that those messages bypass the buffer. */
  state: "holding" | "passing" | "over" = "holding";
  /** True once the buffer has overflowed. Live messages are then sent before the replay is complete. */
  isFull = false;
  /** Live messages pass a replay that is `slow`, because it waits for the client's acknowledgements. */
  replayPace: "unknown" | "measuring" | "slow" = "unknown";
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
    const acknowledged = publication.qos > 0 && subscription.qos > 0;
    const isStored = acknowledged && session.persistent;
    if (isStored || !this.#reserve.lend(this) || (acknowledged && this.#fillsQueueOf(session))) {
      if (acknowledged) this.flush(session, { publication, subscription, retain });
      else this.isFull = true;
      return acknowledged;
    }
    const kept = publication.keep();
    const { wills } = session.context.sessions;
    if (wills.mayBeWill(kept)) wills.postponed.add(kept);
    const message = { publication: kept, subscription, retain, next: null, nextOfTopic: null };
    if (this.#last === null) this.#first = this.#last = message;
    else this.#last = this.#last.next = message;
    this.outputBytes += kept.keptBytes;
    if (acknowledged) this.#acknowledged++;
    const { name } = kept.topic;
    let topic = this.#topics?.get(name);
    if (topic === undefined)
      (this.#topics ??= new Map()).set(name, (topic = { first: message, last: message, retained: 0 }));
    else topic.last = topic.last.nextOfTopic = message;
    if (kept.retain) topic.retained++;
    return true;
  }

  /** Delivers all buffered messages now, followed by a message that must not overtake them. */
  flush(session: Session, next: Arrival | null = null): void {
    if (this.state !== "holding") return;
    this.state = "passing";
    this.release(session, Infinity, () => true);
    if (next !== null) this.#deliver(session, next);
    this.state = "holding";
  }

  /**
   * Returns true if the buffered messages would fill half of the session's remaining queue capacity. They are flushed
   * to the queue together, and later messages must still fit.
   */
  #fillsQueueOf(session: Session): boolean {
    return this.#acknowledged >= Math.min(acknowledgedMax, session.room / 2);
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
    for (let left = count; left > 0 && this.#first !== null && ready(); left--) {
      const { publication, subscription, retain, next, nextOfTopic }: BufferedMessage = this.#first;
      this.#first = next;
      if (next === null) this.#last = null;
      this.outputBytes -= publication.keptBytes;
      const acknowledged = publication.qos > 0 && subscription.qos > 0;
      if (acknowledged) this.#acknowledged--;
      const { name } = publication.topic;
      const topic = this.#topics?.get(name) as BufferedTopic;
      if (publication.retain) topic.retained--;
      if (nextOfTopic === null) this.#topics?.delete(name);
      else topic.first = nextOfTopic;
      // [MQTT-3.3.2-5]
      if (publication.secondsLeft(session.context.now()) === 0) session.drop(DropReason.expired, publication);
      else if (!acknowledged && this.state === "over") session.drop(DropReason.slowConsumer, publication);
      else this.#deliver(session, { publication, subscription, retain });
    }
    if (this.isEmpty) this.isFull = false;
  }

  /** Delivers a live message after the retained message of its topic. */
  #deliver(session: Session, { publication, subscription, retain }: Arrival): void {
    const topic = publication.accessTopic;
    // A retained message that might overflow the queue keeps its place in the replay: late is better than lost.
    if (!publication.retain && !isHalfFull(session))
      for (const replay of this.#owner.pendingRetained ?? []) replay.sendAhead(session, topic, this);
    const isQos0 = publication.qos === 0 || subscription.qos === 0;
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

/** Returns true if the session's queue could not hold twice its contents. */
export function isHalfFull(session: Session): boolean {
  return session.queued > 0 && exceededLimit(session, session.queued, session.queuedBytes) !== null;
}

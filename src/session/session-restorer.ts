import { parseFilter, type Qos, type TopicName } from "../protocol/mod.ts";
import type { Router, Subscriber } from "../router/mod.ts";
import type {
  EventLog,
  Publication,
  PublicationTopic,
  RetainedStore,
  SessionMark,
  StoredDelayed,
  StoredQueue,
  StoreVisitor,
  ForwardedMessage,
} from "../store/mod.ts";
import { sequencesLeft } from "./arriving-queue.ts";
import type { DelayedMessages } from "./delayed-messages.ts";
import type { DurabilityLevels } from "./durability-levels.ts";
import type { DurableQueue } from "./durable-queue.ts";
import { LocalSession } from "./local-session.ts";
import type { SessionRegistry } from "./registry.ts";
import { Session } from "./session.ts";

/** What {@link SessionRestorer} fills. */
export interface RestorerDependencies {
  readonly registry: SessionRegistry;
  readonly delayed: DelayedMessages;
  readonly router: Router;
  readonly retained: RetainedStore;
  readonly levels: DurabilityLevels;
  /** True if another shard has told what is retained for the topic: that is later than what the store has. */
  readonly isKnownByOthers: (topic: TopicName) => boolean;
  /** Monotonic milliseconds. */
  readonly now: () => number;
  /** Turns moments of the store into monotonic ones. */
  readonly monotonicOf: (wall: number) => number;
}

interface RestoredSession {
  readonly session: Session;
  /** Monotonic milliseconds. */
  offlineSince: number;
  shardIndex: number | null;
  /**
   * As the store has it; 0 while the client was connected, NaN where the store does not say. No integer says that: V8
   * stores integers in another way than moments, and would change the fields of each session when its moment comes.
   */
  wentAt: number;
  sentTo: number;
  quota: number;
}

/** Sessions whose absence is recorded in one go. */
const absencesAtOnce = 512;

/** Which shard's part of a session that was moving when the process ended; "old" for one that was not. */
export type OldOrNewShard = "old" | "new";

/** Makes sessions, subscriptions and retained messages out of what a store holds, before the first client comes. */
export class SessionRestorer implements StoreVisitor {
  /** Subscriptions whose filters this version does not take, and retained messages beyond their greatest number. */
  refused = 0;
  readonly #dependencies: RestorerDependencies;
  /** What was on its way to sessions when the process ended. */
  readonly left: ForwardedMessage[] = [];
  /** Topics whose retained messages the store is to forget. */
  readonly outdated: PublicationTopic[] = [];
  readonly #sessions = new Map<number, RestoredSession>();
  /** By session; those of one moment behind those of an earlier one. */
  readonly #marks = new Map<number, SessionMark[]>();
  /** The same without those of moves that were over: see {@link findMoves}. */
  readonly #moves = new Map<number, SessionMark[]>();
  /** What waited for sessions in the store. */
  readonly #queues = new Map<number, StoredQueue>();

  constructor(dependencies: RestorerDependencies) {
    this.#dependencies = dependencies;
  }

  session(session: number, clientId: string, expirySeconds: number): void {
    const restored = this.#dependencies.registry.restore(clientId, session, expirySeconds);
    // Who was online when the process ended is away since now: nobody loses time over our restart.
    this.#sessions.set(session, {
      session: restored,
      offlineSince: this.#dependencies.now(),
      shardIndex: null,
      wentAt: Number.NaN,
      sentTo: 0,
      quota: 0,
    });
  }

  presence(session: number, offlineSince: number, sentTo: number, quota: number): void {
    const restored = this.#sessions.get(session);
    const durable = restored?.session.durable;
    if (restored === undefined || durable === null || durable === undefined) return;
    restored.wentAt = offlineSince;
    restored.sentTo = sentTo;
    restored.quota = quota;
    durable.lastSequence = sentTo;
    const isLocal = restored.session instanceof LocalSession;
    if (isLocal) durable.reservedTo = sentTo;
    else durable.sentTo = sentTo;
    if (offlineSince > 0) restored.offlineSince = this.#dependencies.monotonicOf(offlineSince);
    durable.unsureCount = isLocal ? 0 : quota;
  }

  shardIndex(session: number, shardIndex: number | null): void {
    const restored = this.#sessions.get(session);
    if (restored !== undefined) restored.shardIndex = shardIndex;
  }

  forwarded(forwarded: ForwardedMessage): void {
    this.left.push(forwarded);
  }

  mark(mark: SessionMark): void {
    const known = this.#marks.get(mark.session);
    if (known === undefined) this.#marks.set(mark.session, [mark]);
    else known.push(mark);
  }

  /** True if the move counts for nothing: the session was not handed over, so its old place has all its messages. */
  #isVoid({ session, oldShardIndex, oldKeepsAll }: SessionMark): boolean {
    return oldKeepsAll && oldShardIndex === this.#sessions.get(session)?.shardIndex;
  }

  /**
   * Deletes what new shards have recorded in moves that count for nothing, but for messages to shared groups, which go
   * to one shard only. To be called when everything is read, and before {@link findMoves}.
   */
  async dropDoubles(): Promise<void> {
    for (const [number, marks] of this.#marks) {
      const arrival = marks.find((mark) => mark.arrivesBehind > 0 && this.#isVoid(mark));
      const last = this.#queues.get(number)?.lastSequence ?? 0;
      if (arrival === undefined || last <= arrival.arrivesBehind) continue;
      const { session } = this.#sessions.get(number) as RestoredSession;
      for (const entry of await this.#dependencies.registry.readRecorded(session, arrival.arrivesBehind)) {
        if (entry.shared === "" && entry.sequence <= last) session.durable?.handedOver(entry);
      }
    }
  }

  /**
   * Finds out which sessions were moving; to be called when everything is read. Marks alone do not tell: a third shard
   * can write its one after the move is over and the others are deleted. A move was under way if the new shard's own
   * mark is there, or if that was still to be made safe: then the new shard has not taken the others' marks either.
   */
  findMoves(): void {
    const untaken = new Set(this.left.flatMap(({ isMark, number }) => (isMark ? [number] : [])));
    for (const [session, marks] of this.#marks) {
      const shardIndex = this.#sessions.get(session)?.shardIndex;
      // A mark has the number with which it set out for the new shard.
      const isUntaken = (mark: SessionMark): boolean => mark.oldShardIndex === shardIndex && untaken.has(mark.number);
      const proofs = marks.filter((mark) => !this.#isVoid(mark) && (mark.arrivesBehind > 0 || isUntaken(mark)));
      const counted = marks.filter((mark) => proofs.some(({ moment }) => moment === mark.moment));
      if (counted.length > 0) this.#moves.set(session, counted);
    }
  }

  /**
   * What a session that was moving is to have of what was on its way when the process ended comes in two parts: first
   * what was for its old shard, which stands in front of all that its new shard has recorded, then the rest.
   */
  takeFor(shardIndex: OldOrNewShard): void {
    for (const [session, marks] of this.#moves) {
      const durable = this.#sessions.get(session)?.session.durable;
      const moment = marks.at(-1)?.moment;
      const arrival = marks.find((mark) => mark.moment === moment && mark.arrivesBehind > 0);
      if (durable === null || durable === undefined || arrival === undefined) continue;
      const { arrivesBehind } = arrival;
      const { lastSequence, beforeGap } = this.#queues.get(session) ?? { lastSequence: 0, beforeGap: 0 };
      if (shardIndex === "new") durable.lastSequence = Math.max(durable.lastSequence, lastSequence, arrivesBehind);
      else if (lastSequence > arrivesBehind) durable.lastSequence = Math.max(beforeGap, arrivesBehind - sequencesLeft);
    }
  }

  /**
   * For whom something was on its way when the process ended: the old shard had it for the session until the sender had
   * said that the session moves, the new one from then on.
   */
  readonly isFor = (subscriber: Subscriber, { shardIndex, from, number }: ForwardedMessage): OldOrNewShard | null => {
    if (!(subscriber instanceof Session) || subscriber.durable === null) return null;
    const { session } = subscriber.durable;
    const marks = this.#moves.get(session);
    if (marks === undefined) return this.#sessions.get(session)?.shardIndex === shardIndex ? "old" : null;
    const last = marks.at(-1) as SessionMark;
    // It did not move after all: what was sent since was for its old shard alone.
    const stayed = last.oldShardIndex === last.newShardIndex && number > last.number;
    if (stayed) return last.newShardIndex === shardIndex ? "new" : null;
    const own = marks.findLast((mark) => mark.from === from);
    if (own === undefined) return last.oldShardIndex === shardIndex ? "old" : null;
    if (own.newShardIndex !== shardIndex) return own.oldShardIndex === shardIndex && number < own.number ? "old" : null;
    if (number < own.number) return null;
    return own.moment === last.moment ? "new" : "old";
  };

  /** The marks that were read are of no use any more. */
  removeMarks(log: EventLog, shardIndexes: number): void {
    for (const [session, marks] of this.#marks) {
      for (const { moment, from } of marks) log.unmarked(session, moment, Math.max(shardIndexes, from + 1));
    }
  }

  subscription(session: number, filter: string, options: number, identifier: number): void {
    const restored = this.#sessions.get(session)?.session;
    const target = parseFilter(filter);
    if (restored === undefined) return;
    if (target === null || restored.subscriptions.get(target) !== null) {
      this.refused++;
      return;
    }
    const { router } = this.#dependencies;
    const qos = Math.min(options & 3, 2) as Qos;
    const [noLocal, retainAsPublished] = [(options & 4) !== 0, (options & 8) !== 0];
    const terms = { qos, noLocal, retainAsPublished, retainHandling: 0 } as const;
    restored.subscriptions.add(router.subscribe(restored, target, terms, identifier));
  }

  will(session: number, publication: Publication, delaySeconds: number): void {
    const restored = this.#sessions.get(session)?.session;
    if (restored === undefined) return;
    restored.will = { publication, delaySeconds };
    (restored.durable as DurableQueue).hasWill = true;
  }

  received(session: number, packetId: number): void {
    this.#sessions.get(session)?.session.receivedBefore(packetId);
  }

  queue(queue: StoredQueue): void {
    const { session, messages, bytes, lastSequence, beforeGap } = queue;
    const durable = this.#sessions.get(session)?.session.durable;
    if (durable === null || durable === undefined) return;
    if (beforeGap > 0 || lastSequence >= sequencesLeft) this.#queues.set(session, queue);
    durable.messages = messages;
    durable.bytes = bytes;
    durable.lastSequence = Math.max(durable.lastSequence, lastSequence);
    if (durable.unsureCount > 0) durable.unsureTo = lastSequence;
  }

  retained(publication: Publication): void {
    const { topic } = publication;
    const { retained, levels, now, isKnownByOthers } = this.#dependencies;
    if (isKnownByOthers(topic.name)) return;
    // Where its level has changed nobody records any more that it is replaced or deleted: it would come back for ever.
    if (!levels.keeps(topic.name) || publication.secondsLeft(now()) === 0) this.outdated.push(topic);
    else if (retained.restore(publication) !== null) this.refused++;
  }

  delayed(message: StoredDelayed): void {
    this.#dependencies.delayed.restore(message, this.#dependencies.monotonicOf(message.due));
  }

  lastWill(will: StoredDelayed): void {
    this.#dependencies.registry.awaited.add(will);
  }

  /** Records that sessions are this shard's now which were not. */
  recordShardIndexes(log: EventLog): void {
    for (const restored of this.#sessions.values()) {
      // What may have been sent is among what waits now: the next start is not to take more for it.
      restored.quota = Math.min(restored.quota, restored.session.durable?.messages ?? 0);
      if (restored.shardIndex !== log.shardIndex) recordPresence(restored, log);
    }
  }

  /**
   * Records since when those are away that were connected when the process ended, some at a time: clients that come
   * meanwhile would wait until that is safe for all. False when there are no more.
   */
  recordAbsences(log: EventLog): boolean {
    const { registry } = this.#dependencies;
    let recorded = 0;
    for (const [number, restored] of this.#sessions) {
      if (recorded === absencesAtOnce) return true;
      this.#sessions.delete(number);
      const { session, shardIndex, wentAt, sentTo } = restored;
      if (wentAt > 0 || shardIndex !== log.shardIndex) continue;
      // For who has come back, or went to another shard, that was recorded then; also where it has left again since.
      if (session.online || registry.get(session.clientId) !== session || session.durable?.usedTo !== sentTo) continue;
      recordPresence(restored, log);
      recorded++;
    }
    return false;
  }

  /** Everything is there: the time of the sessions goes on. Those whose time is over end at once. */
  finish(): void {
    for (const { session, offlineSince } of this.#sessions.values()) {
      this.#dependencies.registry.resume(session, offlineSince);
    }
  }
}

function recordPresence({ wentAt, sentTo, quota, session }: RestoredSession, log: EventLog): void {
  const { durable } = session;
  if (Number.isNaN(wentAt) || durable === null) return;
  log.presence(durable.session, wentAt || log.time.now(), sentTo, quota);
}

import { parseFilter, type Qos } from "../../../foundation/protocol/mod.ts";
import type { Router, Subscriber } from "../../router/mod.ts";
import {
  assignedBit,
  replayMarkOf,
  replayRecordPrefix,
  decodeLastConnection,
  encodeLastConnection,
  type EventLog,
  type Publication,
  type PublicationTopic,
  recordOfFilter,
  type RetainedStore,
  sequenceGap,
  type SessionMark,
  type StateRecord,
  type StoredDelayed,
  type StoredQueue,
  type StoreVisitor,
  type ForwardedMessage,
} from "../../../storage/store/mod.ts";
import type { RestoreRoom } from "./restore-room.ts";
import type { DelayedMessages } from "../delivery/delayed-messages.ts";
import type { DurabilityLevels } from "../stored/durability-levels.ts";
import type { DurableQueue } from "../stored/durable-queue.ts";
import { BacklogQueue } from "../groups/backlog-queue.ts";
import { LocalSession } from "../local/local-session.ts";
import type { SessionRegistry } from "./registry.ts";
import { willGraceMilliseconds } from "./session-records.ts";
import { Session } from "../session.ts";
import type { ArmedWill } from "../wills/will.ts";

/** Dependencies of {@link SessionRestorer}. */
export interface RestorerDependencies {
  readonly registry: SessionRegistry;
  readonly delayed: DelayedMessages;
  readonly router: Router;
  readonly retained: RetainedStore;
  readonly levels: DurabilityLevels;
  readonly room: RestoreRoom;
  /** Monotonic milliseconds. */
  readonly now: () => number;
  /** Converts a stored timestamp to monotonic milliseconds. */
  readonly monotonicOf: (wall: number) => number;
}

interface RestoredSession {
  readonly session: Session;
  /** Monotonic milliseconds. */
  offlineSince: number;
  shardIndex: number | null;
  /**
   * The stored disconnect time; 0 if the client was connected, NaN if unknown. NaN rather than an integer makes V8 use
   * a double field from the start, which avoids migrating every object when the timestamp is set.
   */
  disconnectedAt: number;
  sentTo: number;
  quota: number;
  /** Monotonic milliseconds before which no queued message expires. */
  sweepAt: number;
}

/** Sequence numbers that a handoff in storage format 1 or 2 reserved for the messages of the old shard. */
const sequencesLeft = sequenceGap * 2 + 1024;

/** Disconnect times recorded per step. */
const absencesPerStep = 512;

/** The side of a handoff that was in progress when the process stopped; "old" if there was no handoff. */
export type OldOrNewShard = "old" | "new";

/** Rebuilds sessions, subscriptions and retained messages from the store at startup. */
export class SessionRestorer implements StoreVisitor {
  /** Number of skipped records: subscriptions with an invalid filter, and retained messages over the limit. */
  refused = 0;
  readonly room: RestoreRoom;
  readonly #dependencies: RestorerDependencies;
  /** Messages that were in transit between shards when the process stopped. */
  readonly left: ForwardedMessage[] = [];
  /** Topics whose retained messages must be deleted from the store. */
  readonly outdated: PublicationTopic[] = [];
  readonly #sessions = new Map<number, RestoredSession>();
  /** After {@link finish}: the sessions whose disconnect time is still to be recorded. */
  readonly #absent: RestoredSession[] = [];
  /** Handoff markers of storage formats 1 and 2, by session, in timestamp order. */
  readonly #marks = new Map<number, SessionMark[]>();
  /** The markers of unfinished handoffs only: see {@link findMoves}. */
  readonly #moves = new Map<number, SessionMark[]>();
  /** Stored queue summaries by session. */
  readonly #queues = new Map<number, StoredQueue>();

  /** Records that are stored as subscriptions, with the numbers of their sessions. */
  readonly #oldRecords: (readonly [number, StateRecord])[] = [];

  constructor(dependencies: RestorerDependencies) {
    this.#dependencies = dependencies;
    this.room = dependencies.room;
  }

  session(session: number, clientId: string, expirySeconds: number): void {
    if (!this.room.admits("session", clientId.length)) return;
    const restored = this.#dependencies.registry.restore(clientId, session, expirySeconds);
    // Clients that were online count as offline from now, so that the downtime does not shorten their expiry.
    this.#sessions.set(session, {
      session: restored,
      offlineSince: this.#dependencies.now(),
      shardIndex: null,
      disconnectedAt: Number.NaN,
      sentTo: 0,
      quota: 0,
      sweepAt: Infinity,
    });
  }

  lastConnection(session: number, encoded: string): void {
    if (!this.room.admits("part of a session", 0)) return;
    const restored = this.find(session);
    if (restored !== null) restored.lastConnection = encoded;
  }

  presence(session: number, offlineSince: number, sentTo: number, quota: number): void {
    if (!this.room.admits("part of a session", 0)) return;
    const restored = this.#sessions.get(session);
    const durable = restored?.session.durable;
    if (restored === undefined || durable === null || durable === undefined) return;
    restored.disconnectedAt = offlineSince;
    restored.sentTo = sentTo;
    restored.quota = quota;
    const isLocal = restored.session instanceof LocalSession;
    durable.restorePresence(sentTo, isLocal ? "reserved" : quota);
    if (offlineSince > 0) restored.offlineSince = this.#dependencies.monotonicOf(offlineSince);
    // The disconnect time is unknown after a crash, and older formats have no record of the last connection.
    if (!isLocal && (offlineSince === 0 || restored.session.lastConnection === "")) {
      const last = decodeLastConnection(restored.session.lastConnection);
      const disconnectedAt = Math.floor(durable.log.time.storedOf(restored.offlineSince) - durable.log.time.ahead);
      const cause = offlineSince === 0 ? "server_shutdown" : null;
      restored.session.lastConnection = encodeLastConnection({ ...last, disconnectedAt, cause });
    }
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

  /** Returns true if the handoff was aborted, so that the old shard has all of the session's messages. */
  #isAborted({ session, oldShardIndex, oldKeepsAll }: SessionMark): boolean {
    return oldKeepsAll && oldShardIndex === this.#sessions.get(session)?.shardIndex;
  }

  /**
   * Deletes the duplicates that new shards recorded during aborted handoffs. Shared subscription messages are kept,
   * because they go to only one shard. Call this after reading the store and before {@link findMoves}.
   */
  async dropDuplicates(): Promise<void> {
    for (const [number, marks] of this.#marks) {
      const arrival = marks.find((mark) => mark.arrivesBehind > 0 && this.#isAborted(mark));
      const last = this.#queues.get(number)?.lastSequence ?? 0;
      if (arrival === undefined || last <= arrival.arrivesBehind) continue;
      const { session } = this.#sessions.get(number) as RestoredSession;
      const durable = session.durable as DurableQueue;
      try {
        for await (const message of durable.scan(arrival.arrivesBehind, last, 0))
          if (message.shared === "") durable.handedOver(message);
      } catch (error) {
        session.context.onUnreadable(session, error);
      }
    }
  }

  /** True if messages or sessions were on their way between shards when the process stopped. */
  get hasTransits(): boolean {
    return this.left.length > 0 || this.#marks.size > 0;
  }

  /**
   * Finds the handoffs that were in progress. Call this after reading the store.
   *
   * A marker alone is not enough: a third shard can write its marker after the handoff has finished and the other
   * markers are deleted. A handoff was in progress if the new shard's own marker exists, or if that marker was not
   * committed yet, in which case the new shard has not consumed the other shards' markers either.
   */
  findMoves(): void {
    const untaken = new Set(this.left.flatMap(({ isMark, number }) => (isMark ? [number] : [])));
    for (const [session, marks] of this.#marks) {
      const shardIndex = this.#sessions.get(session)?.shardIndex;
      // A marker carries the number with which it was sent to the new shard.
      const isUntaken = (mark: SessionMark): boolean => mark.oldShardIndex === shardIndex && untaken.has(mark.number);
      const evidence = marks.filter((mark) => !this.#isAborted(mark) && (mark.arrivesBehind > 0 || isUntaken(mark)));
      const counted = marks.filter((mark) => evidence.some(({ timestamp }) => timestamp === mark.timestamp));
      if (counted.length > 0) this.#moves.set(session, counted);
    }
  }

  /**
   * Selects the sequence range for replaying in-transit messages to sessions that were in a handoff. Messages sent to
   * the old shard come first, before everything that the new shard recorded. The remaining messages follow.
   */
  takeFor(shardIndex: OldOrNewShard): void {
    for (const [session, marks] of this.#moves) {
      const durable = this.#sessions.get(session)?.session.durable;
      const timestamp = marks.at(-1)?.timestamp;
      const arrival = marks.find((mark) => mark.timestamp === timestamp && mark.arrivesBehind > 0);
      if (durable === null || durable === undefined || arrival === undefined) continue;
      const { arrivesBehind } = arrival;
      const { lastSequence, beforeGap } = this.#queues.get(session) ?? { lastSequence: 0, beforeGap: 0 };
      if (shardIndex === "new") durable.continueAfter(Math.max(durable.lastSequence, lastSequence, arrivesBehind));
      else if (lastSequence > arrivesBehind) durable.continueAfter(Math.max(beforeGap, arrivesBehind - sequencesLeft));
    }
  }

  /**
   * Returns the side on which a session receives an in-transit message, or null if it is not a receiver. The message
   * belongs to the old shard until its sender wrote the handoff marker, and to the new shard after that.
   */
  readonly isFor = (subscriber: Subscriber, { shardIndex, from, number }: ForwardedMessage): OldOrNewShard | null => {
    if (!(subscriber instanceof Session) || subscriber.durable === null) return null;
    const { session } = subscriber.durable;
    const marks = this.#moves.get(session);
    if (marks === undefined) return this.#sessions.get(session)?.shardIndex === shardIndex ? "old" : null;
    const last = marks.at(-1) as SessionMark;
    // The handoff was aborted, so later messages were sent only to the old shard.
    const stayed = last.oldShardIndex === last.newShardIndex && number > last.number;
    if (stayed) return last.newShardIndex === shardIndex ? "new" : null;
    const own = marks.findLast((mark) => mark.from === from);
    if (own === undefined) return last.oldShardIndex === shardIndex ? "old" : null;
    if (own.newShardIndex !== shardIndex) return own.oldShardIndex === shardIndex && number < own.number ? "old" : null;
    if (number < own.number) return null;
    return own.timestamp === last.timestamp ? "new" : "old";
  };

  /** Returns the restored session with this number, or null if this shard does not own it. */
  find(session: number): Session | null {
    return this.#sessions.get(session)?.session ?? null;
  }

  /** Removes a restored session from memory, but not from the store. */
  forget(session: number): void {
    const restored = this.find(session);
    this.#sessions.delete(session);
    if (restored !== null) this.#dependencies.registry.unload(restored);
  }

  /** Deletes the handoff markers that were read. */
  removeMarks(log: EventLog, shardIndexes: number): void {
    for (const [session, marks] of this.#marks) {
      for (const { timestamp, from } of marks) log.unmarked(session, timestamp, Math.max(shardIndexes, from + 1));
    }
  }

  subscription(session: number, filter: string, options: number, identifier: number): void {
    if (!this.room.admits("subscription", filter.length)) return;
    const restored = this.find(session);
    const target = parseFilter(filter);
    if (restored === null) return;
    if (filter.startsWith(replayRecordPrefix) && restored.context.replays.restore(restored, filter)) return;
    const record = restored instanceof LocalSession ? recordOfFilter(filter) : null;
    if (record !== null) {
      this.record(session, record);
      this.#oldRecords.push([session, record]);
      return;
    }
    if (target === null || restored.subscriptions.get(target) !== null) {
      this.refused++;
      return;
    }
    if (restored instanceof BacklogQueue) {
      restored.belongTo(target);
      return;
    }
    const { router } = this.#dependencies;
    const qos = Math.min(options & 3, 2) as Qos;
    const [noLocal, retainAsPublished] = [(options & 4) !== 0, (options & 8) !== 0];
    const isAssigned = (options & assignedBit) !== 0;
    const subscriptionOptions = { qos, noLocal, retainAsPublished, retainHandling: 0, isAssigned } as const;
    const subscription = router.subscribe(restored, target, subscriptionOptions, identifier);
    restored.subscriptions.add(subscription);
    if (replayMarkOf(options) === "unfinished") restored.context.replays.set(restored, subscription, "unfinished");
  }

  record(session: number, record: StateRecord): void {
    const restored = this.find(session);
    if (restored instanceof LocalSession) restored.restoreRecord(record);
  }

  will(session: number, publication: Publication, delaySeconds: number): void {
    if (!this.room.admits("message", publication.topic.name.length)) return;
    const restored = this.find(session);
    if (restored === null) return;
    restored.will = { publication, delaySeconds };
    (restored.durable as DurableQueue).hasWill = true;
  }

  received(session: number, packetId: number): void {
    this.#sessions.get(session)?.session.receivedBefore(packetId);
  }

  queue(queue: StoredQueue): void {
    if (!this.room.admits("part of a session", 0)) return;
    const { session, lastSequence, beforeGap } = queue;
    const restored = this.#sessions.get(session);
    const durable = restored?.session.durable;
    if (restored === undefined || !durable) return;
    if (queue.expiresAt < Infinity) restored.sweepAt = this.#dependencies.monotonicOf(queue.expiresAt);
    if (beforeGap > 0 || lastSequence >= sequencesLeft) this.#queues.set(session, queue);
    durable.restore(queue);
  }

  retained(publication: Publication): void {
    const { retained, levels, now } = this.#dependencies;
    if (!this.room.admits("message", publication.topic.name.length)) return;
    // If the topic is no longer durable, updates are not recorded, so the stale message would return on every start.
    if (!levels.keeps(publication.topic.name) || publication.secondsLeft(now()) === 0)
      this.outdated.push(publication.keep().topic);
    else if (retained.restore(publication) !== null) this.refused++;
  }

  delayed(message: StoredDelayed): void {
    if (!this.room.admits("message", 0)) return;
    this.#dependencies.delayed.restore(message, this.#dependencies.monotonicOf(message.due));
  }

  lastWill(will: StoredDelayed): void {
    this.#dependencies.registry.awaited.add(will);
  }

  /** Records this shard as the owner of sessions that it took over. */
  recordShardIndexes(log: EventLog): void {
    for (const restored of this.#sessions.values()) {
      // Only messages queued now may have been sent. The next start must not assume more.
      restored.quota = Math.min(restored.quota, restored.session.durable?.messages ?? 0);
      if (restored.shardIndex !== log.shardIndex) recordPresence(restored, log);
    }
  }

  /**
   * Records the disconnect time of clients that were online when the process stopped. Works in batches, so that
   * connecting clients do not wait for one large commit. Returns false when done.
   */
  recordAbsences(log: EventLog): boolean {
    const { registry } = this.#dependencies;
    this.#sessions.clear();
    for (const restored of this.#absent.splice(-absencesPerStep)) {
      const { session, shardIndex, sentTo } = restored;
      if (shardIndex !== log.shardIndex) continue;
      // Skip sessions that have reconnected or moved to another shard since: their presence was recorded then.
      if (session.online || registry.get(session.clientId) !== session || session.durable?.usedTo !== sentTo) continue;
      recordPresence(restored, log);
    }
    return this.#absent.length > 0;
  }

  /** Converts old records, and starts the timers of all restored sessions. Expired sessions end immediately. */
  finish(): void {
    for (const [session, record] of this.#oldRecords.splice(0)) {
      this.find(session)?.durable?.log.stateRecord(session, record, "recorded");
    }
    for (const restored of this.#sessions.values()) {
      const { session, offlineSince } = restored;
      if (restored.disconnectedAt === 0) this.#absent.push(restored);
      if (session.will !== null) session.will = restoredWill(session.will, session);
      session.sweepAt(restored.sweepAt);
      session.context.replays.dropUnmarked(session);
      this.#dependencies.registry.resume(session, offlineSince);
    }
  }
}

/** The stored connection shows that it ended with its node, so the grace period also survives a failback. */
function restoredWill(will: ArmedWill, { lastConnection: restoredConnection, context }: Session): ArmedWill {
  if (context.journal.isReplicated !== true) return { ...will, restoredConnection };
  const { cause, reasonCode, keepAliveSeconds } = decodeLastConnection(restoredConnection);
  const graceSeconds = Math.ceil(willGraceMilliseconds(keepAliveSeconds ?? 0) / 1000);
  const hasGrace = cause === "server_shutdown" && reasonCode === null && graceSeconds > will.delaySeconds;
  return { ...will, restoredConnection, hasGrace, delaySeconds: hasGrace ? graceSeconds : will.delaySeconds };
}

function recordPresence({ disconnectedAt, sentTo, quota, session }: RestoredSession, log: EventLog): void {
  const { durable } = session;
  if (Number.isNaN(disconnectedAt) || durable === null) return;
  const offlineSince = disconnectedAt || log.time.now();
  log.presenceOf(durable.session, { offlineSince, sentTo, quota, lastConnection: session.lastConnection });
}

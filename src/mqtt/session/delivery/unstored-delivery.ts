// Delivers QoS 1 messages to connected stored sessions while the store admits no new data. See ack-tracker.ts.
import { type Route, type SharedGroup, type Subscription, withoutNoLocal } from "../../router/mod.ts";
import { Publication } from "../../../storage/store/mod.ts";
import type { ClientWriter } from "./client-writer.ts";
import type { DurableQueue } from "../stored/durable-queue.ts";
import { LocalSession } from "../local/local-session.ts";
import { type AckTracker, AwaitedAcks } from "../queue/ack-tracker.ts";
import { Session } from "../session.ts";
import { newestValueKey } from "../queue/newest-values.ts";

/** Limits for the unacknowledged messages of one session. A larger message is accepted while no other waits. */
const sessionLimits = { messages: 65_536, bytes: 16 * 1024 * 1024 } as const;

/** Tracks the sessions of one shard that have unstored messages. */
export class UnstoredDelivery {
  /** The message that is being routed without the store; otherwise null. */
  publication: Publication | null = null;
  /** The tracker of {@link publication}. */
  tracker: AckTracker | null = null;
  readonly #sessions = new Map<DurableQueue, { readonly session: Session; readonly writer: ClientWriter | null }>();
  readonly #hasBacklog: (group: SharedGroup) => boolean;

  constructor(hasBacklog: (group: SharedGroup) => boolean) {
    this.#hasBacklog = hasBacklog;
  }

  get isIdle(): boolean {
    return this.#sessions.size === 0;
  }

  /** Returns the stored sessions on this shard that get the message at QoS 1, or null if a receiver needs the store. */
  receiversOf(
    publication: Pick<Publication, "accessTopic" | "queuedBytes">,
    { direct, shared }: Pick<Route, "direct" | "shared">,
  ): Session[] | null {
    const publisherId = publication instanceof Publication ? publication.publisherId : null;
    const entries = direct
      .flatMap((entry) => entryFor(publisherId, entry) ?? [])
      .filter(({ subscriber }) => subscriber.mayReceive(publication.accessTopic));
    for (const group of shared) {
      const { members, crossShard } = group;
      if (crossShard !== null) return null;
      if (!members.some(isRecorded)) continue;
      const online = members.filter(({ subscriber }) => subscriber.online);
      if (this.#hasBacklog(group) || !online.some(hasSharedRoom)) return null;
      entries.push(...online);
    }
    const sessions: Session[] = [];
    for (const entry of entries.filter(isRecorded)) {
      const { subscriber, identifiers } = entry;
      if (!(subscriber instanceof Session) || !canHold(subscriber, publication.queuedBytes(identifiers))) return null;
      if (publication instanceof Publication && mayReplaceStored(subscriber, publication, entry)) return null;
      sessions.push(subscriber);
    }
    return sessions;
  }

  /** Calls `deliver`, and adds to the tracker each copy of the message that the sessions get during the call. */
  track(publication: Publication, sessions: readonly Session[], tracker: AckTracker, deliver: () => void): void {
    const tracked = sessions.map((session) => this.#awaitedOf(session));
    for (const awaited of tracked) awaited.current = tracker;
    this.publication = publication;
    this.tracker = tracker;
    try {
      deliver();
    } finally {
      this.publication = null;
      this.tracker = null;
      for (const awaited of tracked) awaited.current = null;
    }
    tracker.settle("confirmed");
  }

  /** Call after routing a message to a group. A group's backlog tracks no acknowledgements. */
  routedTo(group: SharedGroup): void {
    if (this.tracker !== null && this.#hasBacklog(group) && group.members.some(isRecorded))
      this.tracker.settle("failed");
  }

  /** Fails the trackers of subscribers that have disconnected or stalled. */
  onTick(now: number): void {
    if (this.isIdle) return;
    for (const [queue, { session, writer }] of this.#sessions) {
      if (session.writer !== writer || queue.awaitedAcks?.count === 0) this.#release(queue);
      else queue.awaitedAcks?.checkProgress(now);
    }
  }

  #awaitedOf(session: Session): AwaitedAcks {
    const queue = session.durable as DurableQueue;
    if (this.#sessions.get(queue)?.writer !== session.writer)
      this.#sessions.set(queue, { session, writer: session.writer });
    return (queue.awaitedAcks ??= new AwaitedAcks());
  }

  #release(queue: DurableQueue): void {
    queue.awaitedAcks?.failAll();
    queue.awaitedAcks = null;
    this.#sessions.delete(queue);
  }
}

/** [MQTT-3.8.3-3] Returns the part of a route's entry that gets this publisher's messages, or null. */
export function entryFor(publisherId: string | null, entry: Subscription): Subscription | null {
  return entry.subscriber.clientId === publisherId ? withoutNoLocal(entry) : entry;
}

/** The queue of an in-process client stores messages of every QoS. */
function isRecorded({ subscriber, qos }: Subscription): boolean {
  return subscriber.persistent === true && (qos > 0 || subscriber instanceof LocalSession);
}

function hasSharedRoom({ subscriber }: Subscription): boolean {
  return subscriber instanceof Session && subscriber.sharedRoom > 0;
}

/** A crash would lose both an acknowledged newest value and the unstored value that has replaced it. */
function mayReplaceStored(session: Session, publication: Publication, entry: Subscription): boolean {
  const hasOthers = session.queued > 0 && session.load > (session.durable?.awaitedAcks?.messages ?? 0);
  return hasOthers && newestValueKey(session, publication, entry) !== null;
}

/** Returns true if a connected network client can get the message from memory, behind its earlier messages. */
function canHold(session: Session, bytes: number): boolean {
  const { durable } = session;
  if (!session.online || session instanceof LocalSession || durable === null || durable.messages > 0) return false;
  if (
    durable.awaitedAcks?.isStalled === true ||
    Math.max(session.load, durable.awaitedAcks?.count ?? 0) >= sessionLimits.messages
  )
    return false;
  if (session.load > 0 && session.queuedBytes + (session.outbox?.sentBytes ?? 0) + bytes > sessionLimits.bytes)
    return false;
  return session.room > 0 && session.hasRoomFor(bytes) && session.hasMemoryFor(bytes);
}

// A client that trusts Session Present never subscribes again. Its session therefore knows which subscriptions have
// not had all their retained messages, also after a crash or a move to another shard.
import { MemoryUse } from "../../../foundation/base/mod.ts";
import { type TopicFilter, topicMatches } from "../../../foundation/protocol/mod.ts";
import type { Publication, ReplayMark, RetainedStore } from "../../../storage/store/mod.ts";
import type { Subscription } from "../../router/mod.ts";
import type { Mailbox } from "../queue/mailbox.ts";
import type { Session } from "../session.ts";
import { parseReplayRecord, ReplayPosition } from "./replay-position.ts";

/** The subscriptions of one shard's sessions whose replay of retained messages is not completely queued or sent. */
export class UnfinishedReplays {
  readonly #retained: RetainedStore;
  readonly #bySession = new WeakMap<Session, Set<Subscription>>();
  /** An unfinished replay without a position has queued or sent all its QoS 2 messages. */
  readonly #positions = new WeakMap<Mailbox, Map<TopicFilter, ReplayPosition>>();
  /** The session that is in a call of {@link deliver}. */
  #receiver: Mailbox | null = null;

  constructor(retained: RetainedStore) {
    this.#retained = retained;
  }

  /** Returns null if all replays of the session are finished. */
  of(session: Session): ReadonlySet<Subscription> | null {
    return this.#bySession.get(session) ?? null;
  }

  markOf(session: Session, subscription: Subscription): ReplayMark {
    return this.of(session)?.has(subscription) === true ? "unfinished" : "finished";
  }

  /** Changes the mark, without recording it. Returns false if it stays. A finished replay loses its position. */
  set(session: Session, subscription: Subscription, mark: ReplayMark): boolean {
    if (mark === "finished") this.positionOf(session, subscription)?.end();
    if (this.markOf(session, subscription) === mark) return false;
    const unfinished = this.#bySession.get(session) ?? new Set<Subscription>();
    if (mark === "finished") unfinished.delete(subscription);
    else unfinished.add(subscription);
    if (unfinished.size === 0) this.#bySession.delete(session);
    else this.#bySession.set(session, unfinished);
    return true;
  }

  /** Changes the mark, and records it with the next commit. No response waits for that. */
  record(session: Session, subscription: Subscription, replay: ReplayMark): void {
    if (this.set(session, subscription, replay))
      session.durable?.subscribed(subscription, { handling: 0, replay, commit: "lazy" });
  }

  positionOf(session: Session, { node, group }: Subscription): ReplayPosition | null {
    return group === null ? (this.#positions.get(session)?.get(node.filter) ?? null) : null;
  }

  positionsOf(session: Session): ReplayPosition[] {
    return [...(this.#positions.get(session)?.values() ?? [])];
  }

  /** Returns the position for a new replay, which sends all messages again and so replaces an earlier position. */
  begin(session: Session, subscription: Subscription): ReplayPosition {
    this.positionOf(session, subscription)?.end();
    const position = this.#open(session, subscription.node.filter);
    // Without a position, the mark would mean that the session has had its QoS 2 messages.
    if (this.markOf(session, subscription) === "unfinished") position.record();
    return position;
  }

  /** Takes a record of a position. Returns false if the text is no such record. */
  restore(session: Session, text: string): boolean {
    const record = parseReplayRecord(text);
    if (record !== null) this.#open(session, record[1]).restore(record);
    return record !== null;
  }

  /** Deletes the restored positions whose subscriptions an older release has changed or removed. */
  dropUnmarked(session: Session): void {
    for (const position of this.#positions.get(session)?.values() ?? []) {
      const subscription = session.subscriptions.get({ filter: position.filter, shareName: null });
      if (subscription === null || this.markOf(session, subscription) === "finished") position.end();
    }
  }

  #open(session: Session, filter: TopicFilter): ReplayPosition {
    const positions = this.#positions.get(session) ?? new Map<TopicFilter, ReplayPosition>();
    const position =
      positions.get(filter) ??
      new ReplayPosition(session, filter, () => {
        positions.delete(filter);
        if (positions.size === 0) this.#positions.delete(session);
      });
    this.#positions.set(session, positions.set(filter, position));
    return position;
  }

  /** Delivers a message of a replay. The replays of overlapping subscriptions still send their own copies. */
  deliver(session: Session, message: Publication, subscription: Subscription): void {
    const outer = this.#receiver;
    this.#receiver = session;
    try {
      // [MQTT-3.3.1-8 of 3.1.1] RETAIN is 1 for all messages sent because of a new subscription.
      session.deliver(message, subscription, true);
    } finally {
      this.#receiver = outer;
    }
  }

  /** Call when a session has accepted a message that was published at QoS 2. No replay then sends it again. */
  noteLive(mailbox: Mailbox, publication: Publication, subscription: Subscription): void {
    const positions = this.#positionsFor(mailbox, publication, subscription);
    if (positions === undefined) return;
    const topic = publication.accessTopic;
    for (const position of positions.values())
      if (topicMatches(position.filter, topic) && position.skip(topic)) position.prune(this.#retained);
  }

  /**
   * Returns true if {@link noteLive} would need memory that the budget lacks. If the queue drops the message for that
   * reason, the replay still sends the topic's newest value.
   */
  lacksMemoryFor(mailbox: Mailbox, publication: Publication, subscription: Subscription): boolean {
    const positions = publication.qos === 2 ? this.#positionsFor(mailbox, publication, subscription) : undefined;
    if (positions === undefined || mailbox.context.statistics.memory.hasRoom(MemoryUse.window)) return false;
    const topic = publication.accessTopic;
    for (const position of positions.values())
      if (topicMatches(position.filter, topic) && position.awaits(topic)) return true;
    return false;
  }

  #positionsFor(
    mailbox: Mailbox,
    { retain }: Publication,
    { group }: Subscription,
  ): Map<TopicFilter, ReplayPosition> | undefined {
    return retain && group === null && mailbox !== this.#receiver ? this.#positions.get(mailbox) : undefined;
  }

  /** Call when a session ends or leaves this shard. */
  forget(session: Session): void {
    const positions = this.#positions.get(session);
    if (positions !== undefined) for (const position of positions.values()) position.release();
  }
}

import { heapCost } from "../../../foundation/base/mod.ts";
import { isStoredTopicName, type TopicFilter, type TopicName } from "../../../foundation/protocol/mod.ts";
import { replayRecordPrefix, type RetainedStore, topicPrecedes } from "../../../storage/store/mod.ts";
import type { Mailbox } from "../queue/mailbox.ts";

/** The content of a record. The topic of an `after` record is empty at the start of the walk. */
export type ReplayRecord = readonly [kind: "after" | "skip", filter: TopicFilter, topic: TopicName | ""];

/** The latest skipped topics are never pruned: this shard may deliver a change before it retains the change. */
const recentSkips = 1024;

/** Returns null if the text is not a record of a {@link ReplayPosition}. */
export function parseReplayRecord(text: string): ReplayRecord | null {
  const [prefix, kind, filter, topic, ...rest] = text.split("\0");
  if (prefix !== replayRecordPrefix || filter === undefined || topic === undefined || rest.length > 0) return null;
  if ((kind !== "after" && kind !== "skip") || (topic !== "" && !isStoredTopicName(topic))) return null;
  return [kind, filter as TopicFilter, topic];
}

/**
 * The topics whose retained QoS 2 messages a replay still has to send: the topics after a position in the order of
 * `topicPrecedes`, except the topics whose messages the session has had out of that order.
 *
 * Each change is recorded in the turn that queues its messages, so a commit has both or neither.
 */
export class ReplayPosition {
  readonly filter: TopicFilter;
  /** The last topic that the replay has handled; null at the start. */
  after: TopicName | null = null;
  readonly #mailbox: Mailbox;
  readonly #onEnd: () => void;
  readonly #skipped = new Set<TopicName>();
  /** The record of the position in the store; null if the store has no records of this replay. */
  #recorded: string | null = null;
  #hasEnded = false;
  /** What the memory ledger holds for {@link #skipped}; null after {@link release}. */
  #chargedBytes: number | null = 0;

  constructor(mailbox: Mailbox, filter: TopicFilter, onEnd: () => void) {
    this.#mailbox = mailbox;
    this.filter = filter;
    this.#onEnd = onEnd;
  }

  get isRecorded(): boolean {
    return this.#recorded !== null;
  }

  /** The complete state, in the form in which it is stored and handed off. */
  get records(): string[] {
    return [this.#textOf("after", this.after ?? ""), ...this.#skipRecords()];
  }

  /** Takes one of the {@link records} of an earlier process or another shard. */
  restore([kind, , topic]: ReplayRecord): void {
    if (kind === "after") this.after = topic === "" ? null : topic;
    else if (topic !== "" && !this.#skipped.has(topic)) this.#add(topic);
    this.#recorded = this.#textOf("after", this.after ?? "");
  }

  /** Moves to the next topic. Returns false if its message must not be sent. Call {@link record} in this turn. */
  advance(topic: TopicName): boolean {
    this.after = topic;
    return !this.#unskip(topic);
  }

  /** Returns true if the walk has neither passed nor skipped the topic. */
  awaits(topic: TopicName): boolean {
    return !this.#skipped.has(topic) && (this.after === null || topicPrecedes(this.after, topic));
  }

  /** Makes the replay omit a topic. Returns false if the replay would not have sent its message anyway. */
  skip(topic: TopicName): boolean {
    if (!this.awaits(topic)) return false;
    this.#add(topic);
    if (this.isRecorded) this.#put(this.#textOf("skip", topic));
    return true;
  }

  /** Forgets deleted topics, which a session that drops its oldest messages would otherwise collect without limit. */
  prune(retained: RetainedStore): void {
    if (this.#skipped.size <= 2 * (retained.count + recentSkips)) return;
    for (const topic of [...this.#skipped].slice(0, -recentSkips))
      if (retained.get(topic) === null) this.#unskip(topic);
  }

  /** Records the position with the next commit. */
  record(): void {
    const text = this.#textOf("after", this.after ?? "");
    if (this.#hasEnded || text === this.#recorded) return;
    if (this.#recorded === null) for (const record of this.#skipRecords()) this.#put(record);
    else this.#delete(this.#recorded);
    this.#put((this.#recorded = text));
  }

  /** Writes the records again, after the store may have lost them. */
  recordAll(): void {
    if (this.isRecorded) for (const record of this.records) this.#put(record);
  }

  /** Deletes the records, because the walk is complete, cancelled, or replaced by a later walk. */
  end(): void {
    if (this.#hasEnded) return;
    if (this.#recorded !== null) for (const record of [this.#recorded, ...this.#skipRecords()]) this.#delete(record);
    this.#recorded = null;
    this.#hasEnded = true;
    this.release();
    this.#onEnd();
  }

  /** Returns the memory to the ledger, and leaves the records in the store. */
  release(): void {
    this.#charge(-(this.#chargedBytes ?? 0));
    this.#chargedBytes = null;
  }

  #charge(bytes: number): void {
    if (this.#chargedBytes === null) return;
    this.#chargedBytes += bytes;
    this.#mailbox.context.statistics.memory.charge(bytes);
  }

  #add(topic: TopicName): void {
    this.#skipped.add(topic);
    this.#charge(heapCost.skippedTopic + topic.length);
  }

  #unskip(topic: TopicName): boolean {
    const wasSkipped = this.#skipped.delete(topic);
    if (wasSkipped) this.#charge(-heapCost.skippedTopic - topic.length);
    if (wasSkipped && this.isRecorded) this.#delete(this.#textOf("skip", topic));
    return wasSkipped;
  }

  #skipRecords(): string[] {
    return Array.from(this.#skipped, (topic) => this.#textOf("skip", topic));
  }

  /** [MQTT-4.7.3-2] No topic or filter contains the null character. */
  #textOf(kind: ReplayRecord[0], topic: string): string {
    return `${replayRecordPrefix}\0${kind}\0${this.filter}\0${topic}`;
  }

  #put(record: string): void {
    const { durable } = this.#mailbox;
    durable?.log.subscriptionMarked(durable.session, record, 0, 0);
  }

  #delete(record: string): void {
    const { durable } = this.#mailbox;
    durable?.log.unsubscribed(durable.session, record, "lazy");
  }
}

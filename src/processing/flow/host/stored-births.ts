import { localName, routedTopicName } from "../../../foundation/protocol/mod.ts";
import { birthLimits, type BirthRecord, sparkplugTopicOf } from "../../rules/mod.ts";
import type { LocalClient, LocalClientOptions, LocalSession } from "../../../mqtt/session/mod.ts";
import { Publication } from "../../../storage/store/mod.ts";
import { birthsPublisher, matchesBirth, retainedBirthMarker } from "../steps/decode-step.ts";
import { syntheticSubscription } from "./dead-letter-queue.ts";
import { type RetainedAccess, retainedBirths } from "./retained-births.ts";

/** Births that a full queue still accepts. Beyond these limits, it drops them and forgets all earlier births. */
const excessMax = { messages: 10_000, bytes: 64_000_000 } as const;

/** The log is rewritten when it is this much larger than twice the table. */
const slack = { records: 64, characters: 1_000_000 } as const;

/** The log is rewritten at this length: twice the records of a full table, including its sequence records. */
const logRecordsMax = 42_112;

/** The client identifier of the session that stores the births of a flow. */
export function birthsClientIdOf(flow: string): string {
  return birthsPublisher + flow;
}

/** Settings and dependencies of {@link StoredBirths}. */
export interface StoredBirthsOptions {
  readonly flow: string;
  /** The flow's queue, before it is subscribed to `filters`. */
  readonly queue: LocalSession;
  readonly filters: readonly string[];
  /** False if the flow no longer decodes Sparkplug B. Its births are then deleted, because they become outdated. */
  readonly isUsed: boolean;
  readonly retained?: RetainedAccess | undefined;
  readonly openClient: (options: LocalClientOptions) => LocalClient;
  /** Monotonic milliseconds. */
  readonly now: () => number;
  /** Called once, in a later turn. The flow must not decode a message before that. */
  readonly onLoaded: (records: readonly BirthRecord[]) => void;
}

/**
 * The Sparkplug births that precede the oldest message in a flow's queue. They are a log of records in a persistent
 * session, which changes in the same turn in which the flow acknowledges a batch. So table and queue match after a
 * crash, a failover or a restore.
 */
export class StoredBirths {
  readonly #options: StoredBirthsOptions;
  readonly #client: LocalClient;
  /** The latest record of each scope, least recently changed first. */
  readonly #records = new Map<string, string>();
  #characters = 0;
  #logCharacters = 0;
  #unread: number;
  #excess = { messages: 0, bytes: 0, isLost: false };
  #isClosed = false;

  constructor(options: StoredBirthsOptions) {
    this.#options = options;
    this.#client = options.openClient({
      clientId: birthsClientIdOf(options.flow),
      queueLimits: { queuedMessagesMax: Infinity, storedMessagesMax: 0, queuedBytesMax: Infinity },
      // The whole log stays unacknowledged: at most three times the records of a table.
      windowMessages: 0xffff,
      windowBytes: Infinity,
      receive: (publication) => this.#read(publication),
    });
    this.#unread = this.#client.session.load;
    const { queue, filters, isUsed } = options;
    if (isUsed) queue.mustKeep = (publication) => this.#mustKeep(publication);
    // The flow may have missed births while it was deleted, or had other filters.
    const previous: readonly string[] = Array.from(queue.subscriptions, ({ node }) => node.filter);
    const hasGap = this.#unread + queue.load > 0 && filters.some((filter) => !previous.includes(filter));
    if (isUsed && hasGap) this.#append(queue, previous);
    if (isUsed) this.#addRetainedBirths(this.#unread === 0 ? [] : previous);
    this.#client.pumpLater();
    if (this.#unread === 0) this.#finishLoading();
  }

  /** The caller must acknowledge the batch that caused the changes in the same turn. */
  store(changes: readonly BirthRecord[]): void {
    for (const change of changes) this.#apply(change);
    const records = this.#client.session.load + changes.length;
    // Each batch changes a small record with a `seq`, which must not cause frequent rewrites of large births.
    const spareCharacters = records > 2 * this.#records.size + slack.records ? 0 : slack.characters;
    const isTooLong = records > logRecordsMax || this.#logCharacters > 2 * this.#characters + spareCharacters;
    if (isTooLong) {
      this.#client.acknowledge(this.#client.taken);
      this.#logCharacters = this.#characters;
    }
    // Deletions are repeated, because the log may end with records that have not been delivered and acknowledged yet.
    const written = isTooLong ? [...changes.filter(([, json]) => json === null), ...this.#records] : changes;
    for (const record of written) this.#append(this.#client.session, record);
  }

  /** Invalidates all births from the end of the queue on, because the flow has missed messages. */
  noteGap(): void {
    if (this.#options.isUsed) this.#append(this.#options.queue, []);
  }

  close(): void {
    this.#isClosed = true;
    this.#options.queue.mustKeep = null;
    this.#client.close();
  }

  /** Queues the retained births that the flow has not been reading. @param previous the filters that it has read */
  #addRetainedBirths(previous: readonly string[]): void {
    const { retained, filters, queue, now } = this.#options;
    if (retained === undefined || filters.every((filter) => previous.includes(filter))) return;
    let [messages, bytes] = [0, 0];
    for (const { topic, message } of retainedBirths(retained, filters, now())) {
      if (!matchesBirth(filters, localName(topic)) || matchesBirth(previous, topic)) continue;
      bytes += message.payload.length;
      if (++messages > birthLimits.scopes || bytes > excessMax.bytes) return;
      this.#append(queue, retainedBirthMarker(message.payload), topic);
    }
  }

  #read({ payload }: Publication): void {
    if (this.#unread === 0) return;
    this.#apply(JSON.parse(payload.toString()) as BirthRecord);
    if (--this.#unread === 0) this.#finishLoading();
  }

  #apply([key, json]: BirthRecord): void {
    this.#characters += (json?.length ?? 0) - (this.#records.get(key)?.length ?? 0);
    this.#logCharacters += json?.length ?? 0;
    this.#records.delete(key);
    if (json !== null) this.#records.set(key, json);
  }

  #finishLoading(): void {
    void Promise.resolve().then(() => {
      if (this.#isClosed) return;
      const { isUsed, onLoaded } = this.#options;
      if (!isUsed) {
        this.#client.acknowledge(this.#client.taken);
        this.#records.clear();
      }
      onLoaded([...this.#records]);
    });
  }

  /** Births have QoS 0, so a full queue would drop them, and later messages would be resolved with older births. */
  #mustKeep({ topic, keptBytes }: Publication): boolean {
    if (!topic.name.includes("BIRTH/") || sparkplugTopicOf(topic.name)?.type.endsWith("BIRTH") !== true) return false;
    const { queue } = this.#options;
    if (queue.filled < 1) this.#excess = { messages: 0, bytes: 0, isLost: false };
    const excess = this.#excess;
    excess.messages++;
    excess.bytes += keptBytes;
    if (excess.messages <= excessMax.messages && excess.bytes <= excessMax.bytes) return true;
    if (!excess.isLost) this.#append(queue, []);
    excess.isLost = true;
    return false;
  }

  #append(session: LocalSession, content: readonly (string | null)[], topic = "births"): void {
    appendRecord(session, content, this.#options.now(), topic);
  }
}

/** Appends a marker to a flow's queue, or a record to its state. @param now monotonic milliseconds */
export function appendRecord(
  session: LocalSession,
  content: string | readonly (string | null)[],
  now: number,
  topic = "births",
): void {
  const publication = new Publication({
    topic: { name: routedTopicName(topic), bytes: Buffer.from(topic) },
    payload: Buffer.from(typeof content === "string" ? content : JSON.stringify(content)),
    properties: Buffer.alloc(0),
    qos: 1,
    retain: false,
    messageExpiryInterval: -1,
    receivedAt: now,
    publisherId: birthsPublisher,
  });
  session.takeOver(publication, syntheticSubscription(session));
}

// Holds the messages that a bridge receives until this broker has stored them, and then acknowledges them in order.
// The connection is read meanwhile, because it also carries the acknowledgements for the outgoing flows.
import { hash } from "node:crypto";
import { LRUCache } from "lru-cache";
import type { IPublishPacket, MqttClient } from "mqtt";
import { type Clock, nextTurn, type Timer, unpredictableRandom } from "../../../foundation/base/mod.ts";
import { firstFlowNumber, type Publication } from "../../../storage/store/mod.ts";
import { BatchWriter } from "../batch.ts";
import { incomingPublication } from "./incoming-publication.ts";
import { sendControls } from "./mqtt-link.ts";

/** Dependencies of an {@link Inbox}. */
export interface InboxOptions {
  readonly publisherId: string;
  readonly clock: Clock;
  /**
   * Stores a batch in the queues of all matching flows. Resolves with the index of the first QoS 1 message that does
   * not fit, or with the number of messages. QoS 0 messages after that index are handled too.
   * @param after the number of the last QoS 1 message in a batch that is still being stored. Unless that message was
   * taken, no QoS 1 message of this batch is
   */
  readonly store: (batch: Uint8Array, after?: number | null) => Promise<number>;
  /** True if more than one subscription matches the topic. */
  readonly overlapAt: (topic: string) => boolean;
}

/** A connection whose messages an {@link Inbox} receives. */
export interface InboxSource {
  readonly client: MqttClient;
  /** See `MqttLink.session`. */
  readonly session: string;
  /** Messages with this topic are only acknowledged. */
  readonly ignoredTopic: string | null;
}

interface Entry {
  readonly number: number;
  readonly source: InboxSource;
  /** Null for a message that is only acknowledged. */
  readonly publication: Publication | null;
  /** Null at QoS 0. */
  readonly response: { readonly type: "puback" | "pubrec"; readonly packetId: number } | null;
  readonly bytes: number;
  readonly arrived: number;
}

/** The last message of a topic that several subscriptions match. */
interface LastMessage {
  readonly digest: string;
  readonly qos: number;
  /** The Subscription Identifiers of the copies that have arrived. */
  readonly ids: number[];
}

/** Reading pauses above these limits. Normally the in-flight limit of the remote broker is reached first. */
const heldMax = { messages: 10_000, bytes: 32 * 1024 * 1024 } as const;

/** Batches that may wait for their commits at a time, so that no message waits for the fsync of its predecessor. */
const storingMax = 64;

/** While a batch waits for its commit, the next keeps this distance, because a batch costs as much as many messages. */
const busyMilliseconds = 3;

/** Interval of the attempts while a queue is full or the store is failing. */
const retryMilliseconds = 50;

/** The number of topics whose last message is remembered to detect copies. */
const copiesMax = 10_000;

/** The unacknowledged messages of a bridge. It outlives the bridge's connections. */
export class Inbox {
  readonly #options: InboxOptions;
  readonly #batch = new BatchWriter();
  #entries: Entry[] = [];
  #bytes = 0;
  /** The number of the last message, which is its `id` in a flow. */
  #received = firstFlowNumber(unpredictableRandom());
  /** `blocked`: a QoS 1 message did not fit, and is retried alone. */
  #state: "open" | "blocked" | "closed" = "open";
  #isScheduled = false;
  /** When the last batch was submitted, in monotonic milliseconds. */
  #submittedAt = -Infinity;
  /** Ends the distance from that batch. */
  #timer: Timer | null = null;
  /** The messages up to this number are in {@link #storing}, or have left it. */
  #submitted = 0;
  /** The number of the last QoS 1 message in {@link #storing}. */
  #lastOrdered: number | null = null;
  /** The number of the first message that must be stored again. */
  #refused = Infinity;
  /** Resumes the connections whose reading is paused. */
  readonly #paused: (() => void)[] = [];
  #watchers: { readonly number: number; readonly resolve: () => void }[] = [];
  readonly #copies = new LRUCache<string, LastMessage>({ max: copiesMax });
  /** One promise for each batch that is being stored, oldest first. It resolves after the acknowledgements. */
  readonly #storing: Promise<void>[] = [];

  constructor(options: InboxOptions) {
    this.#options = options;
  }

  /** Call before the client connects. */
  attach(source: InboxSource): void {
    let type: "puback" | "pubrec" = "puback";
    source.client.on("packetreceive", (packet) => {
      // A resumed session redelivers these messages. If the session is lost, they exist only here.
      if (packet.cmd === "connack" && packet.sessionPresent) {
        this.#remove((entry) => entry.response !== null && entry.source.session === source.session);
      }
      if (packet.cmd !== "publish") return;
      // A session that another program created may deliver QoS 2. The library would send its PUBREC immediately.
      type = packet.qos === 2 ? "pubrec" : "puback";
      if (packet.qos === 2) packet.qos = 1;
    });
    // An error makes the library continue with the next packet without acknowledging this one.
    const deferred = new Error("the acknowledgement is deferred");
    source.client.handleMessage = (packet, done) => {
      if (this.#state === "closed") return done(deferred);
      const isWanted = packet.topic !== source.ignoredTopic && !this.#isCopy(packet);
      const publication = isWanted ? incomingPublication(packet, this.#options.publisherId) : null;
      const response = packet.qos === 0 ? null : { type, packetId: packet.messageId ?? 0 };
      const bytes = packet.length ?? 0;
      const arrived = this.#options.clock.wallTime();
      this.#entries.push({ number: ++this.#received, source, publication, response, bytes, arrived });
      this.#bytes += bytes;
      if (!this.#isScheduled) void this.#storeSoon();
      if (this.#isFull) this.#paused.push(() => done(deferred));
      else done(deferred);
    };
  }

  /** Call before subscribing: a retained message for a new subscription is not a copy of an earlier message. */
  forgetCopies(): void {
    this.#copies.clear();
  }

  /** Resolves when the messages received so far are stored. */
  stored(): Promise<void> {
    if (this.#entries.length === 0) return Promise.resolve();
    return new Promise((resolve) => void this.#watchers.push({ number: this.#received, resolve }));
  }

  /** Resolves when the batches that are being stored are acknowledged. */
  async flushed(): Promise<void> {
    await this.#storing.at(-1);
  }

  /** Stops storing. The remote broker redelivers the unacknowledged messages. */
  close(): void {
    this.#state = "closed";
  }

  get #isFull(): boolean {
    return this.#entries.length >= heldMax.messages || this.#bytes >= heldMax.bytes;
  }

  /** [MQTT-3.3.4-5] A broker may send one copy per matching subscription, each with its Subscription Identifier. */
  #isCopy({ topic, payload, qos, retain, properties }: IPublishPacket): boolean {
    const given = properties?.subscriptionIdentifier;
    if (given === undefined || !this.#options.overlapAt(topic)) return false;
    const ids = [given].flat();
    const digest = `${retain} ${hash("sha256", payload)}`;
    const last = this.#copies.get(topic);
    if (last?.digest === digest && qos <= last.qos && !ids.some((id) => last.ids.includes(id))) {
      last.ids.push(...ids);
      return true;
    }
    this.#copies.set(topic, { digest, qos, ids });
    return false;
  }

  /** Stores the new messages when the other packets of the same read have arrived. */
  async #storeSoon(): Promise<void> {
    this.#isScheduled = true;
    await nextTurn();
    this.#isScheduled = false;
    this.#storeNew();
  }

  #storeNew(): void {
    if (this.#state !== "open" || this.#storing.length >= storingMax) return;
    const first = this.#entries.findLastIndex(({ number }) => number <= this.#submitted) + 1;
    if (first === this.#entries.length) return;
    const { clock } = this.#options;
    const wait = this.#storing.length === 0 ? 0 : this.#submittedAt + busyMilliseconds - clock.now();
    if (wait <= 0) return this.#submit(this.#entries.slice(first));
    this.#timer ??= clock.after(Math.ceil(wait), () => {
      this.#timer = null;
      this.#storeNew();
    });
  }

  #submit(entries: readonly Entry[]): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#submittedAt = this.#options.clock.now();
    const wanted = entries.filter(({ publication }) => publication !== null);
    for (const { publication, number, arrived } of wanted) this.#batch.add(publication as Publication, number, arrived);
    const after = this.#storing.length === 0 ? null : this.#lastOrdered;
    const taken = wanted.length === 0 ? 0 : this.#options.store(this.#batch.take(), after);
    this.#lastOrdered = wanted.findLast(({ response }) => response !== null)?.number ?? after;
    this.#submitted = entries.at(-1)?.number ?? this.#submitted;
    const previous = this.#storing.at(-1);
    this.#storing.push(Promise.all([taken, previous]).then(([count]) => this.#onStored(entries, wanted[count])));
  }

  /** Called for each batch in its turn. @param refused its first QoS 1 message that must be stored again */
  #onStored(entries: readonly Entry[], refused: Entry | undefined): void {
    void this.#storing.shift();
    // [MQTT-4.6.0-2] Acknowledgements keep the order of the messages.
    this.#refused = Math.min(this.#refused, refused?.number ?? Infinity);
    const done = new Set(entries.filter(({ response, number }) => response === null || number < this.#refused));
    const acknowledged = [...done].filter(({ response }) => response !== null);
    for (const [{ client }, some] of Map.groupBy(acknowledged, ({ source }) => source))
      sendControls(
        client,
        some.flatMap(({ response }) => response ?? []),
      );
    this.#remove((entry) => done.has(entry));
    if (this.#state === "closed") return;
    this.#state = this.#refused === Infinity ? "open" : "blocked";
    this.#storeNew();
    if (this.#state === "blocked" && this.#storing.length === 0)
      this.#options.clock.after(retryMilliseconds, () => this.#retry());
  }

  /** While a QoS 1 message does not fit, the later QoS 1 messages cannot be stored either. */
  #retry(): void {
    if (this.#state === "closed") return;
    const first = this.#entries.find(({ response }) => response !== null);
    this.#refused = Infinity;
    this.#submit(this.#entries.filter((one) => one.response === null || one === first));
    // The other QoS 1 messages follow when this batch is stored.
    this.#submitted = 0;
  }

  #remove(isDone: (entry: Entry) => boolean): void {
    this.#entries = this.#entries.filter((entry) => !isDone(entry));
    this.#bytes = this.#entries.reduce((sum, { bytes }) => sum + bytes, 0);
    const oldest = this.#entries[0]?.number ?? Infinity;
    for (const { number, resolve } of this.#watchers) if (number < oldest) resolve();
    this.#watchers = this.#watchers.filter(({ number }) => number >= oldest);
    if (!this.#isFull) for (const resume of this.#paused.splice(0)) resume();
  }
}

// Holds the messages that a bridge receives until this broker has stored them, and then acknowledges them in order.
// The connection is read meanwhile, because it also carries the acknowledgements for the outgoing flows.
import { hash } from "node:crypto";
import type { IPublishPacket, MqttClient } from "mqtt";
import { type Clock, nextTurn, unpredictableRandom } from "../../../foundation/base/mod.ts";
import { firstFlowNumber, type Publication } from "../../../storage/store/mod.ts";
import { BatchWriter } from "../batch.ts";
import { incomingPublication } from "./incoming-publication.ts";
import { sendControl } from "./mqtt-link.ts";

/** Dependencies of an {@link Inbox}. */
export interface InboxOptions {
  readonly publisherId: string;
  readonly clock: Clock;
  /**
   * Stores a batch in the queues of all matching flows. Resolves with the index of the first QoS 1 message that does
   * not fit, or with the number of messages. QoS 0 messages after that index are handled too.
   */
  readonly store: (batch: Uint8Array) => Promise<number>;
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

/** Reading pauses above these limits. Normally the in-flight limit of the remote broker is reached first. */
const heldMax = { messages: 10_000, bytes: 32 * 1024 * 1024 } as const;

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
  #state: "idle" | "storing" | "closed" = "idle";
  /** Resumes the connections whose reading is paused. */
  readonly #paused: (() => void)[] = [];
  #watchers: { readonly number: number; readonly resolve: () => void }[] = [];
  /** By topic: the last message, and the Subscription Identifiers of the copies that have arrived. */
  readonly #copies = new Map<string, { readonly digest: string; readonly qos: number; readonly ids: number[] }>();
  #storing: Promise<unknown> = Promise.resolve();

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
      if (this.#state === "idle") void this.#run();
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

  /** Resolves when the batch that is being stored, if any, is acknowledged. */
  async flushed(): Promise<void> {
    await this.#storing;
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
    this.#copies.delete(topic);
    if (this.#copies.size >= copiesMax) this.#copies.delete(this.#copies.keys().next().value ?? "");
    this.#copies.set(topic, { digest, qos, ids });
    return false;
  }

  async #run(): Promise<void> {
    this.#state = "storing";
    const isStoring = (): boolean => this.#state === "storing";
    // Collect the other packets of the same read.
    await nextTurn();
    let isBlocked = false;
    while (isStoring() && this.#entries.length > 0) {
      // While a QoS 1 message does not fit, the later ones cannot be stored either.
      const first = this.#entries.find(({ response }) => response !== null);
      const entries: Entry[] = this.#entries.filter((one) => !isBlocked || one.response === null || one === first);
      const storing = this.#store(entries);
      this.#storing = storing;
      isBlocked = !(await storing);
      if (isBlocked) await new Promise<void>((resolve) => void this.#options.clock.after(retryMilliseconds, resolve));
    }
    if (isStoring()) this.#state = "idle";
  }

  /** Returns false if some messages must be stored again. */
  async #store(entries: readonly Entry[]): Promise<boolean> {
    const wanted = entries.filter(({ publication }) => publication !== null);
    for (const { publication, number, arrived } of wanted) this.#batch.add(publication as Publication, number, arrived);
    const refused = wanted[wanted.length === 0 ? 0 : await this.#options.store(this.#batch.take())];
    const done = new Set(entries.filter((one) => one.response === null || one.number < (refused?.number ?? Infinity)));
    // [MQTT-4.6.0-2] Acknowledgements keep the order of the messages.
    const clients = new Set(Array.from(done, ({ source }) => source.client));
    for (const { stream } of clients) stream.cork();
    for (const { source, response } of done) {
      if (response !== null) sendControl(source.client, response.type, response.packetId);
    }
    for (const { stream } of clients) stream.uncork();
    this.#remove((entry) => done.has(entry));
    return refused === undefined;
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

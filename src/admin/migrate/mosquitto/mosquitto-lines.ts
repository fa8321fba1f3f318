import { decodeForwardedProperties } from "../../../foundation/codec/mod.ts";
import type { Qos } from "../../../foundation/protocol/mod.ts";
import { encodeAuthor } from "../../../storage/store/mod.ts";
import {
  type ArchiveLine,
  archiveVersion,
  type MessageLine,
  propertiesToLine,
  type QueueEntryLine,
  type SessionLine,
} from "../../../storage/archive/mod.ts";
import type { MosquittoClient, MosquittoDatabase, MosquittoMessage, MosquittoQueued } from "./mosquitto-database.ts";

/** The relevant Mosquitto message states. */
const State = { resendsPubrel: 6, awaitsPubcomp: 9, queued: 11 } as const;

const expiresNever = 0xffff_ffff;
const packetIdMax = 0xffff;

/** What to import from a Mosquitto database. */
export interface MosquittoImportOptions {
  /** Ids of clients whose sessions will not be resumed, such as bridges. */
  readonly without?: ReadonlySet<string>;
  /** The names of Akasa's listeners, by port; null: the publishers of retained messages are not kept. */
  readonly listeners?: ReadonlyMap<number, string> | null;
  /** True to keep queued QoS 0 messages, for a configuration with `queue_qos0_messages`. */
  readonly queuesQos0?: boolean;
}

/**
 * Converts a Mosquitto database to export lines. In-flight messages keep their packet identifiers. Incoming QoS 2
 * messages that await PUBREL are published at startup, and their retransmissions are recognized as duplicates.
 * @param now milliseconds since 1970
 */
export function* mosquittoLines(
  database: MosquittoDatabase,
  now: number,
  { without = new Set(), listeners = null, queuesQos0 = false }: MosquittoImportOptions = {},
): Generator<ArchiveLine> {
  yield { kind: "akasa-export", version: archiveVersion };
  const messages = new Map<bigint, MessageLine>();
  for (const [number, message] of database.messages) {
    if (!hasExpired(message, now)) messages.set(number, messageLine(message, now));
  }
  const queues = new Map<string, Queue>();
  for (const client of database.clients)
    if (!without.has(client.clientId)) queues.set(client.clientId, new Queue(client));
  for (const queued of database.queued) {
    if ((queued.qos > 0 || queuesQos0) && messages.has(queued.message)) queues.get(queued.clientId)?.add(queued);
  }
  for (const queue of queues.values()) yield queue.session;
  for (const { clientId, filter, options, identifier } of database.subscriptions) {
    if (queues.has(clientId)) yield { kind: "subscription", clientId, filter, options, identifier };
  }
  yield* queuedLines(queues, messages, now);
  for (const number of database.retained) {
    const message = messages.get(number);
    // Mosquitto's own statistics are obsolete.
    if (message !== undefined && !message.topic.startsWith("$SYS/")) {
      const author = authorOf(database.messages.get(number), listeners);
      yield { kind: "retained", message: { ...message, retain: true, ...author } };
    }
  }
  yield { kind: "end" };
}

/** The queued messages that {@link mosquittoLines} omits. */
export interface OmittedMessages {
  /** Messages with QoS 1 or 2, by the client identifier of their bridge. */
  readonly acknowledged: ReadonlyMap<string, number>;
  readonly qos0: number;
  readonly expired: number;
}

/** @param now milliseconds since 1970 */
export function omittedMessages(
  database: MosquittoDatabase,
  now: number,
  { without = new Set(), queuesQos0 = false }: MosquittoImportOptions,
): OmittedMessages {
  const imported = new Set(database.clients.map(({ clientId }) => clientId)).difference(without);
  const omitted = { acknowledged: new Map<string, number>(), qos0: 0, expired: 0 };
  for (const { clientId, qos, state, message: number } of database.queued) {
    const message = database.messages.get(number);
    const isDelivered = state === State.resendsPubrel || state === State.awaitsPubcomp;
    if (message === undefined || isDelivered || message.topic.startsWith("$SYS/")) continue;
    if (hasExpired(message, now)) omitted.expired++;
    else if (qos === 0) omitted.qos0 += Number(!queuesQos0 || !imported.has(clientId));
    else if (!imported.has(clientId)) omitted.acknowledged.set(clientId, (omitted.acknowledged.get(clientId) ?? 0) + 1);
  }
  return omitted;
}

function hasExpired({ expiresAt }: MosquittoMessage, now: number): boolean {
  return expiresAt !== 0 && expiresAt * 1000 <= now;
}

/** A message that mosquitto withholds because of `check_retain_source` must not reappear after the import. */
function authorOf(
  message: MosquittoMessage | undefined,
  listeners: ReadonlyMap<number, string> | null,
): Pick<MessageLine, "author"> {
  if (listeners === null || message === undefined || message.port === 0) return {};
  const [listener, userName] = [listeners.get(message.port) ?? "", message.userName === "" ? null : message.userName];
  return { author: encodeAuthor({ listener, userName, address: "unknown", groups: [] }) };
}

function* queuedLines(
  queues: ReadonlyMap<string, Queue>,
  messages: ReadonlyMap<bigint, MessageLine>,
  now: number,
): Generator<ArchiveLine> {
  const places = new Map<bigint, QueueEntryLine[]>();
  for (const [clientId, { unreleased, released, waiting }] of queues) {
    for (const { packetId, message } of unreleased) {
      yield { kind: "received", clientId, packetId };
      const line = messages.get(message);
      if (line !== undefined) yield { kind: "delayed", due: now, message: line };
    }
    if (released.length > 0)
      yield* released.map((place) => ({ kind: "queued", message: null, places: [place] }) as const);
    for (const [message, place] of waiting) {
      const others = places.get(message);
      if (others === undefined) places.set(message, [place]);
      else others.push(place);
    }
  }
  for (const [number, all] of places) {
    const message = messages.get(number);
    if (message !== undefined) yield { kind: "queued", message, places: all };
  }
}

/** One client's messages, with sequences chosen to preserve their packet identifiers. */
class Queue {
  readonly unreleased: MosquittoQueued[] = [];
  /** QoS 2 messages that the client has, for which only PUBREL and PUBCOMP are pending. */
  readonly released: QueueEntryLine[] = [];
  readonly waiting: (readonly [message: bigint, place: QueueEntryLine])[] = [];
  readonly #client: MosquittoClient;
  #sentTo = 0;
  #last = 0;

  constructor(client: MosquittoClient) {
    this.#client = client;
  }

  /** Call in queue order, which starts with the messages already sent. */
  add(queued: MosquittoQueued): void {
    if (queued.incoming) {
      this.unreleased.push(queued);
      return;
    }
    const sent = queued.qos > 0 && queued.state !== State.queued && queued.packetId !== 0;
    const sequence = sent ? this.#sequenceOf(queued.packetId) : Math.max(this.#last, this.#sent()) + 1;
    this.#last = sequence;
    if (sent) this.#sentTo = sequence;
    const { clientId, retain, identifiers } = queued;
    const place = { clientId, sequence, qos: queued.qos as Qos, retain, identifiers, shared: "" };
    const over = queued.state === State.resendsPubrel || queued.state === State.awaitsPubcomp;
    if (over) this.released.push(place);
    else this.waiting.push([queued.message, place]);
  }

  get session(): SessionLine {
    const { clientId, expiryInterval, expiresAt } = this.#client;
    const offlineSince = expiresAt === 0 || expiryInterval === expiresNever ? 0 : (expiresAt - expiryInterval) * 1000;
    return {
      kind: "session",
      clientId,
      expirySeconds: expiryInterval,
      offlineSince: Math.max(0, offlineSince),
      sentTo: this.#sent(),
      receiveMaximum: packetIdMax,
    };
  }

  /** Sequence of the last message that was sent, whether it was acknowledged or not. */
  #sent(): number {
    const { lastPacketId } = this.#client;
    if (lastPacketId === 0) return this.#sentTo;
    return this.#sentTo === 0 ? lastPacketId : this.#after(lastPacketId, this.#sentTo - 1);
  }

  #sequenceOf(packetId: number): number {
    return this.#after(packetId, this.#last);
  }

  /** Returns the first sequence above `sequence` with this packet identifier. Identifiers wrap after 65,535. */
  #after(packetId: number, sequence: number): number {
    const rounds = Math.max(0, Math.ceil((sequence + 1 - packetId) / packetIdMax));
    return packetId + rounds * packetIdMax;
  }
}

function messageLine(message: MosquittoMessage, now: number): MessageLine {
  const { topic, payload, qos, retain, expiresAt, publisher, properties } = message;
  return {
    topic,
    qos: qos as Qos,
    retain,
    payload: payload.toString("base64"),
    properties: propertiesToLine(decodeForwardedProperties(properties, 0, properties.length)),
    expirySeconds: expiresAt === 0 ? null : Math.ceil(expiresAt - now / 1000),
    arrived: now,
    publisher,
  };
}

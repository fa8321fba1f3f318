import { AkasaError } from "../../../foundation/base/mod.ts";

/**
 * Mosquitto's database file (`mosquitto.db`), versions 1.6 to 2.1: a header, then chunks with a type and a length.
 * Lengths are big-endian. Numbers that Mosquitto writes in host byte order are read as little-endian.
 */
export interface MosquittoDatabase {
  readonly clients: readonly MosquittoClient[];
  readonly subscriptions: readonly MosquittoSubscription[];
  readonly messages: ReadonlyMap<bigint, MosquittoMessage>;
  readonly queued: readonly MosquittoQueued[];
  /** Numbers of the retained messages. */
  readonly retained: readonly bigint[];
}

export interface MosquittoClient {
  readonly clientId: string;
  /** Seconds; 4,294,967,295: never. */
  readonly expiryInterval: number;
  /** Session expiry time in seconds since 1970; 0 if it never expires or the client was connected. */
  readonly expiresAt: number;
  readonly lastPacketId: number;
}

export interface MosquittoSubscription {
  readonly clientId: string;
  readonly filter: string;
  /** The options byte of SUBSCRIBE. */
  readonly options: number;
  readonly identifier: number;
}

export interface MosquittoMessage {
  readonly topic: string;
  readonly payload: Buffer;
  readonly qos: number;
  readonly retain: boolean;
  /** In seconds since 1970; 0: never. */
  readonly expiresAt: number;
  readonly publisher: string;
  /** The publisher's user name; "": none. */
  readonly userName: string;
  /** The port of the publisher's listener; 0 for a bridge or a Unix socket. */
  readonly port: number;
  /** Properties as in PUBLISH, without their length. */
  readonly properties: Buffer;
}

/** A message in a client's queue, or an incoming QoS 2 message. */
export interface MosquittoQueued {
  readonly clientId: string;
  readonly message: bigint;
  readonly packetId: number;
  readonly qos: number;
  readonly retain: boolean;
  /** True for an incoming message that awaits PUBREL. */
  readonly incoming: boolean;
  readonly state: number;
  /** Subscription Identifiers. */
  readonly identifiers: readonly number[];
}

const magic = Buffer.from("\u0000\u00b5\u0000mosquitto db", "latin1");
const headBytes = magic.length + 8;

/** The property id of Subscription Identifier. */
const subscriptionIdentifier = 0x0b;

const Chunk = { settings: 1, message: 2, queued: 3, retained: 4, subscription: 5, client: 6 } as const;

/**
 * Parses a Mosquitto database.
 * @throws AkasaError `file_malformed`: the file is not such a database, has an unsupported version, or is damaged
 */
export function readMosquittoDatabase(path: string, bytes: Buffer): MosquittoDatabase {
  if (bytes.length < headBytes || !bytes.subarray(0, magic.length).equals(magic)) {
    throw new AkasaError("file_malformed", `${path}: not a Mosquitto database`);
  }
  const version = bytes.readUInt32BE(magic.length + 4);
  if (version !== 5 && version !== 6) {
    const hint = "only versions 5 and 6 are supported; run Mosquitto 2.0 on it once to upgrade it";
    throw new AkasaError("file_malformed", `${path}: database version ${version}: ${hint}`);
  }
  const found = { clients: [], subscriptions: [], messages: new Map(), queued: [], retained: [] } as Found;
  let at = headBytes;
  try {
    while (at < bytes.length) {
      const kind = bytes.readUInt32BE(at);
      const end = at + 8 + bytes.readUInt32BE(at + 4);
      if (end > bytes.length) throw new RangeError("truncated chunk");
      readChunk(found, kind, new ChunkReader(bytes.subarray(at + 8, end)), version);
      at = end;
    }
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw new AkasaError("file_malformed", `${path}: damaged at byte ${at}`, { cause: error });
  }
  return found;
}

interface Found {
  readonly clients: MosquittoClient[];
  readonly subscriptions: MosquittoSubscription[];
  readonly messages: Map<bigint, MosquittoMessage>;
  readonly queued: MosquittoQueued[];
  readonly retained: bigint[];
}

function readChunk(found: Found, kind: number, chunk: ChunkReader, version: number): void {
  switch (kind) {
    case Chunk.settings:
      return checkSettings(chunk);
    case Chunk.message: {
      const [number, message] = readMessage(chunk);
      found.messages.set(number, message);
      return;
    }
    case Chunk.queued:
      found.queued.push(readQueued(chunk));
      return;
    case Chunk.retained:
      found.retained.push(chunk.number64());
      return;
    case Chunk.subscription:
      found.subscriptions.push(readSubscription(chunk));
      return;
    case Chunk.client:
      found.clients.push(readClient(chunk, version));
      return;
    default:
    // Mosquitto also skips unknown chunks.
  }
}

function checkSettings(chunk: ChunkReader): void {
  chunk.skip(9);
  if (chunk.byte() !== 8) throw new RangeError("unsupported size of message ids");
}

function readClient(chunk: ChunkReader, version: number): MosquittoClient {
  const expiresAt = Number(chunk.number64());
  const expiryInterval = chunk.length32();
  const lastPacketId = chunk.length16();
  const idBytes = chunk.length16();
  // Version 6 adds the listener port, the user name's length and padding.
  if (version === 6) chunk.skip(8);
  return { clientId: chunk.text(idBytes), expiryInterval, expiresAt, lastPacketId };
}

function readQueued(chunk: ChunkReader): MosquittoQueued {
  const message = chunk.number64();
  const packetId = chunk.length16();
  const idBytes = chunk.length16();
  const qos = chunk.byte();
  const state = chunk.byte();
  const retain = chunk.byte() >> 4 !== 0;
  const incoming = chunk.byte() === 0;
  const clientId = chunk.text(idBytes);
  return { clientId, message, packetId, qos, retain, incoming, state, identifiers: chunk.identifiers() };
}

function readMessage(chunk: ChunkReader): [bigint, MosquittoMessage] {
  const number = chunk.number64();
  const expiresAt = Number(chunk.number64());
  const payloadBytes = chunk.length32();
  chunk.skip(2);
  const publisherBytes = chunk.length16();
  const userNameBytes = chunk.length16();
  const topicBytes = chunk.length16();
  const port = chunk.length16();
  const qos = chunk.byte();
  const retain = chunk.byte() !== 0;
  const publisher = chunk.text(publisherBytes);
  const userName = chunk.text(userNameBytes);
  const topic = chunk.text(topicBytes);
  const payload = chunk.take(payloadBytes);
  return [
    number,
    { topic, payload, qos, retain, expiresAt, publisher, userName, port, properties: chunk.properties() },
  ];
}

function readSubscription(chunk: ChunkReader): MosquittoSubscription {
  const identifier = chunk.length32();
  const idBytes = chunk.length16();
  const filterBytes = chunk.length16();
  const qos = chunk.byte();
  const options = (chunk.byte() & 0x3c) | qos;
  // Struct padding.
  chunk.skip(2);
  return { clientId: chunk.text(idBytes), filter: chunk.text(filterBytes), options, identifier };
}

/** Reads one chunk sequentially. Throws a RangeError if the chunk is too short. */
class ChunkReader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  byte(): number {
    return this.take(1).readUInt8();
  }

  length16(): number {
    return this.take(2).readUInt16BE();
  }

  length32(): number {
    return this.take(4).readUInt32BE();
  }

  number64(): bigint {
    return this.take(8).readBigInt64LE();
  }

  text(length: number): string {
    return this.take(length).toString("utf8");
  }

  skip(length: number): void {
    this.take(length);
  }

  take(length: number): Buffer {
    const end = this.#at + length;
    if (end > this.#bytes.length) throw new RangeError("chunk too short for its fields");
    const taken = this.#bytes.subarray(this.#at, end);
    this.#at = end;
    return taken;
  }

  /** Reads the trailing length-prefixed properties, if there are any. */
  properties(): Buffer {
    if (this.#at === this.#bytes.length) return Buffer.alloc(0);
    return this.take(this.#variable());
  }

  /** Reads trailing properties that may only be Subscription Identifiers. */
  identifiers(): number[] {
    const found = [];
    const rest = new ChunkReader(this.properties());
    while (rest.#at < rest.#bytes.length) {
      if (rest.byte() !== subscriptionIdentifier) throw new RangeError("an unknown property");
      found.push(rest.#variable());
    }
    return found;
  }

  /** A Variable Byte Integer (MQTT 5.0 section 1.5.5). */
  #variable(): number {
    let value = 0;
    for (let shift = 0; shift < 28; shift += 7) {
      const byte = this.byte();
      value |= (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw new RangeError("a length of more than four bytes");
  }
}

// A minimal MQTT 5 client for benchmarks that open millions of connections. A library would cost more than the broker.
import { connect, type Socket } from "node:net";
import * as packets from "../../test/kit/packet-writer.ts";

const PacketType = { connack: 2, publish: 3, puback: 4, suback: 9, disconnect: 14 } as const;
/** A property block with a Session Expiry Interval of one day. */
const persistent = packets.raw("05 11 00015180");
const noProperties = packets.raw("00");
const disconnect = packets.disconnect();
const readBuffer = Buffer.allocUnsafe(65_536);

/** A CONNECT that starts or resumes a device's persistent session. */
export function connectDevice(device: number): Buffer {
  return packets.connect({ version: 5, clientId: `device-${device}`, cleanStart: false, properties: persistent });
}

/** A SUBSCRIBE at QoS 1. */
export function subscribeTo(...filters: readonly string[]): Buffer {
  const entries = filters.map((filter) => ({ filter, qos: 1 }));
  return packets.subscribe({ version: 5, packetId: 65_535, filters: entries, properties: noProperties });
}

/** A message to publish at QoS 1. */
export interface FleetMessage {
  readonly topic: string;
  readonly payload: Buffer;
  readonly retain?: boolean;
}

/** A PUBLISH at QoS 1. */
export function publishPacket({ topic, payload, retain = false }: FleetMessage, packetId = 1): Buffer {
  return packets.publish({ version: 5, topic, payload, retain, qos: 1, packetId, properties: noProperties });
}

/** Runs `count` tasks in order, `width` at a time. */
export async function inParallel(count: number, width: number, run: (index: number) => Promise<void>): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count) await run(next++);
  };
  await Promise.all(Array.from({ length: width }, work));
}

interface ClientOptions {
  readonly localAddress?: string;
  /** Receives each QoS 1 message before its acknowledgement. The bytes are valid during the call. May throw. */
  readonly onMessage?: (payload: Buffer) => "new" | "duplicate";
}

/** One connection. After a refusal or an unexpected disconnect, every method rejects. */
export class FleetClient {
  readonly #socket: Socket;
  readonly #onMessage: ClientOptions["onMessage"];
  #partial: Buffer | null = null;
  #awaitedPackets = 0;
  #waiter: PromiseWithResolvers<void> | null = null;
  #failure: unknown = null;
  #isClosing = false;

  constructor(port: number, { localAddress, onMessage }: ClientOptions = {}) {
    this.#onMessage = onMessage;
    const callback = (length: number): boolean => {
      try {
        this.#read(readBuffer.subarray(0, length));
      } catch (error) {
        this.#fail(error);
      }
      return true;
    };
    const onread = { buffer: readBuffer, callback };
    this.#socket = connect({ host: "127.0.0.1", port, localAddress, noDelay: true, allowHalfOpen: true, onread });
    this.#socket.on("error", (error) => this.#fail(error));
    this.#socket.on("end", () => {
      // A reset leaves no socket in TIME_WAIT, so the ports last.
      this.#socket.resetAndDestroy();
      if (this.#isClosing) this.#waiter?.resolve();
      else this.#fail(new Error("the broker closed a connection"));
    });
  }

  /** Connects a client with a clean session. */
  static async open(port: number, options: ClientOptions = {}): Promise<FleetClient> {
    const client = new FleetClient(port, options);
    await client.send([packets.connect({ version: 5 })]);
    return client;
  }

  /** Sends packets in one write. Resolves when each has its response, and `messages` new messages have arrived. */
  send(requests: readonly Buffer[], messages = 0): Promise<void> {
    if (this.#failure !== null) return Promise.reject(this.#failure);
    this.#awaitedPackets = requests.length + messages;
    this.#waiter = Promise.withResolvers();
    this.#socket.write(Buffer.concat(requests));
    return this.#waiter.promise;
  }

  /** Publishes `count` messages, and waits for the acknowledgements after each batch. */
  async publish(count: number, batch: number, messageAt: (index: number) => FleetMessage): Promise<void> {
    for (let first = 0; first < count; first += batch) {
      const length = Math.min(batch, count - first);
      await this.send(Array.from({ length }, (_, index) => publishPacket(messageAt(first + index), index + 1)));
    }
  }

  /** Disconnects, and resolves when the broker has closed the connection. */
  close(): Promise<void> {
    this.#isClosing = true;
    return this.send([disconnect]);
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }

  #fail(error: unknown): void {
    this.#failure ??= error;
    this.#waiter?.reject(error);
    this.#socket.destroy();
  }

  #read(chunk: Buffer): void {
    const bytes = this.#partial === null ? chunk : Buffer.concat([this.#partial, chunk]);
    const replies: number[] = [];
    let at = 0;
    while (at < bytes.length) {
      let [start, length] = [at + 1, 0];
      for (let shift = 0, digit = 128; digit >= 128; shift += 7) {
        digit = bytes[start++] ?? 0;
        length |= (digit & 127) << shift;
      }
      if (start + length > bytes.length) break;
      this.#handle(bytes.readUInt8(at) >> 4, bytes.subarray(start, start + length), replies);
      at = start + length;
    }
    this.#partial = at === bytes.length ? null : Buffer.from(bytes.subarray(at));
    if (this.#isClosing) return;
    if (replies.length > 0) this.#socket.write(Buffer.from(replies));
    if (this.#awaitedPackets <= 0) this.#waiter?.resolve();
  }

  #handle(type: number, body: Buffer, replies: number[]): void {
    this.#awaitedPackets--;
    if (type === PacketType.publish) {
      const id = 2 + body.readUInt16BE(0);
      const payload = body.subarray(id + 3 + body.readUInt8(id + 2));
      if (this.#onMessage?.(payload) === "duplicate") this.#awaitedPackets++;
      replies.push(PacketType.puback << 4, 2, body.readUInt8(id), body.readUInt8(id + 1));
    } else if (type === PacketType.connack) checkReason("CONNACK", body[1]);
    else if (type === PacketType.puback) checkReason("PUBACK", body[2]);
    else if (type === PacketType.suback) checkReason("SUBACK", body.at(-1));
    else if (type === PacketType.disconnect) checkReason("DISCONNECT", body[0]);
  }
}

function checkReason(packet: string, code = 0): void {
  if (code >= 0x80) throw new Error(`the broker sent a ${packet} with the reason code 0x${code.toString(16)}`);
}

// Stream readers and queue workers that control their own acknowledgements, which MQTT.js does not allow.
import { isFailure, noProperties, type Packet, type PublishPacket } from "../../../../src/foundation/protocol/mod.ts";
import { type PacketHandler, WireClient } from "../../../sim/crash/wire-client.ts";
import type { Endpoint } from "./clients.ts";
import type { QueueJudge, StoredNumber, StreamJudge, WorkerConnection } from "./stream-judge.ts";

/** How a {@link Consumer} connects and subscribes. */
interface ConsumerOptions {
  readonly filter: string;
  readonly qos: 0 | 1;
  readonly isPersistent: boolean;
  readonly receiveMaximum: number;
  /** Called after each packet, and when the connection has ended. */
  readonly onChange: () => void;
}

/** A client with one subscription. It ends its connection if the broker refuses the client or the subscription. */
export abstract class Consumer implements PacketHandler {
  readonly name: string;
  /** True while the current connection has the subscription. */
  isSubscribed = false;
  /** Number of connection attempts. */
  protected attempts = 0;
  readonly #options: ConsumerOptions;
  #wire: WireClient | null = null;
  #isAccepted = false;
  #hasStoredSubscription = false;

  constructor(name: string, options: ConsumerOptions) {
    this.name = name;
    this.#options = options;
  }

  get connected(): boolean {
    return this.#wire !== null;
  }

  /** Connects, unless the client has a connection. */
  connect({ host, port }: Endpoint): void {
    if (this.#wire !== null) return;
    const { isPersistent, receiveMaximum } = this.#options;
    this.attempts++;
    this.#wire = new WireClient(port, this, host);
    this.#wire.send({
      type: "connect",
      version: 5,
      bridge: false,
      cleanStart: !isPersistent,
      keepAlive: 0,
      clientId: isPersistent ? this.name : `${this.name}-${this.attempts}`,
      will: null,
      userName: null,
      password: null,
      properties: { sessionExpiryInterval: isPersistent ? 3600 : 0, receiveMaximum },
    });
  }

  /** Detects a connection whose end was lost in a partition. */
  ping(): void {
    if (this.#isAccepted) this.#wire?.send({ type: "pingreq" });
  }

  /** The broker closes the connection after it has handled all earlier packets. */
  disconnect(): void {
    this.#wire?.send({ type: "disconnect", reasonCode: 0, properties: noProperties });
  }

  cut(): void {
    this.#wire?.cut();
  }

  onPacket(packet: Packet): void {
    if (packet.type === "publish") this.receive(storedNumberOf(packet), packet.packetId);
    else if (packet.type === "connack" && !isFailure(packet.reasonCode)) this.#accepted();
    else if (packet.type === "suback" && !packet.reasonCodes.some(isFailure)) this.#subscribed();
    else if (packet.type !== "pingresp") this.cut();
    this.#options.onChange();
  }

  onLost(): void {
    this.#wire = null;
    this.#isAccepted = false;
    this.isSubscribed = false;
    this.lost();
    this.#options.onChange();
  }

  protected acknowledge(packetId: number): void {
    this.#wire?.send({ type: "puback", packetId, reasonCode: 0, properties: noProperties });
  }

  protected send(packet: Packet): void {
    this.#wire?.send(packet);
  }

  protected abstract receive(message: StoredNumber, packetId: number): void;
  protected abstract lost(): void;

  #accepted(): void {
    const { filter, qos } = this.#options;
    this.#isAccepted = true;
    if (this.#hasStoredSubscription) return this.#subscribed();
    const entries = [{ filter, qos, noLocal: false, retainAsPublished: false, retainHandling: 0 } as const];
    return this.#wire?.send({ type: "subscribe", packetId: 1, entries, properties: noProperties });
  }

  #subscribed(): void {
    this.isSubscribed = true;
    this.#hasStoredSubscription = this.#options.isPersistent;
  }
}

/** Options of a {@link StreamReader}. */
export interface ReaderOptions extends Pick<ConsumerOptions, "isPersistent" | "onChange"> {
  readonly stream: string;
  /** Default: 0. */
  readonly from?: number;
}

/** Reads a stream. A persistent reader subscribes once and resumes; other readers start over when they connect. */
export class StreamReader extends Consumer {
  /** The reader has received all messages from its start up to this offset. */
  next: number;
  /** The first offset of the latest connection that has received a message. */
  resumedAt: number;
  /** The next offset of the current connection; null before its first message. */
  expected: number | null = null;
  /** Messages from this offset on are not acknowledged. */
  acknowledgesTo: number = Infinity;
  readonly #judge: StreamJudge;
  readonly #isPersistent: boolean;

  constructor(name: string, judge: StreamJudge, { stream, from = 0, isPersistent, onChange }: ReaderOptions) {
    const filter = `$stream/${stream}@offset:${from}`;
    super(name, { filter, qos: isPersistent ? 1 : 0, isPersistent, receiveMaximum: 200, onChange });
    this.next = from;
    this.resumedAt = from;
    this.#judge = judge;
    this.#isPersistent = isPersistent;
  }

  protected override receive(message: StoredNumber, packetId: number): void {
    const first = this.#isPersistent ? { min: 0, max: this.next } : { min: this.resumedAt, max: this.resumedAt };
    const { expected } = this;
    this.#judge.take(this.name, message, expected === null ? first : { min: expected, max: expected });
    if (expected === null) this.resumedAt = message.offset;
    this.expected = message.offset + 1;
    this.next = Math.max(this.next, message.offset + 1);
    if (this.#isPersistent && message.offset < this.acknowledgesTo) this.acknowledge(packetId);
  }

  protected override lost(): void {
    this.expected = null;
  }
}

/** Works on a queue. It holds its newest job until the next one arrives, so that each failure interrupts a job. */
export class QueueWorker extends Consumer {
  /** Number of deliveries. */
  received = 0;
  readonly #judge: QueueJudge;
  #connection: WorkerConnection | null = null;
  #held: { readonly job: StoredNumber; readonly packetId: number } | null = null;
  #holds = true;

  constructor(name: string, judge: QueueJudge, { queue, onChange }: { queue: string; onChange: () => void }) {
    super(name, { filter: `$queue/${queue}`, qos: 1, isPersistent: false, receiveMaximum: 50, onChange });
    this.#judge = judge;
  }

  /** Completes the held job, and each further job immediately. */
  finish(): void {
    this.#holds = false;
    this.#complete();
  }

  /** Undoes {@link finish}. */
  hold(): void {
    this.#holds = true;
  }

  protected override receive(job: StoredNumber, packetId: number): void {
    this.received++;
    this.#connection ??= { name: `${this.name}-${this.attempts}`, isOpen: true };
    this.#judge.delivered(job, this.#connection);
    this.#complete();
    this.#held = { job, packetId };
    if (!this.#holds) this.#complete();
  }

  protected override lost(): void {
    if (this.#connection !== null) this.#connection.isOpen = false;
    this.#connection = null;
    this.#held = null;
  }

  #complete(): void {
    if (this.#held === null) return;
    this.#judge.completed(this.#held.job);
    this.acknowledge(this.#held.packetId);
    this.#held = null;
  }
}

function storedNumberOf({ topic, payload, properties }: PublishPacket): StoredNumber {
  const offset = properties.userProperties?.find(([name]) => name === "akasa-offset")?.[1];
  return { offset: Number(offset), topic, number: Number(Buffer.from(payload).toString()) };
}

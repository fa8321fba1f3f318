// An MQTT.js client with default settings, and the habits of real applications.
import { type IClientOptions, type IClientPublishOptions, type IPublishPacket, MqttClient } from "mqtt";
import { poll, sleep } from "../soak/wait.ts";
import { DeviceSocket } from "./device-socket.ts";

export type Qos = 0 | 1 | 2;

/** A published message. */
export interface Message {
  readonly id: string;
  /** Messages of one series have the same publisher, topic and QoS, so MQTT requires their order. */
  readonly series: string;
  readonly sentAt: number;
  outcome: "pending" | "accepted" | "refused";
  /** A subscription in this period may get the message either live or retained. */
  readonly retaining?: { readonly from: number; to: number };
}

/** Returns a payload in InfluxDB's line protocol, which Telegraf reads by default. */
export function payloadOf(id: string, bytes = 0): string {
  return `reading id="${id}",padding="${"".padEnd(bytes, id)}"`;
}

/** Describes all fields of a packet, except those that depend on timing or that each broker chooses freely. */
function describePacket({ topic, qos, retain, dup, payload, properties = {} }: IPublishPacket): string {
  const text = payload.toString();
  const id = /id="([^"]+)"/.exec(text)?.[1] ?? "";
  const bytes = text.length - payloadOf(id).length;
  const { topicAlias: _, messageExpiryInterval, ...others } = properties;
  const fields = { topic, qos, retain, dup, expires: messageExpiryInterval !== undefined, ...others };
  const sorted = Object.entries(fields)
    .map(([name, value]) => `${name}=${JSON.stringify(value)}`)
    .toSorted();
  return `${sorted.join(" ")} payload=${text === payloadOf(id, bytes) ? bytes : "damaged"}`;
}

interface Arrival {
  readonly at: number;
  readonly position: number;
  /** Null for a program, which prints only payloads. */
  readonly packet: string | null;
  copies: number;
}

/** The messages that a client or program has received. */
export class Reader {
  readonly name: string;
  /** The first arrival of each message. */
  readonly arrivals: Map<string, Arrival> = new Map();
  /** The period of the last SUBSCRIBE. */
  readonly subscribing = { from: 0, to: 0 };
  /** The parts of messages that have crossed a slow link. */
  parts = 0;

  constructor(name: string) {
    this.name = name;
  }

  /** Records all payloads in the text. */
  record(text: string, packet: string | null = null): void {
    for (const [, id = ""] of text.matchAll(/id="([^"]+)"/g)) {
      const earlier = this.arrivals.get(id);
      if (earlier === undefined)
        this.arrivals.set(id, { at: performance.now(), position: this.arrivals.size, packet, copies: 1 });
      else earlier.copies++;
    }
  }
}

/** Default: QoS 0, and no padding. */
export interface PublishOptions extends IClientPublishOptions {
  readonly bytes?: number;
}

/** A client with a will. Its identifier and topics have the prefix of its scenario. */
export class Device extends Reader {
  /** Connections that ended against the client's wish. */
  closes = 0;
  /** Connections that the client lost by its own fault. */
  drops = 0;
  /** The time that the application takes for each message. */
  handlingSeconds = 0;
  /** The speed of the link towards the client, from its next connection on. */
  bytesPerSecond: number = Infinity;
  readonly #prefix: string;
  readonly #options: IClientOptions;
  #client: MqttClient;
  #state: "offline" | "online" | "leaving" = "offline";
  #pause: Promise<void> | null = null;
  #published = 0;
  #connections = 0;
  #busyUntil = 0;

  constructor(prefix: string, name: string, options: IClientOptions) {
    super(name);
    this.#prefix = prefix;
    const will = { topic: `${prefix}/wills/${name}`, payload: payloadOf(name) };
    this.#options = { clientId: `${prefix}-${name}`, will, ...options };
    this.#client = this.#open();
  }

  online(): Promise<void> {
    return poll(`${this.name} to connect`, () => this.#state === "online" && this.#client.connected);
  }

  async subscribe(filter: string, qos: Qos, group?: string): Promise<void> {
    const share = group === undefined ? "" : `$share/${group}/`;
    this.subscribing.from = performance.now();
    await this.#client.subscribeAsync(`${share}${this.#prefix}/${filter}`, { qos });
    this.subscribing.to = performance.now();
  }

  /** Publishes a burst, without waiting for acknowledgements. */
  publish(topic: string, count: number, { bytes, ...options }: PublishOptions = {}): Message[] {
    const series = `${this.name}:${topic}:${options.qos ?? 0}`;
    return Array.from({ length: count }, () => {
      const id = `${series}:${this.#published++}`;
      const retaining = { from: performance.now(), to: Infinity };
      const message: Message = {
        id,
        series,
        sentAt: retaining.from,
        outcome: "pending",
        ...(options.retain === true && { retaining }),
      };
      this.#client.publish(`${this.#prefix}/${topic}`, payloadOf(id, bytes), options, (error) => {
        message.outcome = error instanceof Error ? "refused" : "accepted";
        // At QoS 0, the callback does not wait for the broker.
        retaining.to = performance.now() + ((options.qos ?? 0) === 0 ? 1000 : 0);
      });
      return message;
    });
  }

  /** Publishes at QoS 1 by default, and waits for the broker's responses. */
  async publishAcked(topic: string, count: number, options: PublishOptions = {}): Promise<Message[]> {
    const messages = this.publish(topic, count, { qos: 1, ...options });
    await poll(`the acknowledgements for ${this.name}`, () => messages.every(({ outcome }) => outcome !== "pending"));
    return messages;
  }

  /** Publishes five bursts a second. */
  async stream(
    topic: string,
    { perSecond, seconds }: Record<"perSecond" | "seconds", number>,
    options: PublishOptions = {},
  ): Promise<Message[]> {
    const messages: Message[] = [];
    const began = performance.now();
    for (let burst = 1; burst <= seconds * 5; burst++) {
      messages.push(...this.publish(topic, perSecond / 5, options));
      const ahead = burst / 5 - (performance.now() - began) / 1000;
      if (ahead > 0) await sleep(ahead);
    }
    return messages;
  }

  /** Stops reading from the socket until the promise settles. */
  pauseUntil(end: Promise<unknown>): void {
    const resume = (): void => void (this.#pause = null);
    this.#pause = end.then(resume, resume);
  }

  /** Keeps reading, but sends nothing, until the returned function is called. */
  holdAcknowledgements(): () => void {
    const { stream } = this.#client;
    stream.cork();
    return () => stream.uncork();
  }

  /** Sends the acknowledgements only at an interval, for the rest of this connection. */
  async acknowledgeEvery(seconds: number): Promise<void> {
    const { stream } = this.#client;
    while (!stream.destroyed) {
      const release = this.holdAcknowledgements();
      await sleep(seconds);
      release();
    }
  }

  /** Loses the connection. MQTT.js reconnects after a second, and resends. */
  drop(): void {
    this.drops++;
    this.#state = "leaving";
    this.#client.stream.destroy();
  }

  /** Loses the connection permanently, and returns the will. */
  die(): Message {
    this.drop();
    this.#client.end(true);
    return { id: this.name, series: this.name, sentAt: performance.now(), outcome: "accepted" };
  }

  async disconnect(): Promise<void> {
    this.#state = "leaving";
    await this.#client.endAsync();
  }

  /** Connects again after {@link disconnect}. */
  async reconnect(): Promise<void> {
    this.#client = this.#open();
    await this.online();
  }

  /** Keeps the average pace with few timers, and makes up for timers that a busy machine delays. */
  #work(): Promise<void> | null {
    const now = performance.now() / 1000;
    if (now > this.#busyUntil + 2) this.#busyUntil = now;
    this.#busyUntil += this.handlingSeconds;
    return this.#busyUntil > now + 0.1 ? sleep(this.#busyUntil - now) : null;
  }

  #open(): MqttClient {
    const { port = 0 } = this.#options;
    const client = new MqttClient(
      () => new DeviceSocket(this.bytesPerSecond, () => this.parts++).connect(port, "127.0.0.1"),
      { ...this.#options },
    );
    // The event `connect` would wait until the broker has acknowledged all resent messages.
    client.on("packetreceive", ({ cmd }) => {
      if (cmd !== "connack") return;
      this.#state = "online";
      this.#connections++;
      // MQTT.js adds a listener for each message that waits for the socket.
      client.stream.setMaxListeners(0);
    });
    client.on("close", () => {
      if (this.#state === "online") this.closes++;
      this.#state = "offline";
    });
    client.on("error", () => {
      // The close or the missing messages are counted.
    });
    client.handleMessage = (packet, proceed) => {
      // After a reconnect, DUP depends on what the lost connection had sent.
      const dup = packet.dup && this.#connections === 1;
      this.record(packet.payload.slice(0, 200).toString(), describePacket({ ...packet, dup }));
      const busy = this.#pause ?? this.#work();
      if (busy === null) proceed();
      else void busy.then(() => proceed());
    };
    return client;
  }
}

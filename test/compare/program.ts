// An application that reacts to the messages that it receives.
import { connect, type IClientOptions, type IClientPublishOptions, type IPublishPacket, type MqttClient } from "mqtt";
import { poll, sleep } from "../soak/wait.ts";
import type { Qos } from "./device.ts";

/** A message, whose topic is without the program's prefix. */
export interface Received {
  readonly topic: string;
  readonly text: string;
  readonly retain: boolean;
  readonly properties: NonNullable<IPublishPacket["properties"]>;
}

/** Options of a {@link Program}. */
export interface ProgramOptions extends IClientOptions {
  /** The time that the program takes for each message. */
  readonly handlingSeconds?: number;
  /** A message is acknowledged when this has returned or resolved. */
  readonly onMessage?: (message: Received, program: Program) => unknown;
  /** Called after each CONNACK. */
  readonly onConnect?: (program: Program) => void;
  /** The topic and payload of a retained will at QoS 1. */
  readonly lastWill?: readonly [topic: string, text: string];
}

/** An MQTT.js client whose identifier and topics have a prefix. It publishes and subscribes at QoS 1 by default. */
export class Program {
  /** Handled messages, in their order. */
  readonly received: Received[] = [];
  readonly #prefix: string;
  readonly #client: MqttClient;

  constructor(prefix: string, name: string, options: ProgramOptions) {
    const { handlingSeconds = 0, onMessage, onConnect, lastWill, ...others } = options;
    const will = lastWill && { topic: `${prefix}/${lastWill[0]}`, payload: lastWill[1], qos: 1 as const, retain: true };
    this.#prefix = prefix;
    const clientId = `${prefix}-${name}`;
    this.#client = connect({
      host: "127.0.0.1",
      clientId,
      reconnectOnConnackError: true,
      ...(will && { will }),
      ...others,
    });
    this.#client.on("connect", () => onConnect?.(this));
    this.#client.on("error", () => {
      // MQTT.js reconnects, and the scenario counts what is missing.
    });
    const handle = async ({ topic, payload, retain, properties = {} }: IPublishPacket): Promise<void> => {
      const message = { topic: topic.slice(prefix.length + 1), text: payload.toString(), retain, properties };
      if (handlingSeconds > 0) await sleep(handlingSeconds);
      await onMessage?.(message, this);
      this.received.push(message);
    };
    this.#client.handleMessage = (packet, proceed) => void handle(packet).then(() => proceed(), proceed);
  }

  async online(): Promise<this> {
    await poll(`${this.#client.options.clientId} to connect`, () => this.#client.connected);
    return this;
  }

  async subscribe(filter: string, qos: Qos = 1, group?: string): Promise<void> {
    await this.#client.subscribeAsync(`${group === undefined ? "" : `$share/${group}/`}${this.#prefix}/${filter}`, {
      qos,
    });
  }

  async unsubscribe(filter: string): Promise<void> {
    await this.#client.unsubscribeAsync(`${this.#prefix}/${filter}`);
  }

  /**
   * Resolves with the acknowledgement, or when the connection has ended. `onMessage` must not wait for it, because
   * MQTT.js reads no packet meanwhile.
   */
  publish(topic: string, text: string, options: IClientPublishOptions = {}): Promise<void> {
    return new Promise((resolve) => {
      this.#client.publish(`${this.#prefix}/${topic}`, text, { qos: 1, ...options }, () => resolve());
    });
  }

  retain(topic: string, text: string, qos: Qos = 1): Promise<void> {
    return this.publish(topic, text, { qos, retain: true });
  }

  /** Sends DISCONNECT once the program's messages are acknowledged. */
  async leave(): Promise<void> {
    await this.#client.endAsync();
  }

  /** Stops responding, like a device whose network has failed. The broker gets neither a FIN nor a reset. */
  fallSilent(): void {
    this.#client.stream.unpipe();
    this.#client.stream.allowHalfOpen = true;
  }

  /** Loses the connection permanently. */
  die(): void {
    this.#client.stream.destroy();
    this.#client.end(true);
  }
}

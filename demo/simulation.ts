import { createConnection, createServer } from "node:net";
import { type IClientOptions, type IClientPublishOptions, MqttClient } from "mqtt";
import { SeededRandom } from "../src/foundation/base/mod.ts";
import type { UserName } from "./scene.ts";

/** Options of MQTT.js, and the loopback address from which the client connects. */
export interface DeviceOptions extends IClientOptions {
  readonly from?: string;
}

/** Dependencies of a {@link Simulation}. */
export interface SimulationDependencies {
  readonly port: number;
  readonly passwords: Readonly<Record<UserName, string>>;
  readonly seed: number;
}

interface Task {
  readonly ticks: number;
  readonly offset: number;
  readonly run: () => void;
}

/** One timer drives all devices, which keeps the number of wake-ups low. */
const tickMilliseconds = 100;

/** Owns the clients and timers of the simulated devices. */
export class Simulation implements Disposable {
  readonly #dependencies: SimulationDependencies;
  readonly #random: SeededRandom;
  readonly #clients = new Set<MqttClient>();
  readonly #tasks: Task[] = [];
  readonly #timer = setInterval(() => this.#tick(), tickMilliseconds);
  #ticks = 0;
  #isStopped = false;

  constructor(dependencies: SimulationDependencies) {
    this.#dependencies = dependencies;
    this.#random = new SeededRandom(dependencies.seed);
  }

  /**
   * Connects a client, which reconnects like a real device unless `reconnectPeriod` is 0.
   * @throws Error if the first attempt fails
   */
  async connect(clientId: string, userName: UserName, options: DeviceOptions = {}): Promise<MqttClient> {
    const { from = "127.0.0.1", ...mqttOptions } = options;
    const { port, passwords } = this.#dependencies;
    // Linux has all of 127.0.0.0/8, but macOS has only 127.0.0.1.
    const localAddress = from === "127.0.0.1" || (await canListen(from, 0)) ? from : "127.0.0.1";
    if (this.#isStopped) throw new Error("the simulation has stopped");
    const client = new MqttClient(() => createConnection({ host: "127.0.0.1", port, localAddress, noDelay: true }), {
      clientId,
      username: userName,
      password: passwords[userName],
      protocolVersion: 5,
      reconnectPeriod: 5000,
      reconnectOnConnackError: true,
      queueQoSZero: false,
      // The cache of MQTT.js allocates 65,536 buffers.
      writeCache: false,
      ...mqttOptions,
    });
    this.#clients.add(client);
    // The listeners stay: later errors, such as a ban from the dashboard, are part of the demo and must not end it.
    await new Promise((resolve, reject) => {
      client.once("connect", resolve).on("error", reject);
      client.once("close", () => reject(new Error(`the connection of ${clientId} was closed`)));
    });
    return client;
  }

  /** Runs a task periodically. Tasks with the same period are spread over that period. */
  every(seconds: number, run: () => void): void {
    const ticks = Math.max(1, Math.round((seconds * 1000) / tickMilliseconds));
    this.#tasks.push({ ticks, offset: this.#tasks.length * 37, run });
  }

  /** Makes a client process and acknowledge only one message in each period. */
  slowDown(client: MqttClient, seconds: number): void {
    // MQTT.js acknowledges a message, and reads the next packet, when this callback is called.
    let acknowledge: (() => void) | undefined;
    client.handleMessage = (_packet, done) => void (acknowledge = done);
    this.every(seconds, () => {
      const waiting = acknowledge;
      acknowledge = undefined;
      waiting?.();
    });
  }

  /**
   * Publishes a message now, and then periodically while the client is connected. Resolves when the broker has
   * acknowledged the first message.
   */
  async report(client: MqttClient, { topic, seconds, payload, ...options }: Report): Promise<void> {
    await client.publishAsync(topic, payload(), { ...options, qos: 1 });
    this.every(seconds, () => {
      // The callback receives the error if a user has changed the access rules.
      if (client.connected) client.publish(topic, payload(), options, () => {});
    });
  }

  /** Returns a sensor whose value oscillates around `mean`, with some noise, and has one decimal. */
  sensor(mean: number, amplitude: number, periodSeconds = 120): () => number {
    const random = new SeededRandom(this.#random.below(2 ** 31));
    const phase = random.below(628) / 100;
    return () => {
      const wave = Math.sin(phase + (2 * Math.PI * this.#ticks * tickMilliseconds) / 1000 / periodSeconds);
      const noise = random.below(1000) / 1000 - 0.5;
      return Math.round((mean + amplitude * (wave + noise / 4)) * 10) / 10;
    };
  }

  [Symbol.dispose](): void {
    this.#isStopped = true;
    clearInterval(this.#timer);
    for (const client of this.#clients) client.end(true);
  }

  #tick(): void {
    this.#ticks++;
    for (const { ticks, offset, run } of this.#tasks) if ((this.#ticks + offset) % ticks === 0) run();
  }
}

/** A message that a device publishes periodically. */
export interface Report extends Pick<IClientPublishOptions, "qos" | "retain" | "properties"> {
  readonly topic: string;
  readonly seconds: number;
  readonly payload: () => string | Buffer;
}

/** True if a server could listen on this address now. */
export function canListen(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer().once("error", () => resolve(false));
    server.listen({ host, port }, () => server.close(() => resolve(true)));
  });
}

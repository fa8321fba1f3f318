// A broker with one bridge, and a proxy through which tests observe and break the bridge's connections.
import { once } from "node:events";
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import net from "node:net";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { FlowReport } from "../../../src/processing/flow/mod.ts";
import { type ConfigOverrides, type Mosquitto, startMosquitto, temporaryFolder } from "../../kit/mod.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { type RunningBroker, startRunningBroker } from "../kit/running-broker.ts";

/** Polls until the condition holds. */
export async function until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = performance.now() + 40_000;
  while (!(await condition())) {
    if (performance.now() > deadline) throw new Error(`timed out waiting until ${what}`);
    await pause(10);
  }
}

/** A mosquitto that stops at the end of its scope. */
export async function mosquitto(settings: readonly string[] = []): Promise<Mosquitto & AsyncDisposable> {
  const broker = await startMosquitto(settings);
  return { ...broker, [Symbol.asyncDispose]: () => broker.stop() };
}

/** The settings of a bridge to a broker. */
export function to({ port }: { readonly port: number }, version: number, more: object = {}): object {
  return { url: `mqtt://127.0.0.1:${port}`, remote_client_id: "plant1", version, ...more };
}

/** A flow that publishes the remote messages under `prefix`. */
export function source(prefix: string, topics: readonly string[], more: object = {}): object {
  return { source: { connection: "hq", topics }, to: { topic: `'${prefix}' + topic` }, ...more };
}

/** A flow to the remote broker. */
export function sink(filter: string, qos = 1): object {
  return { from: [filter], to: { connection: "hq", qos } };
}

/** The settings of a broker whose data survives a restart. */
export function durable(): ConfigOverrides {
  return { durability: "local", data_dir: temporaryFolder("data") };
}

/** The numbers from 0 as text. */
export function numbers(count: number): string[] {
  return Array.from({ length: count }, (_, index) => String(index));
}

/** A flows folder with the connection `hq`, and the broker that runs it. */
export class BridgeSite implements AsyncDisposable {
  readonly folder: string = temporaryFolder("bridge");
  readonly #config: ConfigOverrides;
  #running: RunningBroker | null = null;

  constructor(connection: object, flows: Readonly<Record<string, object>>, config: ConfigOverrides = {}) {
    // Bridges always run on the first shard, so only the tests that ask for more shards pay for their start.
    this.#config = { flows_dir: this.folder, shards: 1, ...config };
    mkdirSync(join(this.folder, "connections"));
    this.write("connections/hq", { mqtt: connection });
    for (const [name, flow] of Object.entries(flows)) this.write(name, flow);
  }

  /** Starts the broker, and waits until the flows with a source have subscribed. */
  static async started(...given: ConstructorParameters<typeof BridgeSite>): Promise<BridgeSite> {
    const site = new BridgeSite(...given);
    await site.start();
    for (const [name, flow] of Object.entries(given[1])) if ("source" in flow) await site.subscribed(name);
    return site;
  }

  get running(): RunningBroker {
    if (this.#running === null) throw new Error("the broker is stopped");
    return this.#running;
  }

  /** Replaces a file atomically. Null removes it. */
  write(name: string, content: object | null): void {
    const path = join(this.folder, `${name}.yaml`);
    if (content === null) return rmSync(path);
    writeFileSync(`${path}.new`, JSON.stringify(content));
    renameSync(`${path}.new`, path);
  }

  async start(): Promise<void> {
    this.#running = await startRunningBroker(this.#config);
  }

  async stop(): Promise<void> {
    await this.#running?.[Symbol.asyncDispose]();
    this.#running = null;
  }

  /** Waits until the current broker has logged a message `count` times. */
  logs(message: string, count = 1, flow?: string): Promise<void> {
    return until(`the log has "${message}" ${count} times`, async () => {
      const lines = (await this.running.logged()).filter((line) => line.message === message);
      return lines.filter(({ fields }) => flow === undefined || fields["flow"] === flow).length >= count;
    });
  }

  subscribed(flow: string, count = 1): Promise<void> {
    return this.logs("flow source connected", count, flow);
  }

  async status(flow: string): Promise<FlowReport | undefined> {
    return (await this.running.broker.call("flows", null)).find(({ name }) => name === flow);
  }

  async publish(topic: string, payload: string, retain = false): Promise<void> {
    await this.running.broker.publish({ topic, payload, qos: 1, retain });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

/** An MQTT 5.0 client that is subscribed to a filter. */
export async function reader(broker: Parameters<typeof MqttJs.connected>[0], filter: string): Promise<MqttJs> {
  const client = await MqttJs.connected(broker, 5);
  await client.client.subscribeAsync(filter, { qos: 1, rap: true });
  return client;
}

/** Returns the next messages as "topic payload". */
export async function take(client: MqttJs, count: number): Promise<string[]> {
  const messages: string[] = [];
  while (messages.length < count) {
    const { topic, text } = await client.next();
    messages.push(`${topic} ${text}`);
  }
  return messages;
}

/** A TCP proxy in front of a broker. */
export class Proxy implements Disposable {
  /** The first bytes of each connection, which are its CONNECT. */
  readonly connects: Buffer[] = [];
  /** Returns false to close a connection instead of forwarding these bytes from the client. */
  onRequest: (bytes: Buffer, client: net.Socket) => boolean = () => true;
  /** Returns false to close a connection instead of forwarding these bytes from the broker. */
  onResponse: (bytes: Buffer) => boolean = () => true;
  /** True to discard the bytes from the broker, and to keep connections open when the broker closes them. */
  isMuted = false;
  readonly #sockets = new Set<net.Socket>();
  readonly #server: net.Server;

  private constructor(port: number) {
    this.#server = net.createServer({ noDelay: true }, (client) => {
      const broker = net.connect({ port, host: "127.0.0.1", noDelay: true });
      for (const socket of [client, broker]) {
        this.#sockets.add(socket.on("error", () => {}));
        socket.on("close", () => {
          this.#sockets.delete(socket);
          if (socket === client) broker.end();
          else if (!this.isMuted) client.end();
        });
      }
      client.once("data", (bytes: Buffer) => void this.connects.push(bytes));
      client.on(
        "data",
        (bytes: Buffer) => void (this.onRequest(bytes, client) ? broker.write(bytes) : broker.destroy()),
      );
      broker.on("data", (bytes: Buffer) => {
        if (!this.onResponse(bytes)) broker.destroy();
        else if (!this.isMuted) client.write(bytes);
      });
    });
  }

  static async to({ port }: { readonly port: number }, ownPort = 0): Promise<Proxy> {
    const proxy = new Proxy(port);
    await once(proxy.#server.listen(ownPort, "127.0.0.1"), "listening");
    return proxy;
  }

  get url(): string {
    return `mqtt://127.0.0.1:${(this.#server.address() as net.AddressInfo).port}`;
  }

  /** Breaks the current connections. */
  cut(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  [Symbol.dispose](): void {
    this.cut();
    this.#server.close();
  }
}

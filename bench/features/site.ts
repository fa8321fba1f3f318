// A broker under measurement, with the clients that the jobs of features.ts use.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { connectAsync, type IClientOptions, type IClientPublishOptions, type MqttClient } from "mqtt";
import { makeApiKey } from "../../src/admin/http/mod.ts";
import { temporaryFolder } from "../../test/kit/temporary-folder.ts";
import { type BrokerProcess, freePort, startBroker, untilReady } from "../harness/broker-process.ts";
import { isAkasa } from "../harness/job.ts";
import type { Peer } from "../peers.ts";

/** One use of a feature. The jobs of a list run in order on one broker, and a job may use the data of earlier jobs. */
export interface FeatureJob {
  readonly name: string;
  /** True if the job also runs on mosquitto. */
  readonly hasPeer?: boolean;
  /** True if the job uses a broker in this process. */
  readonly isEmbedded?: boolean;
  /** Runs before the measurement. */
  readonly prepare?: (site: Site, size: number) => Promise<unknown>;
  readonly run: (site: Site, size: number) => Promise<unknown>;
  /** Runs after the measurement. */
  readonly finish?: () => Promise<unknown>;
}

/** The payload of most messages. */
export const reading = '{"celsius":21.5,"humidity":40,"battery":97,"room":"kitchen"}';

const command = join(import.meta.dirname, "../../bin/akasa.js");
const windowSize = 50;

/** Calls `step` for each number below `count`, with at most `width` calls pending. */
export async function inWindow(
  count: number,
  step: (at: number) => Promise<unknown>,
  width: number = windowSize,
): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count) await step(next++);
  };
  await Promise.all(Array.from({ length: width }, work));
}

/** Resolves when the clients have together received `count` further messages. */
export function received(clients: readonly MqttClient[], count: number): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  let left = count;
  for (const client of clients) client.on("message", () => --left === 0 && resolve());
  return promise;
}

export class Site implements AsyncDisposable {
  readonly folder: string;
  readonly broker: BrokerProcess;
  readonly isAkasa: boolean;
  readonly url: string;
  readonly key: string;
  readonly #clients: MqttClient[] = [];

  private constructor(parts: Pick<Site, "folder" | "broker" | "isAkasa" | "url" | "key">) {
    this.folder = parts.folder;
    this.broker = parts.broker;
    this.isAkasa = parts.isAkasa;
    this.url = parts.url;
    this.key = parts.key;
  }

  static async start(peer: Peer): Promise<Site> {
    const folder = temporaryFolder("features");
    if (!isAkasa(peer)) return new Site({ folder, broker: await startBroker(peer), isAkasa: false, url: "", key: "" });
    const { key, line } = makeApiKey("bench", "admin");
    const [port, keysFile] = [await freePort(), join(folder, "keys")];
    writeFileSync(keysFile, `${line}\n`);
    const http = `http: { addr: '127.0.0.1:${port}', keys_file: '${keysFile}' }`;
    const config = `${peer.config.replace("{ mqtt:", `{ ${http}, mqtt:`)}managed_files: true\nhooks: ["akasa:delayed-publish"]\n`;
    const broker = await startBroker({ ...peer, config }, { dataFolder: join(folder, "data") });
    await untilReady(broker.child, port, "the API");
    return new Site({ folder, broker, isAkasa: true, url: `http://127.0.0.1:${port}`, key });
  }

  /** Connects with MQTT 5.0. The client ends with {@link endClients}. */
  async connect(options: IClientOptions = {}): Promise<MqttClient> {
    const address = { host: "127.0.0.1", port: this.broker.port };
    const client = await connectAsync({ ...address, protocolVersion: 5, reconnectPeriod: 0, ...options });
    (client.stream as { setNoDelay?: () => void }).setNoDelay?.();
    this.#clients.push(client);
    return client;
  }

  async subscriber(filter: string, options: IClientOptions = {}): Promise<MqttClient> {
    const client = await this.connect(options);
    await client.subscribeAsync(filter, { qos: 1 });
    return client;
  }

  /** Publishes `count` readings at QoS 1, unless the options differ. */
  async publish(count: number, topicOf: (at: number) => string, options: IClientPublishOptions = {}): Promise<void> {
    const client = await this.connect();
    await inWindow(count, (at) => client.publishAsync(topicOf(at), reading, { qos: 1, ...options }), 20);
  }

  async endClients(): Promise<void> {
    await Promise.all(this.#clients.splice(0).map((client) => client.endAsync(!client.connected)));
  }

  /** Returns the body of a successful response. A string is sent as plain text, and any other body as JSON. */
  async api(method: string, path: string, body?: unknown): Promise<string> {
    const type = typeof body === "string" ? "text/plain" : "application/json";
    const headers = { authorization: `Bearer ${this.key}`, ...(body === undefined ? {} : { "content-type": type }) };
    const sent = body === undefined ? {} : { body: typeof body === "string" ? body : JSON.stringify(body) };
    const response = await fetch(`${this.url}${path === "/metrics" ? "" : "/api/v1"}${path}`, {
      method,
      headers,
      ...sent,
    });
    const result = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${result}`);
    return result;
  }

  /** Reads every page of a list. The path must have a query. */
  async list(path: string): Promise<void> {
    for (let after: string | null = ""; after !== null;) {
      const page: string = await this.api("GET", after === "" ? path : `${path}&after=${encodeURIComponent(after)}`);
      after = (JSON.parse(page) as { readonly next: string | null }).next;
    }
  }

  /** Runs a command of `akasa`, whose arguments contain no spaces. mosquitto runs its own `pub` and `sub`. */
  async cli(line: string, input = ""): Promise<void> {
    const [name = "", ...rest] = line.split(" ");
    const words = this.isAkasa ? [command, name, ...rest] : rest;
    const env = { ...process.env, AKASA_API_URL: this.url, AKASA_API_KEY: this.key };
    const child = spawn(this.isAkasa ? process.execPath : `mosquitto_${name}`, words, { cwd: this.folder, env });
    child.stdin.on("error", () => {}).end(input);
    child.stdout.resume();
    const [errors, [code]] = await Promise.all([text(child.stderr), once(child, "exit")]);
    if (code !== 0) throw new Error(`${line}: ${errors}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.endClients();
    await this.broker.stop();
  }
}

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { connectAsync } from "mqtt";
import { type RealClient, temporaryFolder } from "../../kit/mod.ts";
import { akasa } from "../kit/akasa-process.ts";

const roles = ["viewer", "operator", "admin"] as const;
type Role = (typeof roles)[number];

/** The API key of a role; the key has the same name as the role. */
export function keyOf(role: Role): string {
  return `key-of-the-${role}`;
}

/** Writes files into a new folder. `$DIR` stands for that folder; values other than text are written as JSON. */
export function folderWith(files: Readonly<Record<string, unknown>>): string {
  const folder = temporaryFolder("canary");
  for (const [name, content] of Object.entries(files)) {
    const text = typeof content === "string" ? content : JSON.stringify(content);
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text.replaceAll("$DIR", folder), { mode: 0o600 });
  }
  return folder;
}

/** What a {@link CanaryBroker} starts with. */
export interface CanarySetup {
  readonly files?: Readonly<Record<string, unknown>>;
  /** Further top-level keys of the configuration. */
  readonly config?: object;
  /** Further keys of `listeners.http`. */
  readonly http?: object;
}

/** `akasa start` with an API key for each role. It collects everything that the log and a viewer get to see. */
export class CanaryBroker implements AsyncDisposable {
  readonly folder: string;
  readonly #process: RealClient;
  #url = "";
  #mqttUrl = "";
  #events: Promise<string> = Promise.resolve("");

  private constructor(folder: string) {
    this.folder = folder;
    this.#process = akasa("start", "--config", join(folder, "akasa.yaml"));
  }

  static async start({ files = {}, config = {}, http = {} }: CanarySetup): Promise<CanaryBroker> {
    const keys = roles.map((role) => `${role}:${role}:${createHash("sha256").update(keyOf(role)).digest("hex")}\n`);
    const listeners = {
      mqtt: { addr: "127.0.0.1:0" },
      http: { addr: "127.0.0.1:0", keys_file: "$DIR/keys", emqx_routes: true, ...http },
    };
    const main = { listeners, data_dir: "$DIR/data", flows_dir: "$DIR/flows", log_level: "debug", ...config };
    const broker = new CanaryBroker(folderWith({ ...files, keys: keys.join(""), "akasa.yaml": main }));
    const addressOf = async (listener: string): Promise<string> =>
      /127\.0\.0\.1:\d+/.exec(await broker.line(new RegExp(`listening.*listener=${listener} `)))?.[0] ?? "";
    broker.#mqttUrl = `mqtt://${await addressOf("mqtt")}`;
    broker.#url = `http://${await addressOf("http")}`;
    broker.#events = (await broker.request("viewer", "/api/v1/events")).text();
    broker.#events.catch(() => {});
    return broker;
  }

  line(pattern: RegExp): Promise<string> {
    return this.#process.line(pattern);
  }

  /** A GET, or a POST if there is a body. A null role sends no key. */
  request(role: Role | null, path: string, body?: object, init: RequestInit = {}): Promise<Response> {
    const headers = {
      ...(role === null ? {} : { authorization: `Bearer ${keyOf(role)}` }),
      ...(body === undefined ? {} : { "content-type": "application/json" }),
    };
    const content = body === undefined ? {} : { method: "POST", body: JSON.stringify(body) };
    return fetch(this.#url + path, { headers, ...content, ...init });
  }

  /** The response body of a request below /api/v1. */
  async text(role: Role, path: string, body?: object): Promise<string> {
    return (await this.request(role, `/api/v1${path}`, body)).text();
  }

  /** Publishes with QoS 1 as the client `sensor`, whether or not the broker accepts the messages. */
  async publish(topics: readonly string[], payload: string): Promise<void> {
    const client = await connectAsync(this.#mqttUrl, { clientId: "sensor", protocolVersion: 5, reconnectPeriod: 0 });
    for (const topic of topics) await client.publishAsync(topic, payload, { qos: 1, retain: true }).catch(() => {});
    await client.endAsync();
  }

  /** Stops the broker. Returns its output, a viewer's event stream, and a viewer's response from every GET route. */
  async everythingVisible(): Promise<string> {
    const { paths } = JSON.parse(await this.text("viewer", "/openapi.json")) as { paths: Record<string, object> };
    const own = Object.keys(paths)
      .filter((path) => "get" in (paths[path] ?? {}) && !path.endsWith("/events"))
      .map((path) => path.replace(/^(?:\/api\/v1)?/, "/api/v1").replaceAll(/\{\w+\}/g, "sensor"))
      .map((path) => (path === "/api/v1/top" ? `${path}?seconds=1` : path));
    assert.ok(own.length > 20, "the OpenAPI document lists too few routes");
    const emqx = ["clients", "subscriptions", "mqtt/retainer/messages", "nodes"].map((path) => `/api/v5/${path}`);
    const seen: string[] = [];
    for (const path of [...own, ...emqx, "/api/v1/log?details=true", "/metrics", "/health"]) {
      seen.push(await (await this.request("viewer", path)).text());
    }
    await this.#process.stop();
    const { output, errors } = await this.#process.finished;
    return [output, errors, await this.#events, ...seen].join("\n");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#process.stop();
    await rm(this.folder, { recursive: true, force: true });
  }
}

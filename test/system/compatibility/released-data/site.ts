import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type HttpServer, type Reply, startHttpServer } from "../../../kit/http-server.ts";
import {
  type ConnectOptions,
  freePorts,
  RawClient,
  type RealClient,
  run,
  startTestBroker,
  type TestBroker,
  type Version,
} from "../../../kit/mod.ts";
import { persistent } from "../../kit/persistent.ts";
import type { Release } from "./recordings.ts";

/** Something that a release stores, with the check that today's broker still has it. */
export interface Feature {
  /** The name of the test. */
  readonly name: string;
  /** The first release with the feature. */
  readonly since: Release;
  /** True if the upgrade guide says that a rollback loses this feature's data. */
  readonly isUpgradeOnly?: boolean;
  readonly needsApi?: true;
  /** Keys of the configuration. */
  readonly settings?: object;
  /** Files of `flows_dir`, by path. */
  flowFiles?(site: Site): Readonly<Record<string, object>>;
  /** Uses the release in its first run, which ends with a clean stop. */
  firstRun?(site: Site): Promise<void>;
  /** Uses the release in its last run, which may end with a kill. */
  lastRun?(site: Site): Promise<void>;
  /** Reads the data back from today's broker. */
  verify(site: Site): Promise<void>;
}

interface SiteOptions {
  readonly features: readonly Feature[];
  readonly shards: number;
  readonly isRecording: boolean;
}

interface Peers {
  readonly webhook: HttpServer;
  readonly remote: TestBroker;
  readonly ports: readonly number[];
}

/** The Session Expiry Interval of a session that never expires. */
const never = 0xffff_ffff;

/** A broker process in a directory, with the web server and the remote broker of its flows. */
export class Site implements AsyncDisposable {
  /** True while a release writes the data. */
  readonly isRecording: boolean;
  readonly webhook: HttpServer;
  readonly remote: TestBroker;
  readonly #folder: string;
  readonly #options: SiteOptions;
  readonly #ports: { readonly mqtt: number; readonly tenant: number; readonly http: number };
  readonly #clients: RawClient[] = [];
  #process: RealClient | null = null;

  private constructor(folder: string, options: SiteOptions, { webhook, remote, ports }: Peers) {
    const [mqtt = 0, tenant = 0, http = 0] = ports;
    this.#folder = folder;
    this.#options = options;
    this.#ports = { mqtt, tenant, http };
    this.isRecording = options.isRecording;
    this.webhook = webhook;
    this.remote = remote;
  }

  static async open(folder: string, options: SiteOptions): Promise<Site> {
    // During the recording, the payload of a message selects the response.
    const reply = ({ body }: { readonly body: string }): Reply => {
      const status = body.includes("rejected") ? 400 : body.includes("waiting") ? 503 : 200;
      return { status: options.isRecording ? status : 200, body: "" };
    };
    const [webhook, remote] = await Promise.all([startHttpServer(reply), startTestBroker()]);
    return new Site(folder, options, { webhook, remote, ports: await freePorts(3) });
  }

  /** Runs `akasa start` from an entry point. @param environment variables as `NAME=value` */
  async start(main: string, environment: readonly string[] = []): Promise<void> {
    const words = [process.execPath, main, "start", "--config", this.#writeConfiguration()];
    const cache = `NODE_COMPILE_CACHE=${process.env["NODE_COMPILE_CACHE"] ?? ""}`;
    this.#process = run("env", ["-i", cache, ...environment, ...words], { within: 300_000 });
    for (const port of this.#hasTenants ? Object.values(this.#ports) : [this.#ports.mqtt, this.#ports.http]) {
      await this.#process.line(new RegExp(`^(?=.*listening).*127\\.0\\.0\\.1:${port}\\b`));
    }
  }

  /** Resolves when the broker has logged a matching line. */
  async logged(pattern: RegExp): Promise<void> {
    await (this.#process ?? assert.fail("the broker has not been started")).line(pattern);
  }

  /** Ends the broker while its clients are still connected. */
  async stop(signal: NodeJS.Signals): Promise<void> {
    await this.#process?.stop(signal);
    for (const client of this.#clients.splice(0)) client.close();
  }

  /** Connects a client whose session never expires. The only tenant is `acme`. */
  connect(
    clientId: string,
    { version = 5, tenant, ...more }: ConnectOptions & { readonly version?: Version; readonly tenant?: "acme" } = {},
  ): Promise<RawClient> {
    const port = tenant === undefined ? this.#ports.mqtt : this.#ports.tenant;
    const target = { host: "127.0.0.1", port, adopt: (client: RawClient) => void this.#clients.push(client) };
    return RawClient.connected(target, version, { ...persistent(version, clientId, never), ...more });
  }

  /** Calls the HTTP API, and returns the body of its successful response. */
  async api(method: string, path: string, body?: object): Promise<string> {
    const authorization = `Bearer ${readFileSync(join(this.#folder, "api-key"), "utf8").trim()}`;
    const response = await fetch(`http://127.0.0.1:${this.#ports.http}/api/v1${path}`, {
      method,
      headers: { authorization, ...(body === undefined ? {} : { "content-type": "application/json" }) },
      body: body === undefined ? null : JSON.stringify(body),
    });
    const text = await response.text();
    assert.ok(response.ok, `${method} ${path}: ${text}`);
    return text;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop("SIGTERM");
    await this.remote.stop();
    await this.webhook[Symbol.asyncDispose]();
  }

  get #hasTenants(): boolean {
    return this.#options.features.some(({ settings = {} }) => "tenants" in settings);
  }

  #writeConfiguration(): string {
    const { features, shards } = this.#options;
    const flowFiles = features.flatMap((feature) => Object.entries(feature.flowFiles?.(this) ?? {}));
    for (const [name, content] of flowFiles) this.#write(join("flows", name), content);
    const mqtt = { addr: `127.0.0.1:${this.#ports.mqtt}` };
    const keys = features.some(({ needsApi }) => needsApi) ? { keys_file: join(this.#folder, "api-keys") } : {};
    return this.#write("akasa.yaml", {
      data_dir: join(this.#folder, "data"),
      durability: "local",
      transport: "node",
      shards,
      max_session_expiry_interval: never,
      listeners: {
        mqtt: this.#hasTenants ? [mqtt, { addr: `127.0.0.1:${this.#ports.tenant}`, tenant: "acme" }] : mqtt,
        http: { addr: `127.0.0.1:${this.#ports.http}`, ...keys },
      },
      ...(flowFiles.length === 0 ? {} : { flows_dir: join(this.#folder, "flows") }),
      ...Object.fromEntries(features.flatMap(({ settings = {} }) => Object.entries(settings))),
    });
  }

  #write(name: string, content: object): string {
    const path = join(this.#folder, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, JSON.stringify(content));
    return path;
  }
}

import assert from "node:assert/strict";
import { connect, type MqttClient } from "mqtt";
import { akasaMain } from "../../kit/akasa-main.ts";
import { mosquittoPub, type RealClient, run } from "../../kit/mod.ts";
import { eventually } from "../cluster/cluster-processes.ts";

/** Milliseconds after which a command that still runs is stuck. */
const within = 240_000;

/** The commands that publish the lines of their input, by topic. */
const commands: Readonly<Record<string, (argv: readonly string[]) => RealClient>> = {
  "t/mosquitto": (argv) => mosquittoPub(argv, { within }),
  "t/akasa-4": (argv) => run(process.execPath, [akasaMain, "pub", "-V", "3.1.1", ...argv], { within }),
  "t/akasa-5": (argv) => run(process.execPath, [akasaMain, "pub", "-V", "5", ...argv], { within }),
};

/**
 * Ordinary clients that nobody restarts: MQTT.js with its default reconnect options, `mosquitto_pub`, `akasa pub` and
 * `akasa sub`. Each publisher sends retained QoS 1 messages with rising numbers to a topic of its own.
 */
export class DefaultClients implements AsyncDisposable {
  readonly #url: string;
  readonly #libraries = new Map<string, MqttClient>();
  readonly #commands = new Map<string, RealClient>();
  readonly #readers: MqttClient[] = [];
  readonly #subscriber: RealClient;
  /** `topic number` of the messages that each reader has received. */
  readonly #received = [new Set<string>(), new Set<string>()];
  /**
   * The messages that MQTT.js has reported to its caller as failed: 5.0 refusals, and messages that waited behind
   * retransmissions when the connection closed. All other messages must arrive.
   */
  readonly #refused = new Set<string>();
  #sent = 0;

  constructor({ host, port }: { readonly host: string; readonly port: number }) {
    this.#url = `mqtt://${host}:${port}`;
    const address = ["-h", host, "-p", `${port}`, "-q", "1"];
    const subscribe = [akasaMain, "sub", ...address, "-t", "t/#", "-v", "-c", "-i", "sub"];
    this.#subscriber = run(process.execPath, subscribe, { within });
    for (const [topic, start] of Object.entries(commands)) {
      this.#commands.set(topic, start([...address, "-l", "-r", "-t", topic]));
    }
    for (const [index, protocolVersion] of ([4, 5] as const).entries()) {
      this.#libraries.set(`t/js-${protocolVersion}`, this.#connect({ protocolVersion }));
      const session = { clientId: `reader-${index}`, clean: false, properties: { sessionExpiryInterval: 3600 } };
      const reader = this.#connect({ protocolVersion, ...session });
      reader.on("message", (topic, payload) => this.#received[index]?.add(`${topic} ${String(payload)}`));
      reader.subscribe("t/#", { qos: 1 });
      this.#readers.push(reader);
    }
  }

  #connect(options: Parameters<typeof connect>[1]): MqttClient {
    // A connection that fails is an error event, after which the library reconnects.
    return connect(this.#url, options).on("error", () => {});
  }

  get #topics(): string[] {
    return [...this.#libraries.keys(), ...this.#commands.keys()];
  }

  /** Gives each publisher further messages, without waiting for them. */
  publish(count: number): void {
    for (let left = count; left > 0; left--) void this.#publishNext();
  }

  /** Resolves with true if MQTT.js has got its acknowledgements. */
  async #publishNext(): Promise<boolean> {
    const text = `${++this.#sent}`;
    for (const command of this.#commands.values()) command.writeInput(`${text}\n`);
    const results = await Promise.allSettled(
      Array.from(this.#libraries, ([topic, client]) =>
        client.publishAsync(topic, text, { qos: 1, retain: true }).catch((error: unknown) => {
          this.#refused.add(`${topic} ${text}`);
          throw error;
        }),
      ),
    );
    return results.every(({ status }) => status === "fulfilled");
  }

  /** Adds a subscription to each persistent MQTT.js subscriber. Resolves with their errors. */
  subscribeReaders(filter: string): Promise<(Error | null)[]> {
    return Promise.all(
      this.#readers.map((reader) => new Promise<Error | null>((done) => reader.subscribe(filter, { qos: 1 }, done))),
    );
  }

  /** Cuts the connections of the persistent MQTT.js subscribers, as a network failure would. */
  cutReaders(): void {
    for (const { stream } of this.#readers) stream.destroy();
  }

  /** Resolves when every client works, no message is missing, and the newest messages are retained. */
  async expectWorking(): Promise<void> {
    const clients = [...this.#libraries.values(), ...this.#readers];
    await eventually(() => assert.ok(clients.every(({ connected }) => connected)));
    await eventually(async () => assert.ok(await this.#publishNext()));
    const newest = this.#topics.map((topic) => `${topic} ${this.#sent}`);
    const numbers = Array.from({ length: this.#sent }, (_, index) => index + 1);
    const all = this.#topics.flatMap((topic) => numbers.map((number) => `${topic} ${number}`));
    await eventually(() => {
      const missing = all.filter((text) => !this.#refused.has(text) && !this.#received.every((set) => set.has(text)));
      assert.deepEqual(missing, []);
    });
    for (const text of newest) await this.#subscriber.line(RegExp(`^${text}$`));
    const retained = new Set<string>();
    const late = this.#connect({}).on("message", (topic, payload) => retained.add(`${topic} ${String(payload)}`));
    try {
      await late.subscribeAsync("t/#");
      await eventually(() => assert.equal(retained.size, newest.length));
      assert.deepEqual(retained, new Set(newest));
    } finally {
      late.end(true);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of [...this.#libraries.values(), ...this.#readers]) client.end(true);
    await Promise.all([this.#subscriber, ...this.#commands.values()].map((command) => command.stop("SIGKILL")));
  }
}

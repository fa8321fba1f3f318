import assert from "node:assert/strict";
import { connectAsync, type MqttClient } from "mqtt";
import { startMosquitto } from "../../kit/mod.ts";
import { eventually } from "../cluster/cluster-processes.ts";

/** A mosquitto that is bridged to a broker at QoS 2 in both directions, and a persistent MQTT.js client at each end. */
export class EdgeBridge implements AsyncDisposable {
  readonly #stack = new AsyncDisposableStack();
  /** By the topic that each client publishes to. */
  readonly #clients = new Map<string, MqttClient>();
  /** `topic number` of each message. */
  readonly #acknowledged = new Set<string>();
  readonly #received = new Set<string>();
  #sent = 0;
  #lastUp = Promise.resolve();

  static async start({ host, port }: { readonly host: string; readonly port: number }): Promise<EdgeBridge> {
    const bridge = new EdgeBridge();
    const topics = ["topic down in 2", "topic up out 2"];
    const edge = await startMosquitto(["connection edge", `address ${host}:${port}`, "restart_timeout 1", ...topics]);
    bridge.#stack.defer(() => edge.stop());
    await bridge.#connect(`mqtt://${host}:${port}`, "down", "up");
    await bridge.#connect(`mqtt://${edge.host}:${edge.port}`, "up", "down");
    // The retained message arrives when the bridge has subscribed.
    await bridge.#clients.get("down")?.publishAsync("down", "0", { qos: 2, retain: true });
    await eventually(() => assert.ok(bridge.#received.has("down 0")));
    return bridge;
  }

  async #connect(url: string, topic: string, filter: string): Promise<void> {
    const client = await connectAsync(url, { clientId: `sender-${topic}`, clean: false });
    this.#stack.defer(() => void client.end(true));
    // A connection that fails is an error event, after which the library reconnects.
    client.on("error", () => {}).on("message", (name, payload) => this.#received.add(`${name} ${String(payload)}`));
    await client.subscribeAsync(filter, { qos: 2 });
    this.#clients.set(topic, client);
  }

  /** Publishes further messages at both ends, without waiting for them. */
  publish(count: number): void {
    for (let left = count; left > 0; left--) {
      const text = `${++this.#sent}`;
      void this.#publish("down", text);
      // mosquitto 2.0 acknowledges and discards what a 3.1.1 client sends beyond 20 unfinished QoS 2 messages.
      this.#lastUp = this.#lastUp.then(() => this.#publish("up", text));
    }
  }

  async #publish(topic: string, text: string): Promise<void> {
    try {
      await this.#clients.get(topic)?.publishAsync(topic, text, { qos: 2 });
      this.#acknowledged.add(`${topic} ${text}`);
    } catch {
      // MQTT.js fails messages that wait behind retransmissions when the connection closes.
    }
  }

  /** Resolves when new messages pass in both directions, and no acknowledged message is missing. */
  async expectWorking(): Promise<void> {
    await eventually(async () => {
      const text = `${++this.#sent}`;
      await this.#lastUp;
      await Promise.all(Array.from(this.#clients, ([topic, client]) => client.publishAsync(topic, text, { qos: 2 })));
    });
    await eventually(() => {
      const expected = [...this.#acknowledged, `up ${this.#sent}`, `down ${this.#sent}`];
      const missing = expected.filter((text) => !this.#received.has(text));
      assert.deepEqual(missing, []);
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }
}

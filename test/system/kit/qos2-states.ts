import assert from "node:assert/strict";
import { type IClientOptions, Store } from "mqtt";
import type { MqttJs } from "./mqttjs-client.ts";

/** Connects a client with these options to the broker or node that a test has chosen. */
export type Connect = (options: IClientOptions) => Promise<MqttJs>;

/** Retained QoS 2 states, and a subscriber that keeps its own session state and subscribes only once. */
export class Qos2States {
  readonly #topics: readonly string[];
  readonly #changed = new Set<string>();
  readonly #received: { readonly topic: string; readonly text: string }[] = [];
  readonly #options: IClientOptions = {
    clientId: "reader",
    clean: false,
    incomingStore: new Store({ clean: false }),
    properties: { sessionExpiryInterval: 3600, receiveMaximum: 40 },
  };
  #hasSubscribed = false;

  constructor(count: number) {
    this.#topics = Array.from({ length: count }, (_, index) => `state/${index % 7}/${index}`);
  }

  async retainAll(connect: Connect): Promise<void> {
    await publish(connect, this.#topics, "old");
  }

  /** Changes ten states that have their first value. */
  async changeSome(connect: Connect): Promise<void> {
    const topics = this.#topics.filter((topic) => !this.#changed.has(topic)).slice(0, 10);
    for (const topic of topics) this.#changed.add(topic);
    await publish(connect, topics, "new");
  }

  /** Receives `count` more messages. Then `interrupt` runs, while further messages are in flight. */
  async read(connect: Connect, count: number, interrupt: () => Promise<void> = async () => {}): Promise<void> {
    const reader = await connect(this.#options);
    try {
      reader.client.on("error", () => {});
      if (!this.#hasSubscribed) await reader.client.subscribeAsync("state/#", { qos: 2 });
      this.#hasSubscribed = true;
      this.#received.push(...(await reader.receive(count)));
      await interrupt();
    } finally {
      await reader[Symbol.asyncDispose]();
    }
    this.#received.push(...reader.left);
  }

  /** Asserts that no message has arrived twice, and that each topic ends with its current value. */
  async assertRest(connect: Connect): Promise<void> {
    await using reader = await connect(this.#options);
    // A live message waits for the end of the replay.
    await reader.client.publishAsync("state/end", "end", { qos: 2 });
    const last = new Map(this.#received.map(({ topic, text }) => [topic, text]));
    while (!last.has("state/end") || last.size <= this.#topics.length) {
      const message = await reader.next();
      this.#received.push(message);
      last.set(message.topic, message.text);
    }
    const texts = this.#received.map(({ topic, text }) => `${topic} ${text}`);
    assert.equal(texts.length - new Set(texts).size, 0, "messages have arrived twice");
    const stale = this.#topics.filter((topic) => last.get(topic) !== (this.#changed.has(topic) ? "new" : "old"));
    assert.deepEqual(stale, []);
  }
}

async function publish(connect: Connect, topics: readonly string[], text: string): Promise<void> {
  await using hub = await connect({ clientId: "hub", clean: true, properties: { sessionExpiryInterval: 0 } });
  for (let start = 0; start < topics.length; start += 50) {
    const batch = topics.slice(start, start + 50);
    await Promise.all(batch.map((topic) => hub.client.publishAsync(topic, text, { qos: 2, retain: true })));
  }
}

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { describe, it } from "node:test";
import { temporaryFolder } from "../../kit/mod.ts";
import { pollInterval } from "../../kit/poll-interval.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { type RunningBroker, startRunningBroker } from "../kit/running-broker.ts";

interface Written {
  readonly id: string;
  readonly text: string;
  readonly client: string;
}

const modules = {
  "split.mjs": `export const run = (messages) =>
    messages.flatMap((message) => String(message.payload).split(",").map((payload) => ({ ...message, payload })));`,
  "pass.mjs": "export const run = (messages) => messages;",
  "changed.mjs": `let last;
    export const run = (messages) => messages.filter(({ payload }) => last !== (last = String(payload)));
    export const handOver = () => last;
    export const takeOver = (state) => { last = state; };`,
  "picky.mjs": `export const open = ({ rejects }) => ({
    run: (messages) => messages.flatMap((message) => {
      if (String(message.payload).includes(rejects)) throw new Error("rejected");
      return [message, message];
    }),
  });`,
};

/** A broker with a flow to a web server that rejects payloads containing "bad". */
class Setup implements AsyncDisposable {
  readonly written: Written[] = [];
  readonly rejected: Written[] = [];
  /** The Idempotency-Key of each request. */
  readonly keys: unknown[] = [];
  mode: "picky" | "accepting" | "unavailable" = "picky";
  readonly #folder = temporaryFolder("flow-retry");
  readonly #data = temporaryFolder("flow-retry-data");
  readonly #server = createServer((request, response) => {
    void json(request).then((body) => {
      const rows = body as Written[];
      const bad = this.mode === "picky" ? rows.filter(({ text }) => text.includes("bad")) : [];
      const status = this.mode === "unavailable" ? 503 : bad.length > 0 ? 422 : 204;
      this.rejected.push(...bad);
      this.keys.push(request.headers["idempotency-key"]);
      if (status === 204) this.written.push(...rows);
      response.writeHead(status).end();
    });
  });
  #running: RunningBroker | null = null;

  static async start(steps: readonly object[]): Promise<Setup> {
    const setup = new Setup();
    await once(setup.#server.listen(0, "127.0.0.1"), "listening");
    const url = `http://127.0.0.1:${(setup.#server.address() as AddressInfo).port}`;
    mkdirSync(join(setup.#folder, "connections"));
    writeFileSync(join(setup.#folder, "connections/web.yaml"), JSON.stringify({ http: { url } }));
    for (const [name, text] of Object.entries(modules)) writeFileSync(join(setup.#folder, name), text);
    setup.writeFlow(steps);
    await setup.restart();
    return setup;
  }

  get running(): RunningBroker {
    return this.#running ?? assert.fail("not started");
  }

  get texts(): string[] {
    return this.written.map(({ text }) => text);
  }

  writeFlow(steps: readonly object[], more: object = {}): void {
    const to = { connection: "web", body: '{"id": string(id), "text": text, "client": clientId}' };
    writeFileSync(join(this.#folder, "orders.yaml"), JSON.stringify({ from: ["orders"], steps, to, ...more }));
  }

  async restart(): Promise<void> {
    await this.#running?.[Symbol.asyncDispose]();
    this.#running = await startRunningBroker({ flows_dir: this.#folder, data_dir: this.#data, durability: "local" });
  }

  async publish(payload: string): Promise<void> {
    await this.running.broker.publish({ topic: "orders", payload, qos: 1, publisherId: "sensor" });
  }

  async drained(): Promise<void> {
    while ((await this.running.broker.call("flows", null))[0]?.queuedMessages !== 0) await pollInterval();
  }

  async letters(): Promise<string[]> {
    await this.drained();
    const letters = await this.running.broker.call("deadLetters", { flow: "orders", count: 10 });
    return (letters ?? []).map(({ publisherId, payload }) => `${publisherId} ${Buffer.from(payload).toString()}`);
  }

  async retry(): Promise<void> {
    await this.running.broker.call("removeDeadLetters", { flow: "orders", count: 10, retry: true });
    await this.drained();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#running?.[Symbol.asyncDispose]();
    this.#server.close();
    this.#server.closeAllConnections();
  }
}

describe("a retry of dead letters", () => {
  for (const [what, steps, payload, texts] of [
    ["a message", [], "bad", ["bad"]],
    ["only the rejected part of a message", [{ module: "./split.mjs" }], "a,bad,c", ["a", "c", "bad"]],
  ] as const) {
    it(`writes ${what} with its original id, also after a failed retry and a restart`, async () => {
      await using setup = await Setup.start(steps);
      await setup.publish(payload);
      await setup.drained();
      await setup.retry();
      await setup.restart();
      assert.deepEqual(await setup.letters(), ["sensor bad"]);
      setup.mode = "accepting";
      await setup.retry();
      assert.deepEqual(setup.texts, texts);
      assert.equal(setup.written.at(-1)?.client, "sensor");
      for (const row of setup.rejected) assert.deepEqual(row, setup.written.at(-1));
      assert.deepEqual(await setup.letters(), []);
    });
  }

  it("does not run a message through a stateful module again", async () => {
    await using setup = await Setup.start([{ module: "./changed.mjs" }]);
    await setup.publish("bad");
    await setup.drained();
    setup.mode = "accepting";
    await setup.retry();
    assert.deepEqual(setup.texts, ["bad"]);
  });

  it("continues at the module that failed, and gives new parts unique ids", async () => {
    const steps = (rejects: string): object[] => [
      { module: "./split.mjs" },
      { module: "./picky.mjs", options: { rejects } },
    ];
    await using setup = await Setup.start(steps("x"));
    await setup.publish("a,x1,x2");
    assert.deepEqual(await setup.letters(), ["sensor x1", "sensor x2"]);
    setup.writeFlow(steps("y"));
    await setup.restart();
    await setup.retry();
    assert.deepEqual(setup.texts, ["a", "a", "x1", "x1", "x2", "x2"]);
    assert.equal(new Set(setup.written.map(({ id }) => id)).size, 6);
  });

  it("cannot be imitated with user properties to skip a module", async () => {
    await using setup = await Setup.start([{ module: "./split.mjs" }]);
    await using sensor = await MqttJs.connected(setup.running, 5);
    const userProperties = { "akasa-publisher": "other", "akasa-retry": "7/1" };
    await sensor.client.publishAsync("orders", "a,b", { qos: 1, properties: { userProperties } });
    await setup.drained();
    assert.deepEqual(setup.texts, ["a", "b"]);
  });
});

it("a stateful module loses no message when its flow changes while the target is unavailable", async () => {
  const steps = [{ module: "./changed.mjs" }];
  await using setup = await Setup.start(steps);
  setup.mode = "unavailable";
  await setup.publish("open");
  while ((await setup.running.broker.call("flows", null))[0]?.state !== "retrying") await pollInterval();
  setup.writeFlow(steps, { timeout_seconds: 10 });
  while ((await setup.running.logged()).filter(({ message }) => message === "flow started").length < 2)
    await pollInterval();
  setup.mode = "accepting";
  await setup.drained();
  assert.deepEqual(setup.texts, ["open"]);
});

describe("a retry of a rejected for_each part", () => {
  const nested = [{ for_each: "payload", as: "list" }, { for_each: "list" }];

  it("writes only that part, with its id, also after a failed retry and a restart", async () => {
    await using setup = await Setup.start(nested);
    await setup.publish('{"x":["bad1","a"],"y":["b","bad2"]}');
    await setup.drained();
    await setup.retry();
    await setup.restart();
    assert.equal((await setup.letters()).length, 2);
    setup.mode = "accepting";
    await setup.retry();
    assert.deepEqual(setup.texts, ["a", "b", "bad1", "bad2"]);
    assert.equal(new Set(setup.written.map(({ id }) => id)).size, 4);
    for (const row of setup.rejected) assert.equal(row.id, setup.written.find(({ text }) => text === row.text)?.id);
  });

  it("still concerns only that part after it has failed in an earlier step", async () => {
    await using setup = await Setup.start(nested);
    await setup.publish('[["a","bad"],["b"]]');
    await setup.drained();
    setup.mode = "accepting";
    for (const steps of [
      [{ select: { n: "payload.missing" } }, ...nested],
      nested.toSpliced(1, 1, { for_each: "list.x" }),
      nested,
    ]) {
      setup.writeFlow(steps);
      await setup.restart();
      await setup.retry();
    }
    assert.deepEqual([setup.texts, await setup.letters()], [["a", "b", "bad"], []]);
  });

  it("writes each rejected part of a large message once, from a few shared dead letters", async () => {
    await using setup = await Setup.start([{ for_each: "payload.list" }, { select: { n: "item + 1" } }]);
    const list = Array.from({ length: 600 }, (_, index) => (index % 2 === 0 ? index : "x"));
    await setup.publish(JSON.stringify({ list, padding: " ".repeat(100_000) }));
    assert.equal((await setup.letters()).length, 3);
    setup.writeFlow([{ for_each: "payload.list" }, { select: { n: "index + 1" } }]);
    await setup.restart();
    await setup.retry();
    assert.deepEqual([setup.texts.length, new Set(setup.texts).size], [600, 600]);
  });

  it("keeps the device time of a part that has passed a module", async () => {
    const steps = [{ for_each: "payload" }, { time: { from: "item.t" } }, { module: "./pass.mjs" }];
    await using setup = await Setup.start([...steps, { select: { v: "payload.v", t: "at" } }]);
    await setup.publish('[{"v":"a","t":1767225600},{"v":"bad","t":1767225600123456789}]');
    await setup.drained();
    setup.mode = "accepting";
    await setup.retry();
    const expected = ['{"v":"a","t":"2026-01-01T00:00:00.000Z"}', '{"v":"bad","t":"2026-01-01T00:00:00.123456789Z"}'];
    assert.deepEqual(setup.texts, expected);
  });
});

it("a retried dead letter does not reuse the Idempotency-Key of the rejected request", async () => {
  await using setup = await Setup.start([]);
  await setup.publish("bad");
  await setup.drained();
  await setup.retry();
  assert.deepEqual([setup.keys.length, new Set(setup.keys).size], [2, 2]);
});

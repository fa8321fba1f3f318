// The same failures against a queue, a consumer group and a flow.
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { connectAsync, type IClientOptions } from "mqtt";
import { startTestApi } from "../../kit/api-under-test.ts";
import { startHttpServer } from "../../kit/http-server.ts";
import { RawClient, shardsUnderTest, temporaryFolder } from "../../kit/mod.ts";
import { numbers, publishAll } from "../../kit/streams-under-test.ts";
import { eventually } from "../cluster/cluster-processes.ts";

const filter = "t/#";

/** `keeps` lists a skipped message. A flow has no `subscription`, and writes to a web server. */
const consumers = [
  {
    kind: "queue",
    path: "/queues/c",
    subscription: "$queue/c",
    keeps: "/queues/c/dead-letters",
    config: { queues: { c: { filter, order_by: "topic", retry_delay_seconds: 600 } } },
  },
  {
    kind: "consumer group",
    path: "/streams/s/groups/c",
    subscription: "$share/c/$stream/s@earliest",
    keeps: "/streams/s/messages",
    config: { streams: { s: { filter } } },
  },
  { kind: "flow", path: "/flows/c", subscription: null, keeps: "/flows/c/dead-letters", config: {} },
] as const;

const backlog = numbers(0, 60);
const bystanders = numbers(0, 20).map((text) => `other-${text}`);

/** Publishes the message "bad", a backlog with the same key, and the messages of other keys. */
async function start({ path, subscription, config }: (typeof consumers)[number], failing: "bad" | "all") {
  await using stack = new AsyncDisposableStack();
  const state = { failing: failing as "bad" | "all" | "none", finished: [] as string[] };
  const handle = (texts: readonly string[]): boolean => {
    const fails = state.failing === "all" || texts.includes(state.failing);
    if (!fails) state.finished.push(...texts);
    return !fails;
  };
  const server = stack.use(
    await startHttpServer(({ body }) => ({ status: handle(JSON.parse(body) as string[]) ? 200 : 500, body: "" })),
  );
  const flows_dir = temporaryFolder("failure-flows");
  mkdirSync(join(flows_dir, "connections"));
  writeFileSync(join(flows_dir, "connections/web.yaml"), JSON.stringify({ http: { url: server.url } }));
  // The backlog is longer than the batches that the flow reads ahead.
  const flow = { from: [filter], to: { connection: "web", body: "text" }, batch: { messages: 8 } };
  writeFileSync(join(flows_dir, "c.yaml"), JSON.stringify(flow));
  const store = { durability: "local", data_dir: temporaryFolder("failures"), shards: shardsUnderTest() } as const;
  const open = () => startTestApi({ ...store, ...config, ...(subscription === null && { flows_dir }) });
  let api = await open();
  stack.defer(() => api[Symbol.asyncDispose]());
  const startWorker = async (): Promise<void> => {
    if (subscription === null) return;
    const options: IClientOptions = {
      protocolVersion: 5,
      reconnectPeriod: 0,
      customHandleAcks: (_topic, payload, _packet, done) => done(handle([payload.toString()]) ? 0 : 0x80),
    };
    // With retries allowed, MQTT.js never settles the promise if the broker closes the connection.
    const worker = await connectAsync(`mqtt://${api.admin.host}:${api.admin.port}`, options, false);
    worker.on("error", () => worker.end(true));
    await worker.subscribeAsync(subscription, { qos: 1 });
  };
  await startWorker();
  await publishAll(await RawClient.connected(api.admin, 5), [
    ...["bad", ...backlog].map((text) => ["t/key", text] as const),
    ...bystanders.map((text) => [`t/${text}`, text] as const),
  ]);
  const resources = stack.move();
  const items = async (list = `${path}/failures`) => (await api.json(list))["items"] as Record<string, unknown>[];
  const ofOthers = (text: string): boolean => text.startsWith("other");
  return {
    state,
    items,
    post: async (action: "retry" | "skip") => (await api.json(`${path}/${action}`, { method: "POST" }))["messages"],
    health: async () => (await fetch(`${api.admin.url}/health`)).text(),
    /** Waits until all other keys, and exactly these messages of the failing key, are finished. */
    finishes: (expected: readonly string[]) =>
      eventually(() => {
        assert.deepEqual(new Set(state.finished.filter(ofOthers)), new Set(bystanders));
        assert.deepEqual(
          state.finished.filter((text) => !ofOthers(text)),
          expected,
        );
      }),
    async restart(): Promise<void> {
      await api[Symbol.asyncDispose]();
      api = await open();
      await startWorker();
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

// The brokers share one event loop, so many simultaneous starts would exceed their connect timeouts.
describe("the failure policy", { concurrency: 4 }, () => {
  for (const consumer of consumers) {
    const { kind, keeps } = consumer;

    for (const restarts of [false, true]) {
      it(`a ${kind} holds back only the failing key, and recovers in order${restarts ? " after a restart" : ""}`, async () => {
        await using site = await start(consumer, "bad");
        await site.finishes([]);
        await eventually(async () => {
          const listed = (await site.items()).map(({ topic, state, heldBack }) => [topic, state, heldBack]);
          assert.deepEqual(listed, [["t/key", "retrying", backlog.length]]);
          assert.match(await site.health(), new RegExp(`${kind} (?:s/)?c: messages are failing`));
        });
        if (restarts) await site.restart();
        site.state.failing = "none";
        await site.post("retry");
        await site.finishes(["bad", ...backlog]);
        await eventually(async () => assert.doesNotMatch(await site.health(), /messages are failing/));
      });
    }

    it(`a ${kind} continues with the key after a skip, and keeps the skipped message`, async () => {
      await using site = await start(consumer, "bad");
      await site.finishes([]);
      await eventually(async () => assert.equal(await site.post("skip"), 1));
      await site.finishes(backlog);
      assert.equal((await site.items(keeps))[0]?.["payload"], kind === "flow" ? btoa("bad") : "bad");
      if (kind === "consumer group") return;
      site.state.failing = "none";
      assert.equal(await site.post("retry"), 1);
      await site.finishes([...backlog, "bad"]);
    });

    it(`a ${kind} loses nothing in an outage`, async () => {
      await using site = await start(consumer, "all");
      await eventually(async () => assert.ok((await site.items()).length > (kind === "flow" ? 1 : bystanders.length)));
      site.state.failing = "none";
      await site.post("retry");
      await site.finishes(["bad", ...backlog]);
      await eventually(async () => assert.deepEqual(await site.items(), []));
    });
  }
});

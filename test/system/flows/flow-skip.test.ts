// `akasa flows skip`, with a web server that fails on certain messages.
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { akasaMain } from "../../kit/akasa-main.ts";
import { startTestApi } from "../../kit/api-under-test.ts";
import { startHttpServer } from "../../kit/http-server.ts";
import { freePort, RawClient, run, temporaryFolder } from "../../kit/mod.ts";
import { until } from "./bridge-site.ts";

/** Starts the flow `orders` with one batch of payloads. Its server responds with `status` to the word "bad". */
async function start(payloads: readonly string[], { status = 500, to = {}, more = {}, url = "" } = {}) {
  await using stack = new AsyncDisposableStack();
  const sink = { stored: [] as string[], isFixed: false };
  const server = stack.use(
    await startHttpServer(({ body, headers }) => {
      if (body.includes("bad") && !sink.isFixed) return { status, body: "" };
      sink.stored.push(...(headers["content-type"] === "application/json" ? (JSON.parse(body) as string[]) : [body]));
      return { body: "" };
    }),
  );
  const flows_dir = temporaryFolder("flow-skip");
  mkdirSync(join(flows_dir, "connections"));
  writeFileSync(join(flows_dir, "connections/web.yaml"), JSON.stringify({ http: { url: url || server.url } }));
  const batch = { messages: payloads.length, milliseconds: 10_000 };
  const flow = { from: ["orders"], to: { connection: "web", body: "text", ...to }, batch, ...more };
  writeFileSync(join(flows_dir, "orders.yaml"), JSON.stringify(flow));
  const api = stack.use(await startTestApi({ flows_dir }));
  const client = await RawClient.connected(api.admin, 5);
  const items = async (path: string) => (await api.json(path))["items"] as Record<string, string | number>[];
  const state = async () => (await items("/flows"))[0]?.["state"];
  const send = async (texts: readonly string[]): Promise<void> => {
    for (const text of texts) await client.publishAcked("orders", text, { qos: 1 });
    await until("the flow is blocked", async () => (await state()) !== "running");
  };
  await send(payloads);
  const resources = stack.move();
  return {
    sink,
    async command(): Promise<string> {
      const args = [akasaMain, "flows", "skip", "orders", "--url", api.admin.url, "--key", api.keys.operator];
      return (await run(process.execPath, args).finished).output;
    },
    state,
    send,
    async skip(): Promise<unknown> {
      const response = await api.request("/flows/orders/skip", { method: "POST" });
      const { messages, detail } = (await response.json()) as { messages?: number; detail?: string };
      return [response.status, messages ?? detail];
    },
    async letters(): Promise<string[]> {
      const letters = await items("/flows/orders/dead-letters");
      return letters.map(({ payload, reason }) => `${atob(String(payload))}: ${reason}`);
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

describe("skipping a message", () => {
  for (const format of ["json", "single"]) {
    it(`makes only the cause a dead letter (format ${format})`, async () => {
      await using flow = await start(["1", "2", "3", "bad", "4"], { to: { format } });
      assert.deepEqual(await flow.skip(), [200, 1]);
      assert.deepEqual(flow.sink.stored, ["1", "2", "3", "4"]);
      assert.deepEqual(await flow.letters(), ["bad: skipped by an operator: HTTP 500"]);
      assert.equal(await flow.state(), "running");
      assert.deepEqual(await flow.skip(), [409, "the flow is not retrying a failed write"]);
    });
  }

  it("is available as a command", async () => {
    await using flow = await start(["bad", "1"]);
    assert.deepEqual([await flow.command(), flow.sink.stored], ["1 message skipped as a dead letter\n", ["1"]]);
  });

  it("skips one message for each request", async () => {
    await using flow = await start(["bad a", "1", "bad b", "2"], { status: 409 });
    assert.deepEqual([await flow.skip(), await flow.state(), flow.sink.stored], [[200, 1], "retrying", ["1"]]);
    assert.deepEqual([await flow.skip(), await flow.state(), flow.sink.stored], [[200, 1], "running", ["1", "2"]]);
    assert.equal((await flow.letters()).length, 2);
  });

  it("skips nothing, now or later, if the write succeeds this time", async () => {
    // This status is retried only after a minute.
    await using flow = await start(["bad a"], { status: 403 });
    flow.sink.isFixed = true;
    assert.deepEqual(await flow.skip(), [200, 0]);
    flow.sink.isFixed = false;
    await flow.send(["bad b"]);
    assert.deepEqual([flow.sink.stored, await flow.letters()], [["bad a"], []]);
  });

  it("is refused if the dead letter would be dropped", async () => {
    await using flow = await start(["bad a"], { more: { dead_letters: { messages: 1 } } });
    await flow.skip();
    await flow.send(["bad b"]);
    assert.match(String(await flow.skip()), /^409,the dead-letter queue is full/);
  });

  it("is refused while the server is down", async () => {
    await using flow = await start(["1"], { url: `http://127.0.0.1:${await freePort()}` });
    assert.match(String(await flow.skip()), /^409,the flow cannot connect/);
    assert.deepEqual(await flow.letters(), []);
  });

  it("is refused if the sink cannot be opened", async () => {
    await using flow = await start(["1"], { to: { path: "/a/../b" } });
    assert.match(String(await flow.skip()), /^409,the flow cannot connect/);
  });
});

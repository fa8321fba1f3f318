import assert from "node:assert/strict";
import { test } from "node:test";
import { createBroker } from "akasa";
import { plugin } from "./plugin.js";

test("publishes the number of matching messages", { timeout: 60_000 }, async (t) => {
  const plugins = [{ plugin, options: { filter: "meters/#" } }];
  const broker = createBroker({ listeners: { mqtt: { addr: "127.0.0.1:0" } } }, { plugins });
  t.after(() => broker.stop());
  await broker.start();
  const count = Promise.withResolvers();
  await broker.subscribe("my-plugin/count", ({ payload }) => count.resolve(payload.toString()));
  await broker.publish({ topic: "meters/7", payload: "21.5" });
  assert.equal(await count.promise, "1");
});

import assert from "node:assert/strict";
import { it } from "node:test";

import { ManualClock, silentLogger } from "../../../foundation/base/mod.ts";
import type { FlowDefinition } from "../definition/flow-definition.ts";
import { IncomingFlow } from "./incoming-flow.ts";

const definition: FlowDefinition = {
  name: "uplinks",
  from: [],
  source: { connection: null, topics: [], qos: 1 },
  steps: [],
  connection: { name: "", system: "broker", settings: {} },
  target: {},
  batch: { messages: 1000, bytes: 10_000, milliseconds: 20 },
  queue: { messages: 10_000, bytes: 1e9, when_full: "refuse" },
  paused: false,
  dead_letters: { messages: 10, pause_after: 100 },
  timeout_seconds: 30,
};

const message = { payload: Buffer.from("1"), contentType: "" };
const published = { written: 1, filtered: 0, expired: [], dead: [] };

it("messages of programs do not pile up while this broker refuses them: the programs send them again", async () => {
  let sent = 0;
  const clock = new ManualClock();
  const dependencies = { send: () => void sent++, control: () => {}, clock, logger: silentLogger };
  const flow = new IncomingFlow(definition, dependencies);
  const first = flow.send(message);
  flow.onUpdate({ state: "retrying", error: "its store is full", nextTryMilliseconds: 100 });
  assert.equal((await flow.send(message)).outcome, "later");
  assert.equal(sent, 1);
  flow.onUpdate({ state: "running" });
  flow.done(published);
  assert.equal((await first).outcome, "published");
  const next = flow.send(message);
  flow.done(published);
  assert.equal((await next).outcome, "published");
});

it("the retries of an HTTP sender are not queued behind its overdue message", async () => {
  let sent = 0;
  const clock = new ManualClock();
  const flow = new IncomingFlow(definition, {
    send: () => void sent++,
    control: () => {},
    clock,
    logger: silentLogger,
  });
  const first = flow.send(message);
  clock.advance(8000);
  const retry = flow.send(message);
  flow.done(published);
  void flow.send(message);
  assert.equal(sent, 2);
  assert.deepEqual([(await first).outcome, (await retry).outcome], ["later", "later"]);
});

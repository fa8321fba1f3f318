import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { it, type TestContext } from "node:test";
import { Worker } from "node:worker_threads";

import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { rule, type RuleOptions } from "../../../processing/builtins/mod.ts";
import { isRuleHooks, stopHooks } from "../../../mqtt/hooks/mod.ts";
import { countingModule } from "../../../../test/fixtures/rules/counting-module.ts";
import { textModule } from "../../../../test/fixtures/rules/text-module.ts";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import { useBuiltThreads } from "../../../../test/kit/built-threads.ts";

useBuiltThreads();

function moduleFile(bytes: Uint8Array): string {
  const file = join(temporaryFolder("rule-batches"), "guard.wasm");
  writeFileSync(file, bytes);
  return file;
}

async function start(t: TestContext, ...rules: readonly RuleOptions[]) {
  const hooks = (await Promise.all(rules.map((options) => rule(options)))).filter(isRuleHooks);
  const broker = new MemoryBroker({}, { hooks });
  for (const one of hooks) await one.start?.(broker.actions);
  t.after(() => stopHooks(broker.hooks).then(() => broker[Symbol.asyncDispose]()));
  const [publisher, subscriber] = [broker.stream(), broker.stream()];
  publisher.connect("p");
  subscriber.connect("s");
  subscriber.subscribe("#");
  await broker.settled();
  /** Publishes numbered messages without waiting. Returns the topic and the number of each delivered message. */
  const send = async (topics: readonly string[], properties = {}): Promise<string[]> => {
    for (const [index, topic] of topics.entries()) publisher.publish(topic, String(index), { qos: 1, properties });
    for (let acks = 0; acks < topics.length; acks += publisher.take().filter(({ type }) => type === "puback").length)
      await broker.settled();
    return subscriber
      .take()
      .flatMap((packet) =>
        packet.type === "publish" ? `${packet.topic} ${Buffer.from(packet.payload).toString()}` : [],
      );
  };
  const report = async () => {
    await hooks[0]?.ready();
    return hooks[0]?.report();
  };
  return { send, report };
}

it("one publisher's messages share batches, and a later rule and the subscriber get them in order", async (t) => {
  const { send } = await start(
    t,
    { filter: "a", wasm: moduleFile(textModule({})), thread: true },
    { wasm: moduleFile(countingModule("n")) },
  );
  const { mock } = t.mock.method(Worker.prototype, "postMessage");
  const topics = Array.from({ length: 300 }, (_, index) => (index % 3 === 0 ? "b" : "a"));
  assert.deepEqual(
    await send(topics),
    topics.map((_, index) => `n${(index + 1) % 10} ${index}`),
  );
  assert.ok(mock.callCount() <= 20, `${mock.callCount()} round trips`);
});

it("a module sees no message of a batch that is refused before the rules", async (t) => {
  const { send } = await start(t, { filter: ["a", "$SYS/#"], wasm: moduleFile(countingModule("n")), thread: true });
  assert.deepEqual(await send(["a", "a", "b", "a", "$SYS/a", "a"]), ["n1 0", "n2 1", "b 2", "n3 3", "n4 5"]);
});

it("a rule sees the right topic while a batch changes a topic alias", async (t) => {
  const { send } = await start(
    t,
    { filter: "a", wasm: moduleFile(countingModule("n")), thread: true },
    { filter: "b", drop_unless: "false" },
  );
  assert.deepEqual(await send(["a", "", "", "b", "", "a", ""], { topicAlias: 1 }), [
    "n1 0",
    "n2 1",
    "n3 2",
    "n4 5",
    "n5 6",
  ]);
});

it("the circuit breaker applies within a batch", async (t) => {
  const { send, report } = await start(t, {
    filter: "a",
    wasm: moduleFile(textModule({ run: "unreachable" })),
    thread: true,
  });
  assert.deepEqual(await send([..."a".repeat(50).split(""), "b"]), ["b 50"]);
  assert.partialDeepStrictEqual(await report(), { counts: { failed: 10, skipped: 40, refused: 50 } });
});

it("the shadow of a module in a thread is compared, and changes nothing", async (t) => {
  const shadow = textModule({
    run: "(select (i64.const 0) (i64.const -1) (i32.eq (i32.load8_u (i32.load offset=32 (local.get $at))) (i32.const 49)))",
  });
  const { send, report } = await start(t, {
    wasm: moduleFile(textModule({})),
    shadow: moduleFile(shadow),
    thread: true,
  });
  assert.deepEqual(await send(["a", "b", "c"]), ["a 0", "b 1", "c 2"]);
  const differences = [{ topic: "b", payload: "1", live: "passed", shadow: "dropped" }];
  assert.partialDeepStrictEqual(await report(), { comparison: { equal: 2, different: 1, differences } });
});

it("a large module gets a thread, unless the rule forbids that", async () => {
  // An unnamed custom section of 2 MiB.
  const wasm = moduleFile(Buffer.concat([textModule({}), Buffer.of(0, 0x80, 0x80, 0x80, 1), Buffer.alloc(2 ** 21)]));
  const rules = await Promise.all([rule({ wasm }), rule({ wasm, thread: false })]);
  assert.deepEqual(
    rules.filter(isRuleHooks).map(({ threadMilliseconds }) => threadMilliseconds !== null),
    [true, false],
  );
});

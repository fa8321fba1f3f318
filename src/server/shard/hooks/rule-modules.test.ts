import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it, type TestContext } from "node:test";

import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { silentLogger, systemClock } from "../../../foundation/base/mod.ts";
import { rule, type RuleOptions } from "../../../processing/builtins/mod.ts";
import { type Hooks, replaceHooks, stopHooks } from "../../../mqtt/hooks/mod.ts";
import { countingModule } from "../../../../test/fixtures/rules/counting-module.ts";
import { textModule } from "../../../../test/fixtures/rules/text-module.ts";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import { useBuiltThreads } from "../../../../test/kit/built-threads.ts";

useBuiltThreads();

/** The first byte of the payload selects the work: a digit uses that many million units of fuel. */
const worker = textModule({
  run: `(local $byte i32) (local $left i32)
    (local.set $byte (i32.load8_u (i32.load offset=32 (local.get $at))))
    (if (i32.eq (local.get $byte) (i32.const 108)) (then (loop $forever (br $forever))))
    (if (i32.eq (local.get $byte) (i32.const 109)) (then (drop (memory.grow (i32.const 9000))) (unreachable)))
    (if (i32.gt_u (local.get $byte) (i32.const 57)) (then (unreachable)))
    (local.set $left (i32.mul (i32.sub (local.get $byte) (i32.const 48)) (i32.const 50000)))
    (loop $again (br_if $again (i32.gt_s (local.tee $left (i32.sub (local.get $left) (i32.const 1))) (i32.const 0))))
    (i64.const -1)`,
});

function moduleFile(bytes: Uint8Array): string {
  const file = join(temporaryFolder("rule-modules"), "guard.wasm");
  writeFileSync(file, bytes);
  return file;
}

async function start(t: TestContext, options: RuleOptions, earlier: readonly Hooks[] = []) {
  const hooks = await rule({ filter: "a", ...options });
  const problems: string[] = [];
  const warn = (_: string, fields?: Record<string, unknown>): void => void problems.push(String(fields?.["problem"]));
  const broker = new MemoryBroker({}, { hooks: [...earlier, hooks], logger: { ...silentLogger, warn } });
  await hooks.start?.(broker.actions);
  t.after(() => stopHooks(broker.hooks).then(() => broker[Symbol.asyncDispose]()));
  const [publisher, subscriber] = [broker.stream(), broker.stream()];
  publisher.connect("p");
  subscriber.connect("s");
  subscriber.subscribe("#");
  await broker.settled();
  /** Publishes one message per character. Returns + for each accepted message, and - for each refused message. */
  const send = async (payloads: string): Promise<string> => {
    for (const payload of payloads) publisher.publish("a", payload, { qos: 1 });
    let results = "";
    while (results.length < payloads.length) {
      await broker.settled();
      for (const packet of publisher.take())
        if (packet.type === "puback") results += packet.reasonCode < 0x80 ? "+" : "-";
    }
    return results;
  };
  const topics = (): string[] =>
    subscriber.take().flatMap((packet) => (packet.type === "publish" ? [packet.topic] : []));
  return { broker, subscriber, problems, send, topics };
}

/** A module reads the clock after every 32,768 units of fuel. Each unit then takes a nanosecond, as on a slow CPU. */
function timeByFuel(t: TestContext): { readonly milliseconds: number } {
  const [began, used] = [systemClock.now(), { milliseconds: 0 }];
  t.mock.method(systemClock, "now", () => began + (used.milliseconds += 0.033));
  t.mock.method(process, "threadCpuUsage", () => ({ user: used.milliseconds * 1000, system: 0 }));
  return used;
}

describe("the default fuel of a rule", () => {
  it("allows occasional expensive messages", async (t) => {
    const { send } = await start(t, { wasm: moduleFile(worker) });
    timeByFuel(t);
    assert.equal(await send("9000000".repeat(4)), "+".repeat(28));
  });

  it("limits the average, however many cheap messages came first", async (t) => {
    const { send } = await start(t, { wasm: moduleFile(worker) });
    timeByFuel(t);
    assert.equal(await send(`${"0".repeat(20)}990`), `${"+".repeat(21)}-+`);
  });

  it("stops an endless loop within milliseconds", async (t) => {
    const { send } = await start(t, { wasm: moduleFile(worker) });
    const used = timeByFuel(t);
    assert.equal(await send("lllllllll0"), "---------+");
    const milliseconds = used.milliseconds / 9;
    assert.ok(milliseconds > 0.5 && milliseconds < 20, `${milliseconds} ms per message`);
  });
});

for (const thread of [false, true]) {
  it(`a failing module logs each cause once with its remedy, and recovers (thread: ${thread})`, async (t) => {
    const { send, problems } = await start(t, { wasm: moduleFile(worker), fuel: 100_000, memory_mb: 8, thread });
    assert.equal(await send("llmx0"), "----+");
    assert.deepEqual(problems, [
      "the module ran out of fuel; look for an endless loop, or raise `fuel` (now 100000)",
      "the module ran out of memory; raise `memory_mb` (now 8)",
      "the module trapped: unreachable; reproduce the failure with `akasa rules test`, and fix the module",
    ]);
  });
}

describe("a module in its own thread", () => {
  for (const earlier of [[], [{ beforePublish: () => Promise.resolve() }]]) {
    it(`delays only its publishers, beyond the hook timeout, after ${earlier.length} asynchronous hooks`, async (t) => {
      const { broker, subscriber, send, topics } = await start(t, { wasm: moduleFile(worker), thread: true }, earlier);
      // The module waits for its predecessor's state, which holds its queue for as long as the test needs.
      const state = Promise.withResolvers<null>();
      broker.hooks.modules.at(-1)?.hooks.takeOver?.(state.promise);
      const results = send("999");
      subscriber.publish("bystander", "");
      await broker.settled();
      for (let second = 0; second < 10; second++) await broker.advance(1);
      assert.deepEqual(topics(), ["bystander"]);
      state.resolve(null);
      assert.equal(await results, "+++");
    });
  }

  for (const thread of [true, false]) {
    it(`hands its state over when the configuration is reloaded with thread: ${thread}`, async (t) => {
      const { broker, send, topics } = await start(t, { wasm: moduleFile(countingModule("a")), thread: true });
      await send("00");
      const hooks = await rule({ wasm: moduleFile(countingModule("b")), thread });
      await replaceHooks(broker.hooks, [{ name: "akasa:rule", hooks }]);
      await send("00");
      assert.deepEqual(topics(), ["a1", "a2", "b3", "b4"]);
    });
  }
});

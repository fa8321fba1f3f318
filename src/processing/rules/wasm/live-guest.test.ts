import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import type { Worker } from "node:worker_threads";

import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { ManualClock, nextTurn, silentLogger } from "../../../foundation/base/mod.ts";
import { textModule } from "../../../../test/fixtures/rules/text-module.ts";
import type { GuestMessage } from "./guest-message.ts";
import { LiveGuest } from "./live-guest.ts";
import { compiledHereMax } from "./read-module.ts";
import { WebAssembly } from "./web-assembly.ts";

const limits = { fuel: 100_000, startFuel: 1_000_000, memoryMegabytes: 16 };
const output = { messages: 1, bytes: 100 };

const nothing = Buffer.alloc(0);

const message: GuestMessage = {
  id: 0,
  at: 0,
  topic: "a",
  payload: nothing,
  payloadStart: 0,
  payloadEnd: 0,
  properties: nothing,
  publisherId: "c",
  qos: 0,
  retain: false,
  expirySeconds: -1,
};

function open(bytes: Uint8Array): Promise<LiveGuest> {
  const file = join(temporaryFolder("guest"), "rule.wasm");
  writeFileSync(file, bytes);
  return LiveGuest.open({ file, name: "module", limits, output });
}

describe("a guest in a file", () => {
  const data = `(data (i32.const 4096) "${"x".repeat(compiledHereMax)}")`;

  it("is compiled in another thread if it is large, so that clients do not wait", async (t) => {
    t.mock.method(WebAssembly, "Module", () => assert.fail("it is compiled here"));
    const guest = await open(textModule({ memory: "4", more: data, run: "i64.const 0" }));
    assert.deepEqual(guest.run([message], { clock: new ManualClock(), logger: silentLogger }), []);
  });

  it("is started only once when it is small, and no memory is looked through", async (t) => {
    const instances = t.mock.method(WebAssembly, "Instance");
    await open(textModule({ memory: "256" }));
    assert.equal(instances.mock.callCount(), 1);
  });

  it("blocks no client if its start never ends", async () => {
    const forever = textModule({ more: "(func $begin (loop $again (br $again))) (start $begin)" });
    const file = join(temporaryFolder("guest"), "rule.wasm");
    writeFileSync(file, forever);
    const before = process.threadCpuUsage();
    const opening = LiveGuest.open({ file, name: "module", limits: { ...limits, startFuel: 300_000_000 }, output });
    await assert.rejects(opening, { message: /failed to start: the module ran out of fuel$/ });
    // Here, so many units take about a second.
    assert.ok(process.threadCpuUsage(before).user < 300_000);
  });

  it("resumes from the state in which another thread started it, so that its first message does not wait", async () => {
    /** Takes a tenth of a second or two, and leaves traces in a global, in its memory and in the size of that. */
    const starting = `(global $ready (mut i32) (i32.const 0)) (global $left (mut i64) (i64.const 5000000))
      (func $begin
        (loop $again
          (global.set $left (i64.sub (global.get $left) (i64.const 1)))
          (br_if $again (i64.ne (global.get $left) (i64.const 0))))
        (drop (memory.grow (i32.const 2)))
        (i32.store (i32.const 150000) (i32.const 7))
        (global.set $ready (i32.const 1)))
      (start $begin)`;
    const isReady = `(i32.and (global.get $ready) (i32.eq (i32.load (i32.const 150000)) (i32.const 7)))`;
    const run = `(if ${isReady} (then (return (i64.const 0)))) (i64.const -1)`;
    const file = join(temporaryFolder("guest"), "rule.wasm");
    writeFileSync(file, textModule({ more: starting, run }));
    const guest = await LiveGuest.open({ file, name: "module", limits: { ...limits, startFuel: 300_000_000 }, output });
    const services = { clock: new ManualClock(), logger: silentLogger };
    for (let count = 0; count < 3; count++) {
      const before = process.threadCpuUsage();
      assert.deepEqual(guest.run([message], services), []);
      // Microseconds: much less than it takes to start, also beside a collection of garbage.
      assert.ok(process.threadCpuUsage(before).user < 50_000);
      guest.discard();
    }
  });

  it("is not started by a thread all the time while it fails with each message", async (t) => {
    const guest = await open(textModule({ memory: "4", more: data, run: "unreachable" }));
    const threads: Promise<unknown>[] = [];
    const note = (worker: Worker): void => void threads.push(once(worker, "exit"));
    process.on("worker", note);
    t.after(() => process.off("worker", note));
    const clock = new ManualClock();
    const fail = async (): Promise<void> => {
      const before = threads.length;
      assert.throws(() => guest.run([message], { clock, logger: silentLogger }));
      // Of a thread the process hears a moment later, and the next one would begin when this one is done.
      await new Promise((resolve) => setImmediate(resolve));
      if (threads.length > before) await threads.at(-1);
    };
    for (let count = 0; count < 3; count++) await fail();
    assert.equal(threads.length, 1);
    clock.advance(60_000);
    // The instance that the first thread was for may still be in the making.
    while (threads.length === 1) await fail();
    assert.equal(threads.length, 2);
  });

  it("draws different random numbers after a restart, even if it is too large to be prestarted", async () => {
    const more = `(import "env" "seed" (func $seed (result f64)))
      (func $begin
        (memory.fill (i32.const 65536) (i32.const 1) (i32.const 17000000))
        (f64.store (i32.const 16) (call $seed)))
      (start $begin)`;
    // Its answer is one message with these eight bytes as payload.
    const run = `(i32.store (i32.const 8192) (i32.const 1))
      (i32.store8 (i32.const 8200) (i32.const 1))
      (i32.store (i32.const 8212) (i32.const 16))
      (i32.store (i32.const 8216) (i32.const 8))
      (i64.or (i64.shl (i64.const 8192) (i64.const 32)) (i64.const 44))`;
    const file = join(temporaryFolder("guest"), "rule.wasm");
    writeFileSync(file, textModule({ memory: "400", more, run }));
    const large = { fuel: 100_000, startFuel: 300_000_000, memoryMegabytes: 32 };
    const guest = await LiveGuest.open({ file, name: "module", limits: large, output });
    const services = { clock: new ManualClock(), logger: silentLogger };
    const began = new Promise<Worker>((resolve) => process.once("worker", resolve));
    const numbers = (): string => guest.run([message], services)?.[0]?.payload?.toString("hex") ?? "";
    const first = numbers();
    assert.notEqual(first, "");
    await once(await began, "exit");
    // On a busy machine, the result and the exit of the thread arrive together, and this test would continue first.
    await nextTurn();
    guest.discard();
    assert.notEqual(numbers(), first);
  });

  it("has an instance ready for its first message, and for the next one after a failure", async (t) => {
    const fails = "(if (i32.eq (i32.load offset=36 (local.get $at)) (i32.const 1)) (then (unreachable)))";
    const guest = await open(textModule({ memory: "4", more: data, run: `${fails} (i64.const 0)` }));
    const services = { clock: new ManualClock(), logger: silentLogger };
    await guest.watch(services);
    const instances = t.mock.method(WebAssembly, "Instance");
    const none = (): void => assert.equal(instances.mock.callCount(), 0);
    assert.deepEqual(guest.run([message], services), []);
    none();
    while (instances.mock.callCount() === 0) await new Promise((resolve) => setImmediate(resolve));
    // What is left of making it are some steps, one in each turn.
    for (let turn = 0; turn < 100; turn++) await new Promise((resolve) => setImmediate(resolve));
    instances.mock.resetCalls();
    assert.throws(() => guest.run([{ ...message, payload: Buffer.from("x"), payloadEnd: 1 }], services));
    assert.deepEqual(guest.run([message], services), []);
    none();
    guest.close();
  });

  const skip = existsSync("/proc/self/smaps") ? false : "only Linux tells which memory it has found";
  it("finds all writable memory preallocated if clients wait for it", { skip }, async () => {
    const file = join(temporaryFolder("guest"), "rule.wasm");
    writeFileSync(file, textModule({ memory: "121" }));
    const guest = await LiveGuest.open({ file, name: "module", limits, output, isOnClientPath: true });
    await guest.watch({ clock: new ManualClock(), logger: silentLogger });
    const kilobytes = 2 * 121 * 64;
    // Of each range of addresses: its size, and how much of it the system has found memory for.
    const ranges = readFileSync("/proc/self/smaps", "utf8").matchAll(/^Size: +(\d+) kB[^]*?^Rss: +(\d+) kB/gmu);
    const found = [...ranges].filter(([, size]) => Number(size) === kilobytes).map(([, , rss]) => Number(rss));
    assert.deepEqual(found, [kilobytes]);
    guest.close();
  });

  it("finds as much memory ready as it asks for with its first message", async () => {
    const run = `(if (i32.eq (memory.size) (i32.const 1))
        (then (if (i32.eq (memory.grow (i32.const 100)) (i32.const -1)) (then (unreachable)))))
      (i64.const 0)`;
    const file = join(temporaryFolder("guest"), "rule.wasm");
    writeFileSync(file, textModule({ run }));
    const guest = await LiveGuest.open({ file, name: "module", limits, output, isOnClientPath: true });
    const services = { clock: new ManualClock(), logger: silentLogger };
    await guest.watch(services);
    assert.deepEqual(guest.run([message], services), []);
    guest.close();
  });

  it("may take long to start even if it changes tables, of which there is no image", async () => {
    const more = `(table $table 1 funcref) (global $left (mut i32) (i32.const 100000))
      (func $begin
        (table.set $table (i32.const 0) (ref.null func))
        (loop $again
          (global.set $left (i32.sub (global.get $left) (i32.const 1)))
          (br_if $again (global.get $left))))
      (start $begin)`;
    const file = join(temporaryFolder("guest"), "rule.wasm");
    writeFileSync(file, textModule({ more }));
    const guest = await LiveGuest.open({ file, name: "module", limits, output, isOnClientPath: true });
    assert.equal(guest.run([message], { clock: new ManualClock(), logger: silentLogger }), null);
  });

  it("asks messages to wait for its next instance, if it has failed and takes long to copy", async () => {
    const fill = `(func $begin (memory.fill (i32.const 0) (i32.const 1) (i32.const 8000000))) (start $begin)`;
    const file = join(temporaryFolder("guest"), "rule.wasm");
    writeFileSync(file, textModule({ memory: "128", more: fill, run: "unreachable" }));
    const large = { ...limits, startFuel: 300_000_000 };
    const guest = await LiveGuest.open({ file, name: "module", limits: large, output, isOnClientPath: true });
    const services = { clock: new ManualClock(), logger: silentLogger };
    await guest.watch(services);
    assert.throws(() => guest.run([message], services), { reason: "trap" });
    // Not until a thread has started it anew: there is an image to go on from.
    for (let count = 0; count < 3; count++) {
      await (guest.nextInstance ?? assert.fail("no instance is being prepared"));
      assert.equal(guest.nextInstance, null);
      assert.throws(() => guest.run([message], services), { reason: "trap" });
    }
    guest.close();
  });

  it("is refused with the reason, wherever it is compiled", async () => {
    for (const more of [data, ""]) {
      const broken = textModule({ memory: "4", more: `(func $begin (unreachable)) (start $begin) ${more}` });
      await assert.rejects(open(broken), {
        code: "file_malformed",
        message: /rule\.wasm failed to start: unreachable$/,
      });
    }
  });
});

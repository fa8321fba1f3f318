import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import type { Worker } from "node:worker_threads";

import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { ManualClock, nextTurn, silentLogger } from "../../../foundation/base/mod.ts";
import { textModule } from "../../../../test/fixtures/rules/text-module.ts";
import { Guest } from "./guest.ts";
import type { GuestMessage } from "./guest-message.ts";
import { LiveGuest } from "./live-guest.ts";
import { compiledHereMax } from "./read-module.ts";
import { WebAssembly } from "./web-assembly.ts";
import { useBuiltThreads } from "../../../../test/kit/built-threads.ts";

useBuiltThreads();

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

  it("blocks no client if its start never ends", async (t) => {
    const forever = textModule({ more: "(func $begin (loop $again (br $again))) (start $begin)" });
    const file = join(temporaryFolder("guest"), "rule.wasm");
    writeFileSync(file, forever);
    const starts = t.mock.method(Guest, "start").mock;
    const opening = LiveGuest.open({ file, name: "module", limits: { ...limits, startFuel: 300_000_000 }, output });
    await assert.rejects(opening, { message: /failed to start: the module ran out of fuel$/ });
    const fuelOnThisThread = starts.calls.map(({ arguments: [program] }) => program.limits.startFuel);
    assert.deepEqual(fuelOnThisThread, [100_000]);
  });

  it("resumes from the state in which another thread started it, so that its first message does not wait", async (t) => {
    /** Takes a tenth of a second or two, and leaves traces in a global, in its memory and in the size of that. */
    const starting = `(import "akasa_1" "now" (func $now (result f64)))
      (global $ready (mut i32) (i32.const 0)) (global $left (mut i64) (i64.const 5000000))
      (func $begin
        (loop $again
          (global.set $left (i64.sub (global.get $left) (i64.const 1)))
          (br_if $again (i64.ne (global.get $left) (i64.const 0))))
        (drop (call $now))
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
    const clockReads = t.mock.method(services.clock, "wallTime").mock;
    for (let count = 0; count < 3; count++) {
      assert.deepEqual(guest.run([message], services), []);
      assert.equal(clockReads.callCount(), 0, "the start function has run on this thread");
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
      guest.discard();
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

  it("has an instance ready for its first message, and needs no other after a failure", async (t) => {
    const fails = "(if (i32.eq (i32.load offset=36 (local.get $at)) (i32.const 1)) (then (unreachable)))";
    const guest = await open(textModule({ memory: "4", more: data, run: `${fails} (i64.const 0)` }));
    const services = { clock: new ManualClock(), logger: silentLogger };
    await guest.watch(services);
    const instances = t.mock.method(WebAssembly, "Instance");
    const none = (): void => assert.equal(instances.mock.callCount(), 0);
    assert.deepEqual(guest.run([message], services), []);
    none();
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

/**
 * Counts its calls in a global, sums their times and first payload bytes in memory, and returns the three numbers. It
 * then overwrites its input. After all that, the payload `t` traps, `l` loops and `g` takes 5 MiB.
 */
const summing = textModule({
  alloc: "(select (i32.const 1024) (i32.const 9000) (i32.le_u (local.get $size) (i32.const 4096)))",
  memory: "2",
  more: `(import "akasa_1" "now" (func $now (result f64))) (global $calls (mut f64) (f64.const 0))`,
  run: `(local $byte i32)
    (local.set $byte (i32.load8_u (i32.load offset=32 (local.get $at))))
    (global.set $calls (f64.add (global.get $calls) (f64.const 1)))
    (f64.store (i32.const 16) (global.get $calls))
    (f64.store (i32.const 24) (f64.add (f64.load (i32.const 24)) (call $now)))
    (f64.store (i32.const 32) (f64.add (f64.load (i32.const 32)) (f64.convert_i32_u (local.get $byte))))
    (i32.store8 (i32.load offset=32 (local.get $at)) (i32.const 0))
    (if (i32.eq (local.get $byte) (i32.const 116)) (then (drop (memory.grow (i32.const 1))) (unreachable)))
    (if (i32.eq (local.get $byte) (i32.const 108)) (then (loop $forever (br $forever))))
    (if (i32.eq (local.get $byte) (i32.const 103))
      (then (if (i32.lt_s (memory.grow (i32.const 80)) (i32.const 0)) (then (unreachable)))))
    (i32.store (i32.const 8192) (i32.const 1)) (i32.store8 (i32.const 8200) (i32.const 1))
    (i32.store (i32.const 8212) (i32.const 16)) (i32.store (i32.const 8216) (i32.const 24))
    (i64.or (i64.shl (i64.const 8192) (i64.const 32)) (i64.const 44))`,
});

async function openSumming() {
  const file = join(temporaryFolder("guest"), "rule.wasm");
  writeFileSync(file, summing);
  const guest = await LiveGuest.open({ file, name: "module", limits: { ...limits, pageFuel: 1 }, output });
  const [clock, warnings] = [new ManualClock(), [] as string[]];
  const logger = { ...silentLogger, warn: (line: string) => void warnings.push(line) };
  const send = (text: string): number[] => {
    const results = guest.run([{ ...message, payload: Buffer.from(text), payloadEnd: text.length }], { clock, logger });
    return [0, 8, 16].map((at) => results?.[0]?.payload?.readDoubleLE(at) ?? Number.NaN);
  };
  return { send, clock, warnings };
}

describe("the state of a module", () => {
  it("is as if the failed messages had never arrived", async () => {
    const { send, clock, warnings } = await openSumming();
    let times = 0;
    for (let calls = 1; calls <= 500; calls++) {
      clock.advance(1000);
      times += clock.wallTime();
      // The messages outgrow the input buffer, and fill the log between two failures.
      assert.deepEqual(send("a".repeat(calls * 100)), [calls, times, calls * 97]);
      if (calls % 13 < 2) for (const bad of "tltt") assert.throws(() => send(bad), { name: "GuestTrap" });
    }
    assert.deepEqual(warnings, []);
  });

  it("is discarded with a warning if it makes every message fail", async () => {
    const { send, warnings } = await openSumming();
    for (const calls of [1, 2, 3]) assert.equal(send("g")[0], calls);
    for (const _ of [1, 2]) assert.throws(() => send("g"), { reason: "memory" });
    for (const calls of [1, 2]) assert.equal(send("g")[0], calls);
    assert.deepEqual(warnings, ["WebAssembly module failed; restarting it without its state"]);
  });
});

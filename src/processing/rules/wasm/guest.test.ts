import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { finishNow, type Logger, ManualClock, SeededRandom, silentLogger } from "../../../foundation/base/mod.ts";
import { type ModuleText, textModule } from "../../../../test/fixtures/rules/text-module.ts";
import { Guest, GuestTrap } from "./guest.ts";
import type { GuestMessage, GuestResult } from "./guest-message.ts";
import { compileGuest, moduleBytesMax } from "./guest-module.ts";
import { logLinesMax } from "./host-functions.ts";
import type { ModuleLimits } from "./module-limits.ts";
import { ModuleError } from "./wasm-bytes.ts";
import { WebAssembly } from "./web-assembly.ts";

const limits: ModuleLimits = { fuel: 100_000, startFuel: 1_000_000, memoryMegabytes: 16 };

function guestOf(text: ModuleText, logger: Logger = silentLogger): Guest {
  const program = compileGuest(textModule(text), limits);
  const services = { clock: new ManualClock(), random: new SeededRandom(1), logger };
  return Guest.start(program, services, { messages: 2, bytes: 100 });
}

function message(payload = "hello"): GuestMessage {
  const common = { id: 7, at: 1000, topic: "a/b", publisherId: "c", qos: 1, retain: false, expirySeconds: -1 } as const;
  const bytes = Buffer.from(payload);
  return { ...common, payload: bytes, payloadStart: 0, payloadEnd: bytes.length, properties: Buffer.alloc(0) };
}

function trapOf(text: ModuleText, messages: readonly GuestMessage[] = [message()]): GuestTrap {
  try {
    guestOf(text).run(messages);
  } catch (error) {
    assert.ok(error instanceof GuestTrap, String(error));
    return error;
  }
  assert.fail("the guest did not fail");
}

describe("a guest", () => {
  it("gets the bytes of a message, and its result is read", () => {
    // The payload comes back as the topic; the answer begins at 8192.
    const run = `
      (i32.store (i32.const 8192) (i32.const 1))
      (i32.store8 (i32.const 8200) (i32.const 1))
      (i32.store8 (i32.const 8201) (i32.const 2))
      (i32.store (i32.const 8204) (i32.load offset=32 (local.get $at)))
      (i32.store (i32.const 8208) (i32.load offset=36 (local.get $at)))
      (i64.or (i64.shl (i64.const 8192) (i64.const 32)) (i64.const 44))`;
    const expected: GuestResult = {
      source: 0,
      kind: "changed",
      qos: 2,
      retain: false,
      reasonCode: 0,
      topic: "hello",
      payload: null,
      payloadStart: 0,
      payloadEnd: 0,
      properties: null,
    };
    assert.deepEqual(guestOf({ run }).run([message()]), [expected]);
  });

  it("can call the host when it starts", () => {
    const lines: string[] = [];
    const logger: Logger = { ...silentLogger, info: (line) => void lines.push(line) };
    const more = `(import "akasa_1" "log" (func $log (param i32 i32 i32))) (data (i32.const 16) "ready")
      (func $begin (call $log (i32.const 1) (i32.const 16) (i32.const 5))) (start $begin)`;
    assert.equal(guestOf({ more }, logger).run([message()]), null);
    assert.deepEqual(lines, ["guest: ready"]);
  });

  it("is stopped if its start never ends", () => {
    assert.throws(() => guestOf({ more: "(func $begin (loop $again (br $again))) (start $begin)" }), {
      reason: "fuel",
    });
  });

  it("passes all messages, or none", () => {
    assert.equal(guestOf({}).run([message()]), null);
    assert.deepEqual(guestOf({ run: "i64.const 0" }).run([message()]), []);
  });

  const forever = "(loop $again (br $again)) (unreachable)";
  const refill = "(if (i32.eqz (local.get $bytes)) (then (return (i64.const 0))))";
  for (const [what, text] of [
    ["in a loop", { run: forever }],
    ["in its own allocator", { alloc: forever }],
    ["by recursion", { run: "(drop (call $fib (i32.const 60))) (i64.const 0)", more: fib() }],
    ["by tail calls", { run: "(return_call $run (local.get $at) (local.get $bytes))" }],
    [
      "by calling what the host calls, which fills the fuel up",
      { run: `${refill} (loop $again (drop (call $run (local.get $at) (i32.const 0))) (br $again)) (unreachable)` },
    ],
    [
      "by filling memory",
      {
        memory: "200",
        run: "(loop $again (memory.fill (i32.const 0) (i32.const 1) (i32.const 13000000)) (br $again)) (unreachable)",
      },
    ],
    ["by asking for memory", { run: "(loop $again (drop (memory.grow (i32.const 0))) (br $again)) (unreachable)" }],
    ["by code behind a block that is skipped", { run: skipped() }],
  ] as const) {
    it(`is stopped when it runs forever ${what}`, () => {
      assert.equal(trapOf(text).reason, "fuel");
    });
  }

  it("cannot fill memory for longer than its fuel allows", () => {
    const run = `(loop $again
      (i32.store (i32.const 0) (i32.add (i32.load (i32.const 0)) (i32.const 1)))
      (memory.fill (i32.const 8) (i32.const 1) (i32.const 160000)) (br $again)) (unreachable)`;
    const { module } = compileGuest(textModule({ memory: "3", run }), limits);
    const exports = new WebAssembly.Instance(module, {}).exports as {
      readonly memory: { readonly buffer: ArrayBuffer };
      readonly akasa_1_run: (at: number, bytes: number) => bigint;
    };
    new DataView(exports.memory.buffer).setUint32(1024, 1, true);
    assert.throws(() => exports.akasa_1_run(1024, 0));
    // 100,000 units, of which a fill takes 10,000.
    assert.equal(new DataView(exports.memory.buffer).getUint32(0, true), 10);
  });

  it("cannot copy tables for longer than its fuel allows", () => {
    const run = `(loop $again
      (i32.store (i32.const 0) (i32.add (i32.load (i32.const 0)) (i32.const 1)))
      (table.copy $table $table (i32.const 0) (i32.const 0) (i32.const 1250)) (br $again)) (unreachable)`;
    const { module } = compileGuest(textModule({ more: "(table $table 1250 funcref)", run }), limits);
    const exports = new WebAssembly.Instance(module, {}).exports as {
      readonly memory: { readonly buffer: ArrayBuffer };
      readonly akasa_1_run: (at: number, bytes: number) => bigint;
    };
    new DataView(exports.memory.buffer).setUint32(1024, 1, true);
    assert.throws(() => exports.akasa_1_run(1024, 0));
    // 100,000 units, of which a copy takes 10,000.
    assert.equal(new DataView(exports.memory.buffer).getUint32(0, true), 10);
  });

  it("pays for what the host does for it", () => {
    let bytes = 0;
    const random = {
      below() {
        bytes++;
        return 0;
      },
    };
    const text = {
      more: `(import "wasi_snapshot_preview1" "random_get" (func $random (param i32 i32) (result i32)))`,
      run: "(loop $again (drop (call $random (i32.const 0) (i32.const 65536))) (br $again)) (unreachable)",
    };
    const services = { clock: new ManualClock(), random, logger: silentLogger };
    const guest = Guest.start(compileGuest(textModule(text), limits), services, { messages: 2, bytes: 100 });
    assert.throws(() => guest.run([message()]), { reason: "fuel" });
    assert.equal(bytes, 2 * 65_536);
  });

  it("gets no more memory than it may have", () => {
    const run = "(i64.extend_i32_s (memory.grow (i32.const 300)))";
    assert.equal(guestOf({ run }).run([message()]), null);
    assert.throws(() => guestOf({ memory: "300" }), {
      message: "needs 19 MB of initial memory, but memory_mb is 16",
    });
  });

  it("pays for memory that it asks for, but not if the host has it ready", () => {
    // It answers how many pages it had, less 100, as the QoS of its message.
    const run = `
      (i32.store (i32.const 8192) (i32.const 1))
      (i32.store8 (i32.const 8200) (i32.const 1))
      (i32.store8 (i32.const 8201) (i32.sub (memory.grow (i32.const 32)) (i32.const 100)))
      (if (i32.ne (memory.size) (i32.const 133)) (then (unreachable)))
      (i64.or (i64.shl (i64.const 8192) (i64.const 32)) (i64.const 44))`;
    const text = { memory: "101", run };
    assert.equal(trapOf(text).reason, "fuel");
    const guest = guestOf(text);
    assert.ok(guest.needsMemory);
    finishNow(guest.prepareMemory());
    assert.ok(!guest.needsMemory);
    assert.equal(guest.run([message()])?.[0]?.qos, 1);
    assert.ok(guest.needsMemory);
  });

  it("gets an allocation failure if it lacks the fuel for the memory, and can ask for less", () => {
    const run = `
      (if (i32.ne (memory.grow (i32.const 200)) (i32.const -1)) (then (unreachable)))
      (if (i32.ne (memory.grow (i32.const 1)) (i32.const 1)) (then (unreachable)))
      (i64.const -1)`;
    assert.equal(guestOf({ run }).run([message()]), null);
  });

  it("can be copied when it has started, unless it has changed a table by then", () => {
    const services = { clock: new ManualClock(), random: new SeededRandom(1), logger: silentLogger };
    const change = "(table.set $table (i32.const 0) (ref.null func))";
    const hasImage = [`(func $later ${change}) (func $begin)`, `(func $begin ${change})`].map((functions) => {
      const more = `(table $table 1 funcref) ${functions} (start $begin)`;
      const program = compileGuest(textModule({ more }), limits);
      return Guest.start(program, services, { messages: 2, bytes: 100 }).takeImage(program) !== null;
    });
    assert.deepEqual(hasImage, [true, false]);
  });

  it("fails like any other guest if there is no memory to resume from an image", () => {
    const program = compileGuest(textModule({}), limits);
    const services = { clock: new ManualClock(), random: new SeededRandom(1), logger: silentLogger };
    const output = { messages: 2, bytes: 100 };
    const image = Guest.start(program, services, output).takeImage(program);
    assert.ok(image !== null);
    assert.throws(() => Guest.resume(program, services, output, { ...image, memoryPages: 300 }), {
      name: "GuestTrap",
      reason: "trap",
    });
  });

  for (const [what, answer, told] of [
    ["an address outside of its memory", [0xffff0000, 100], /out of bounds/],
    ["more messages than there is room for", [8192, 4, 2], /too short for its message count/],
    ["more messages than it may", [8192, 200, 3], /has 3 messages; 2 are allowed/],
    ["a message that there was not", [8192, 44, 1, 5], /invalid source index 5/],
    ["an unknown kind", [8192, 44, 1, 0, 9], /unknown kind/],
    ["a QoS of 3", [8192, 44, 1, 0, 0x0301], /invalid QoS/],
    ["a refusal without a reason code", [8192, 44, 1, 0, 2], /0 is not a valid reason code/],
    ["a topic with a wildcard", [8192, 44, 1, 0, 1, 8236, 1, 0, 0, 0, 0, 0, 0, 0x23], /not a topic name: #/],
    ["a topic that is no UTF-8", [8192, 44, 1, 0, 1, 8236, 1, 0, 0, 0, 0, 0, 0, 0xff], /not valid/],
    ["a payload that is too large", [8192, 44, 1, 0, 1, 0, 0, 100, 101], /exceeds the size limit/],
    ["a payload outside of its memory", [8192, 44, 1, 0, 1, 0, 0, 0xffffffff, 1], /out of bounds/],
    ["a new message without a topic", [8192, 44, 1, -1, 1], /new message has no topic/],
  ] as const) {
    it(`is rejected when it returns ${what}`, () => {
      const [at, bytes, ...words] = answer as readonly number[];
      const stores = words.map((word, index) => `(i32.store (i32.const ${8192 + index * 4}) (i32.const ${word | 0}))`);
      const packed = (BigInt(at ?? 0) << 32n) | BigInt(bytes ?? 0);
      const trap = trapOf({ run: `${stores.join(" ")} (i64.const ${BigInt.asIntN(64, packed)})` });
      assert.equal(trap.reason, "output");
      assert.match(trap.message, told);
    });
  }

  for (const [what, text, told] of [
    ["imports what there is not", { more: `(import "env" "fetch" (func))` }, /^imports the function env.fetch, which/],
    ["imports a memory", { more: `(import "env" "memory" (memory $other 1))` }, /several memories|imports the memory/],
    [
      "uses the garbage collector",
      { more: "(type $s (struct (field i32))) (global (ref null $s) (ref.null $s))" },
      /garbage/,
    ],
    ["shares its memory", { memory: "1 2 shared" }, /shared or 64-bit/],
    ["has a very large table", { more: "(table 2000000 funcref)" }, /tables with more than 1000000 entries/],
  ] as const) {
    it(`is refused when it ${what}`, () => {
      assert.throws(() => guestOf(text), { name: "ModuleError", message: told });
    });
  }

  it("is refused when it is no module, is too large, or lacks a function", () => {
    const compile = (bytes: Uint8Array) => (): unknown => compileGuest(bytes, limits);
    assert.throws(compile(Buffer.from("(module)")), { message: /not a valid WebAssembly module.*wat2wasm/ });
    assert.throws(compile(new Uint8Array(moduleBytesMax + 1)), ModuleError);
    assert.throws(compile(Buffer.from("\0asm\x01\0\0\0", "latin1")), { message: "exports no function akasa_1_alloc" });
  });

  it("writes to the log, a hundred lines a minute", () => {
    const lines: string[] = [];
    const logger: Logger = { ...silentLogger, warn: (line) => void lines.push(line) };
    const guest = guestOf(
      {
        more: `(import "akasa_1" "log" (func $log (param i32 i32 i32)))`,
        run: `(call $log (i32.const 2) (i32.load offset=32 (local.get $at)) (i32.const 5)) (i64.const -1)`,
      },
      logger,
    );
    for (let count = 0; count < logLinesMax + 1; count++) guest.run([message()]);
    assert.deepEqual([lines.length, lines[0]], [logLinesMax, "guest: hello"]);
  });
});

function fib(): string {
  return `(func $fib (param $n i32) (result i32)
    (if (result i32) (i32.lt_s (local.get $n) (i32.const 2)) (then (local.get $n))
      (else (i32.add (call $fib (i32.sub (local.get $n) (i32.const 1)))
        (call $fib (i32.sub (local.get $n) (i32.const 2)))))))`;
}

/** A loop around a block that is always left at once, so that only what comes behind it runs. */
function skipped(): string {
  const work = "(drop (i32.const 1))".repeat(200);
  return `(loop $again (block $out (br $out) (loop $inner ${work} (br $inner))) ${work} (br $again)) (unreachable)`;
}

describe("a module that takes a reference to an exported function", () => {
  it("compiles, although the export was the function's only declaration", () => {
    // The assembler would add a declaration, so `call $run` (0x10 1) is patched to `ref.func $run` (0xd2 1).
    const bytes = Buffer.from(textModule({ run: "(return (call $run (i32.const 0) (i32.const 0)))" }));
    const call = bytes.indexOf(Buffer.of(0x41, 0, 0x41, 0, 0x10, 1));
    bytes.set([0xd2, 1, 0x1a, 0x01, 0x42, 0x7f], call);
    assert.equal(WebAssembly.validate(bytes), true);
    assert.doesNotThrow(() => compileGuest(bytes, limits));
  });
});

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { it } from "node:test";

import { ManualClock, SeededRandom, silentLogger } from "../../../foundation/base/mod.ts";
import { textModule } from "../../../../test/fixtures/rules/text-module.ts";
import { Guest } from "./guest.ts";
import { compileGuest } from "./guest-module.ts";

const limits = { fuel: 100_000, startFuel: 1_000_000, memoryMegabytes: 1 };
const output = { messages: 2, bytes: 100 };

/** No message reaches these functions. Each would leave a mark in memory or in a global if it ran. */
const parameterLists = ["", "i32", "i64 f32 f64", "v128", "funcref externref"];
const unreached = parameterLists.map(
  (list) => `(func (param ${list}) (result i32)
    (i32.store (i32.const 8) (i32.const 1)) (global.set $mark (i32.const 1)) (i32.const 0))`,
);
const bytes = textModule({ more: `(global $mark (mut i32) (i32.const 0)) ${unreached.join(" ")}` });

it("loading a module compiles the functions that the sample message does not reach", () => {
  const program = `
    import { readFileSync } from "node:fs";
    import { compileAndStart } from ${JSON.stringify(import.meta.resolve("./compile-and-start.ts"))};
    compileAndStart({ bytes: readFileSync(0), ...${JSON.stringify({ limits, output, wantsImage: true })} });`;
  const options = ["--trace-wasm-compilation-times", "--input-type=module", "--eval", program];
  const trace = execFileSync(process.execPath, options, { input: bytes, encoding: "utf8" });
  // Node.js strips types with a WebAssembly module of its own, which V8 keeps optimizing in the background.
  const lines = [...trace.matchAll(/^Compiled function (\w+)#(\d+)/gm)];
  const ourAddress = lines.findLast(([, , index]) => index === "0")?.[1];
  const compiled = lines.filter(([, address]) => address === ourAddress).map(([, , index]) => Number(index));
  const ours = compiled.slice(compiled.lastIndexOf(0));
  assert.deepEqual(ours.slice(0, unreached.length), [...unreached.keys()]);
});

it("warming a module up changes neither its memory nor its globals", () => {
  const program = compileGuest(bytes, limits);
  const services = { clock: new ManualClock(), random: new SeededRandom(1), logger: silentLogger };
  const guest = Guest.start(program, services, output);
  const before = guest.takeImage(program);
  assert.notEqual(before, null);
  guest.warmUp(program);
  assert.deepEqual(guest.takeImage(program), before);
});

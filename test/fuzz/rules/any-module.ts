import assert from "node:assert/strict";
import fc from "fast-check";

import { fuzz, type FuzzBudget, fuzzFromCommandLine } from "../../../test/kit/fuzz-run.ts";
import { compileGuest } from "../../../src/processing/rules/wasm/guest-module.ts";
import { ModuleError } from "../../../src/processing/rules/wasm/wasm-bytes.ts";
import { type CompiledModule, WebAssembly } from "../../../src/processing/rules/wasm/web-assembly.ts";
import { checkReached, Reached } from "./reached.ts";
import { textModule } from "../../fixtures/rules/text-module.ts";

interface Exports {
  readonly memory: { readonly buffer: ArrayBuffer };
  readonly akasa_1_run: (at: number, bytes: number) => bigint;
}

/** A change of one byte somewhere in a module. */
interface Flip {
  readonly place: number;
  readonly value: number;
}

/** Statements that leave the stack empty; $x is their only state besides the memory. */
const { statements } = fc.letrec<{ statements: string; statement: string }>((tie) => ({
  statements: fc.array(tie("statement"), { maxLength: 4 }).map((list) => list.join(" ")),
  statement: fc.oneof(
    { depthSize: "small", withCrossShrink: true },
    fc.nat(99).map((step) => `(local.set $x (i32.add (i32.mul (local.get $x) (i32.const 69069)) (i32.const ${step})))`),
    fc.nat(255).map((byte) => `(i32.store8 (i32.and (local.get $x) (i32.const 1023)) (i32.const ${byte}))`),
    fc.nat(3000).map((count) => `(memory.fill (i32.const 0) (local.get $x) (i32.const ${count}))`),
    fc.tuple(tie("statements"), bit(), tie("statements")).map(([first, when, then]) => {
      return `(block ${first} (br_if 0 ${when}) ${then})`;
    }),
    fc.tuple(tie("statements"), bit()).map(([body, when]) => `(loop ${body} (br_if 0 ${when}))`),
    fc.tuple(bit(), tie("statements"), tie("statements")).map(([when, yes, no]) => {
      return `(if ${when} (then ${yes}) (else ${no}))`;
    }),
    fc.tuple(tie("statements"), tie("statements")).map(([first, second]) => {
      return `(block (block (br_table 0 1 (i32.and (local.get $x) (i32.const 1)))) ${first} (loop ${second}))`;
    }),
    bit().map((when) => `(if ${when} (then (drop (call $run (local.get $x) (i32.const 0)))))`),
  ),
}));

function bit(): fc.Arbitrary<string> {
  return fc.nat(31).map((place) => `(i32.and (i32.shr_u (local.get $x) (i32.const ${place})) (i32.const 1))`);
}

const flips: fc.Arbitrary<Flip[]> = fc.array(fc.record({ place: fc.nat(), value: fc.nat(255) }), { maxLength: 3 });

function survive([body, changes]: [string, Flip[]], reached: Reached): void {
  const program = `(local $x i32) (local.set $x (local.get $at)) ${body} (i64.extend_i32_u (local.get $x))`;
  const bytes = textModule({ run: program });
  for (const { place, value } of changes) bytes[8 + (place % (bytes.length - 8))] = value;
  const metered = compiled(bytes);
  reached.add(metered === null ? "a module that is refused" : `a module with ${changes.length > 0 ? "a" : "no"} flip`);
  if (metered === null) return;
  const result = resultOf(metered);
  reached.add(result === null ? "one that is stopped" : "one that ends");
  // A module that finishes within its fuel must give the same result without metering.
  if (result !== null && changes.length === 0) assert.deepEqual(resultOf(new WebAssembly.Module(bytes)), result);
}

function compiled(bytes: Uint8Array): CompiledModule | null {
  try {
    return compileGuest(bytes, { fuel: 10_000, startFuel: 10_000, memoryMegabytes: 1 }).module;
  } catch (error) {
    // If V8 accepts the original but not the metered module, the meter has a bug.
    if (!(error instanceof ModuleError) || isBrokenByMeter(bytes, error)) throw error;
    return null;
  }
}

function isBrokenByMeter(bytes: Uint8Array, { message }: ModuleError): boolean {
  return message.startsWith("is not a valid WebAssembly module") && WebAssembly.validate(bytes);
}

/** The result and the memory, or null if the module trapped. */
function resultOf(module: CompiledModule): readonly [bigint, Buffer] | null {
  try {
    const { memory, akasa_1_run: start } = new WebAssembly.Instance(module, {}).exports as unknown as Exports;
    new DataView(memory.buffer).setUint32(2048, 1, true);
    return [start(2048, 0), Buffer.from(memory.buffer)];
  } catch {
    // Out of fuel, a stack overflow, or a trap from a flipped byte: in any case, it terminated.
    return null;
  }
}

/** Every module terminates. With enough fuel, it behaves the same as without metering. */
export function run(budget: FuzzBudget): number {
  const reached = new Reached();
  const tried = fuzz(
    fc.property(fc.tuple(statements, flips), (input) => survive(input, reached)),
    budget,
  );
  const modules = ["a module that is refused", "a module with a flip", "a module with no flip"];
  checkReached(reached, tried, [...modules, "one that is stopped", "one that ends"]);
  return tried;
}

if (import.meta.main) fuzzFromCommandLine("rules/any-module", run);

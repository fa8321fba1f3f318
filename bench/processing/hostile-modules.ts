import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";

import { silentLogger, systemClock } from "../../src/foundation/base/mod.ts";
import { GuestTrap, LiveGuest, ruleFuelDefault, ruleTimeDefault } from "../../src/processing/rules/mod.ts";
import { median } from "../harness/median.ts";

const usage = `node bench/processing/hostile-modules.ts

  Measures how long one message blocks other clients if a rule's module wastes time in various ways, with the default
  limits. Prints the median and the minimum over several new instances, in milliseconds.
`;

/** Parts of a module in the text format of WebAssembly. */
interface ModuleText {
  readonly run: string;
  readonly memory?: string;
  readonly more?: string;
}

const rounds = 15;

/** The default limits for rules. */
const limits = {
  ...ruleFuelDefault,
  time: ruleTimeDefault,
  startFuel: 200_000_000,
  pageFuel: 25_000,
  memoryMegabytes: 16,
};
const output = { messages: 1, bytes: 1000 };
const nothing = Buffer.alloc(0);
const head = { id: 0, at: 0, topic: "a", publisherId: "", qos: 0, retain: false, expirySeconds: -1 } as const;
const message = { ...head, payload: nothing, payloadStart: 0, payloadEnd: 0, properties: nothing };

const again = (body: string): string => `(loop $again ${body} (br $again)) (unreachable)`;

/** Writes to every memory page, which forces the OS to allocate it. */
const writes = `(local.set $next (i32.shl (i32.sub (memory.size) (i32.const 1)) (i32.const 16)))
  (loop $in
    (i32.store8 (local.get $next) (i32.const 1))
    (local.set $next (i32.add (local.get $next) (i32.const 4096)))
    (br_if $in (i32.lt_u (local.get $next) (i32.shl (memory.size) (i32.const 16)))))`;

/** Fills 16 MB with a pointer chain, so that each read depends on the previous read. */
const shuffled = `(func $begin (local $at i32)
  (loop $next
    (i32.store (local.get $at)
      (i32.and (i32.mul (i32.add (local.get $at) (i32.const 64)) (i32.const 1664525)) (i32.const 0xffffc0)))
    (local.set $at (i32.add (local.get $at) (i32.const 64)))
    (br_if $next (i32.lt_u (local.get $at) (i32.const 16777216)))))
  (start $begin)`;

const modules: Readonly<Record<string, ModuleText>> = {
  "an endless loop": { run: again("") },
  "memory.fill": { memory: "256", run: again("(memory.fill (i32.const 0) (i32.const 1) (i32.const 1500000))") },
  "memory.copy": { memory: "256", run: again("(memory.copy (i32.const 0) (i32.const 8000000) (i32.const 1500000))") },
  "new memory": { run: `(local $next i32) ${again(`(drop (memory.grow (i32.const 1))) ${writes}`)}` },
  "table.copy": {
    more: "(table $t 100000 funcref)",
    run: again("(table.copy $t $t (i32.const 0) (i32.const 50000) (i32.const 12000))"),
  },
  "table.grow": {
    more: "(table $t 1 funcref)",
    run: again("(drop (table.grow $t (ref.null func) (i32.const 1000)))"),
  },
  divisions: {
    run: `(local $x i64) ${again(
      "(local.set $x (i64.div_u (i64.const -1) (i64.or (local.get $x) (i64.const 3))))".repeat(30),
    )}`,
  },
  "vectors (SIMD)": {
    run: `(local $x v128) ${again(
      "(local.set $x (f64x2.div (f64x2.sqrt (local.get $x)) (v128.const i32x4 1 2 3 4)))".repeat(30),
    )}`,
  },
  "a large br_table": {
    run: `(local $x i32) ${again(
      `(block $a (block $b (br_table ${"$a $b ".repeat(300)} (local.get $x))))
       (local.set $x (i32.add (local.get $x) (i32.const 7)))`,
    )}`,
  },
  exceptions: { more: "(tag $e)", run: again("(try (do (throw $e)) (catch_all))") },
  "reads all over 16 MB": {
    memory: "256",
    more: shuffled,
    run: `(local $x i32) ${again("(local.set $x (i32.load (local.get $x)))".repeat(10))}`,
  },
};

/** Imported at run time, because the module is a test helper of its layer. */
async function loadAssembler(): Promise<(text: ModuleText) => Uint8Array> {
  const path = `${import.meta.dirname}/../../test/fixtures/rules/text-module.ts`;
  return ((await import(path)) as { readonly textModule: (text: ModuleText) => Uint8Array }).textModule;
}

/** Milliseconds until a new instance is stopped. */
async function heldUp(file: string): Promise<number> {
  const guest = await LiveGuest.open({ file, name: "module", limits, output, isOnClientPath: true });
  const services = { clock: systemClock, logger: silentLogger };
  await guest.watch(services);
  const before = performance.now();
  try {
    guest.run([message], services);
    throw new Error("it was not stopped");
  } catch (error) {
    if (!(error instanceof GuestTrap && error.isOverBudget)) throw error;
  } finally {
    guest.close();
  }
  return performance.now() - before;
}

const { values: options } = parseArgs({ options: { help: { type: "boolean", default: false } } });
if (options.help) {
  process.stdout.write(usage);
} else {
  const textModule = await loadAssembler();
  const folder = mkdtempSync(join(tmpdir(), "akasa-bench-"));
  const file = join(folder, "rule.wasm");
  for (const [name, text] of Object.entries(modules)) {
    writeFileSync(file, textModule(text));
    const times: number[] = [];
    for (let round = 0; round < rounds; round++) times.push(await heldUp(file));
    const line = `${median(times).toFixed(2).padStart(7)} ${Math.min(...times)
      .toFixed(2)
      .padStart(7)}`;
    process.stdout.write(`  ${name.padEnd(23)} ${line} ms\n`);
  }
  rmSync(folder, { recursive: true });
}

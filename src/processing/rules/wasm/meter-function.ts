import { Opcode, readInstruction, skipValueType } from "./instruction.ts";
import { ModuleError, signed, type WasmReader, WasmWriter } from "./wasm-bytes.ts";

/** Indexes of the globals and functions that the meter adds. The module's own code cannot reference them. */
export interface Meter {
  /** The global that holds the fuel, an i64. */
  readonly fuel: number;
  /** The function that charges for a byte count, which it takes and returns. */
  readonly chargeBytes: number;
  /** Like `chargeBytes`, for table entries. V8 sets them one by one, each in several internal structures. */
  readonly chargeEntries: number;
  /** The global with the module's page count. The host may have preallocated more pages. */
  readonly pages: number;
  /** The global with the page count that the module would have reached with more fuel. */
  readonly askedPages: number;
  /** The replacement for `memory.grow`. */
  readonly growMemory: number;
  /** The global that is set to 1 when a table changes. */
  readonly tablesChanged: number;
  /** The global with the fuel that is missing from the reserve, an i64. */
  readonly debt: number;
  /** The global that is set to 1 when the memory limit refuses a request. */
  readonly memoryFull: number;
  /** The global with the fuel below which the time is checked, an i64. Always 0 without a time limit. */
  readonly checkpoint: number;
  /** The function that checks the fuel and the time at a checkpoint; null without a time limit. */
  readonly checkTime: number | null;
  /** See `ModuleLimits`. */
  readonly isWeighted: boolean;
}

/** Additional fuel for instructions that call into V8, which is much slower than arithmetic. */
const surcharges: ReadonlyMap<number, number> = new Map([
  [Opcode.memoryGrow, 1000],
  // Growing may reallocate the whole table.
  [Opcode.tableGrow, 20_000],
  [Opcode.throw, 200],
  [Opcode.rethrow, 200],
  [Opcode.throwRef, 200],
]);

/** Integer divisions and remainders, and floating-point divisions and square roots. */
const divisions = [0x6d, 0x6e, 0x6f, 0x70, 0x7f, 0x80, 0x81, 0x82, 0x91, 0x95, 0x9f, 0xa3];

const weightedSurcharges: ReadonlyMap<number, number> = new Map([
  ...surcharges,
  ...divisions.map((opcode) => [opcode, 20] as const),
  ...[Opcode.throw, Opcode.rethrow, Opcode.throwRef].map((opcode) => [opcode, 10_000] as const),
]);

/** An iteration takes at least as long as its fuel check, which stores and loads a global. */
const weightedIterationCost = 12;

/** Bulk instructions, whose duration depends on the length at the top of the stack. */
const charged: ReadonlySet<number> = new Set([
  Opcode.memoryInit,
  Opcode.memoryCopy,
  Opcode.memoryFill,
  Opcode.tableInit,
  Opcode.tableCopy,
  Opcode.tableGrow,
  Opcode.tableFill,
]);

const changingTables: ReadonlySet<number> = new Set([
  Opcode.tableSet,
  Opcode.tableInit,
  Opcode.tableCopy,
  Opcode.tableGrow,
  Opcode.tableFill,
]);

const opening: ReadonlySet<number> = new Set([Opcode.block, Opcode.loop, Opcode.if, Opcode.try, Opcode.tryTable]);
const middle: ReadonlySet<number> = new Set([Opcode.else, Opcode.catch, Opcode.catchAll]);
const closing: ReadonlySet<number> = new Set([Opcode.end, Opcode.delegate]);

/** Maximum cost of one segment. Shorter segments add overhead; longer ones charge for code that does not run. */
const segmentCostMax = 64;

/**
 * With a time limit, fuel need not be exact. A segment that has reached its maximum cost then takes this many further
 * instructions without a surcharge for free, which saves most checks in code with many branches.
 */
const freeInstructionsMax = 256;

/** A segment of instructions that is charged in advance by the code inserted at `at`. */
interface Segment {
  readonly at: number;
  cost: number;
  freeInstructions: number;
}

/** A bulk instruction, which is charged by its length. */
interface BulkCharge {
  readonly at: number;
  /** Index of the charging function. */
  readonly charger: number;
}

/** Code that replaces an instruction, or is inserted before it if `end` equals `at`. */
interface Replaced {
  readonly at: number;
  readonly end: number;
  readonly code: WasmWriter;
}

/** Generates code that subtracts fuel, and traps if the fuel or the time runs out. The stack is unchanged. */
export function chargeCode(meter: Meter, units: readonly number[]): WasmWriter {
  const { fuel, checkpoint, checkTime } = meter;
  const code = new WasmWriter();
  code
    .raw(0x23)
    .u32(fuel)
    .raw(...units, 0x7d, 0x24)
    .u32(fuel);
  code.raw(0x23).u32(fuel);
  if (checkTime === null) code.raw(0x42, 0);
  else code.raw(0x23).u32(checkpoint);
  return code.raw(0x53).append(branchCode(meter));
}

/** The `if` with which each charge ends. */
function branchCode({ checkTime }: Meter): WasmWriter {
  const code = new WasmWriter().raw(0x04, 0x40);
  return (checkTime === null ? code.raw(0x00) : code.raw(0x10).u32(checkTime)).raw(0x0b);
}

/**
 * Instruments one function with fuel checks: on entry, in each loop iteration, and after every few dozen instructions.
 * Every segment is paid for before it runs, whichever branches are taken.
 * @returns the offsets of the branches to the time check, from the start of the body
 */
export function meterFunction(reader: WasmReader, meter: Meter, output: WasmWriter): number[] {
  const size = reader.u32();
  const start = reader.at;
  const end = start + size;
  for (let left = reader.u32(); left > 0; left--) {
    reader.u32();
    skipValueType(reader);
  }
  const additions = additionsTo(reader, end, meter);
  const body = new WasmWriter();
  const branches: number[] = [];
  const branchBytes = branchCode(meter).size;
  let copied = start;
  for (const addition of additions) {
    body.bytes(reader.bytes.subarray(copied, addition.at));
    copied = addition.at;
    if ("code" in addition) {
      body.append(addition.code);
      copied = addition.end;
    } else if ("cost" in addition) {
      body.append(chargeCode(meter, [0x42, ...signed(addition.cost)]));
      branches.push(body.size - branchBytes);
    } else body.raw(0x10).u32(addition.charger);
  }
  output.sized(body.bytes(reader.bytes.subarray(copied, end)));
  return branches;
}

type Addition = Segment | BulkCharge | Replaced;

/** The insertions and replacements for a function, in order. */
function additionsTo(reader: WasmReader, end: number, meter: Meter): Addition[] {
  const freeInstructions = meter.checkTime === null ? 0 : freeInstructionsMax;
  let current: Segment = { at: reader.at, cost: 0, freeInstructions };
  const additions: Addition[] = [current];
  const blocks: Segment[] = [];
  const begin = (at: number, cost = 0): void => {
    current = { at, cost, freeInstructions };
    additions.push(current);
  };
  for (;;) {
    if (reader.at >= end) throw new ModuleError("has a function without an end");
    const { at } = reader;
    const opcode = readInstruction(reader);
    const cost = 1 + ((meter.isWeighted ? weightedSurcharges : surcharges).get(opcode) ?? 0);
    if (current.cost < segmentCostMax) current.cost += cost;
    else if (cost === 1 && current.freeInstructions > 0) current.freeInstructions--;
    else begin(at, cost);
    const isTableChange = changingTables.has(opcode);
    if (charged.has(opcode)) additions.push({ at, charger: isTableChange ? meter.chargeEntries : meter.chargeBytes });
    if (isTableChange) {
      additions.push({ at, end: at, code: new WasmWriter().raw(0x41, 1, 0x24).u32(meter.tablesChanged) });
    }
    if (opcode === Opcode.memorySize) {
      additions.push({ at, end: reader.at, code: new WasmWriter().raw(0x23).u32(meter.pages) });
    } else if (opcode === Opcode.memoryGrow) {
      additions.push({ at, end: reader.at, code: new WasmWriter().raw(0x10).u32(meter.growMemory) });
    }
    if (opening.has(opcode)) {
      blocks.push(current);
      if (opcode === Opcode.loop) begin(reader.at, meter.isWeighted ? weightedIterationCost : 0);
    } else if (middle.has(opcode)) {
      // A charge inside one branch does not cover the other branch; a charge before the block covers both.
      current = blocks.at(-1) ?? current;
    } else if (closing.has(opcode)) {
      const outer = blocks.pop();
      if (outer === undefined) break;
      current = outer;
    }
  }
  if (reader.at !== end) throw new ModuleError("has a function with code after its end");
  return additions;
}

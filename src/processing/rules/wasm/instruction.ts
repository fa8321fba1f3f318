import { garbageCollected, isValueType } from "./module-types.ts";
import { ModuleError, type WasmReader } from "./wasm-bytes.ts";

// Decodes the instructions whose operand layout is known. A module with any other instruction is rejected, even if V8
// supports it, because misreading it could hide a loop from the meter.

/** Instructions that the meter handles specially. Prefixed opcodes combine the prefix and the number, as in 0xfc0b. */
export const Opcode = {
  block: 0x02,
  loop: 0x03,
  if: 0x04,
  else: 0x05,
  try: 0x06,
  catch: 0x07,
  throw: 0x08,
  rethrow: 0x09,
  throwRef: 0x0a,
  end: 0x0b,
  delegate: 0x18,
  catchAll: 0x19,
  tryTable: 0x1f,
  tableSet: 0x26,
  memorySize: 0x3f,
  memoryGrow: 0x40,
  memoryInit: 0xfc08,
  memoryCopy: 0xfc0a,
  memoryFill: 0xfc0b,
  tableInit: 0xfc0c,
  tableCopy: 0xfc0e,
  tableGrow: 0xfc0f,
  tableFill: 0xfc11,
} as const;

type Operands = (reader: WasmReader) => void;

const none: Operands = () => {};
const number: Operands = (reader) => reader.skipNumber();
const twoNumbers: Operands = (reader) => {
  reader.skipNumber();
  reader.skipNumber();
};
const bytes =
  (count: number): Operands =>
  (reader) =>
    reader.skip(count);

/** @throws ModuleError for a garbage-collected type, whose memory the host cannot limit */
export function skipValueType(reader: WasmReader): void {
  if (!isValueType(reader.byte())) throw garbageCollected();
}

const blockType: Operands = (reader) => {
  const first = reader.bytes[reader.at] ?? 0;
  // A block type is empty, a value type, or a function type index.
  if (first === 0x40) reader.skip(1);
  else if (first >= 0x40 && first < 0x80) skipValueType(reader);
  else reader.skipNumber();
};

/** Alignment and offset. Bit 6 of the alignment indicates a memory index. */
const memoryAccess: Operands = (reader) => {
  if (reader.u32() >= 0x40) throw new ModuleError("uses several memories, which are not supported");
  reader.skipNumber();
};

const laneAccess: Operands = (reader) => {
  memoryAccess(reader);
  reader.skip(1);
};

const branchTable: Operands = (reader) => {
  for (let left = reader.u32() + 1; left > 0; left--) reader.skipNumber();
};

const selectTypes: Operands = (reader) => {
  for (let left = reader.u32(); left > 0; left--) skipValueType(reader);
};

const catchClauses: Operands = (reader) => {
  blockType(reader);
  for (let left = reader.u32(); left > 0; left--) {
    if (reader.byte() < 2) reader.skipNumber();
    reader.skipNumber();
  }
};

type Range = readonly [first: number, last: number, operands: Operands];

const plain: readonly (Operands | undefined)[] = table([
  [0x00, 0x01, none],
  [0x02, 0x04, blockType],
  [0x05, 0x05, none],
  [0x06, 0x06, blockType],
  [0x07, 0x09, number],
  [0x0a, 0x0b, none],
  [0x0c, 0x0d, number],
  [0x0e, 0x0e, branchTable],
  [0x0f, 0x0f, none],
  [0x10, 0x10, number],
  [0x11, 0x11, twoNumbers],
  [0x12, 0x12, number],
  [0x13, 0x13, twoNumbers],
  [0x18, 0x18, number],
  [0x19, 0x1b, none],
  [0x1c, 0x1c, selectTypes],
  [0x1f, 0x1f, catchClauses],
  [0x20, 0x26, number],
  [0x28, 0x3e, memoryAccess],
  [0x3f, 0x42, number],
  [0x43, 0x43, bytes(4)],
  [0x44, 0x44, bytes(8)],
  [0x45, 0xc4, none],
  [0xd0, 0xd0, number],
  [0xd1, 0xd1, none],
  [0xd2, 0xd2, number],
]);

/** Conversions, and bulk operations on memories and tables. */
const bulk: readonly (Operands | undefined)[] = table([
  [0, 7, none],
  [8, 8, twoNumbers],
  [9, 9, number],
  [10, 10, twoNumbers],
  [11, 11, number],
  [12, 12, twoNumbers],
  [13, 13, number],
  [14, 14, twoNumbers],
  [15, 17, number],
]);

const vector: readonly (Operands | undefined)[] = table([
  [0, 11, memoryAccess],
  [12, 13, bytes(16)],
  [14, 20, none],
  [21, 34, bytes(1)],
  [35, 83, none],
  [84, 91, laneAccess],
  [92, 93, memoryAccess],
  [94, 0x113, none],
]);

const atomic: readonly (Operands | undefined)[] = table([
  [0, 2, memoryAccess],
  [3, 3, bytes(1)],
  [0x10, 0x4e, memoryAccess],
]);

const prefixed: ReadonlyMap<number, readonly (Operands | undefined)[]> = new Map([
  [0xfc, bulk],
  [0xfd, vector],
  [0xfe, atomic],
]);

function table(ranges: readonly Range[]): (Operands | undefined)[] {
  const entries: (Operands | undefined)[] = [];
  for (const [first, last, operands] of ranges) {
    for (let code = first; code <= last; code++) entries[code] = operands;
  }
  return entries;
}

/**
 * Reads one instruction with its operands, and returns its opcode.
 * @throws ModuleError if the instruction is unknown
 */
export function readInstruction(reader: WasmReader): number {
  const first = reader.byte();
  const group = prefixed.get(first);
  const second = group === undefined ? 0 : reader.u32();
  const operands = group === undefined ? plain[first] : group[second];
  if (operands === undefined) {
    const name = [first, ...(group === undefined ? [] : [second])].map((code) => `0x${code.toString(16)}`).join(" ");
    const kind = first === 0xfb ? "garbage collection" : "unsupported";
    throw new ModuleError(`uses ${kind} instructions (${name})`);
  }
  operands(reader);
  return group === undefined ? first : first * 0x100 + second;
}

import { ModuleError, type WasmReader, type WasmWriter } from "./wasm-bytes.ts";

/** The resource limits of a module. */
export interface ModuleLimits {
  /**
   * Fuel per message, about one unit per instruction. Bulk operations cost one unit per 16 bytes of memory, and 8 per
   * table entry.
   */
  readonly fuel: number;
  /** Additional fuel per byte of a call's input, up to {@link fueledBytesMax}. Default: 0. */
  readonly fuelPerByte?: number;
  /** If true, `fuel` limits the average, and a call may draw on the {@link fuelReserve}. Default: false. */
  readonly hasReserve?: boolean;
  /** If true, short loops and slow instructions cost more, so that fuel is closer to time. Default: false. */
  readonly isWeighted?: boolean;
  /** Fuel for starting the module. */
  readonly startFuel: number;
  /** Fuel for handing over and taking over state. Default: `startFuel`. */
  readonly stateFuel?: number;
  /** Fuel per memory page that is not preallocated. Default: {@link pageFuelDefault}. */
  readonly pageFuel?: number;
  readonly memoryMegabytes: number;
  /** Default: no time limit. */
  readonly time?: TimeLimits;
}

/** Limits on the CPU time of one call, in milliseconds. */
export interface TimeLimits {
  /** For a message. Input adds time, and so does grown memory for its garbage collection, up to `messageMax`. */
  readonly message: number;
  readonly perKibibyte: number;
  readonly perGrownMebibyte: number;
  readonly messageMax: number;
  /** Replaces `messageMax` for a call that is likely to use up its time. */
  readonly suspectMax?: number;
  /** For starting the module, and for handing over or taking over its state. */
  readonly other: number;
}

/** The default time limits of a rule on the clients' thread. */
export const ruleTimeDefault: TimeLimits = {
  message: 20,
  perKibibyte: 4,
  perGrownMebibyte: 8,
  // 100 KB of JSON take up to 150 ms in AssemblyScript, beside a map of 40,000 devices.
  messageMax: 250,
  suspectMax: 50,
  other: 1000,
};

/** The `fuelPerByte` of a flow step without a configured `fuel`. */
export const fuelPerByteDefault = 10_000;

/**
 * The capacity of a token bucket that unused fuel refills. It pays for rare work, such as garbage collection or the
 * growth of a hash table, and bounds the longest call. That work grows with the heap, so the capacity does too.
 */
export const fuelReserve = { base: 10_000_000, perPage: 1_000_000, pagesMax: 1024 } as const;

/** The default limits of a rule. Common JSON libraries use up to 8,000 units per byte, at about 10 units per ns. */
export const ruleFuelDefault = { fuel: 1_000_000, fuelPerByte: 20_000, hasReserve: true, isWeighted: true } as const;

/** The input size beyond which no fuel is added, which bounds the duration of an endless loop. */
export const fueledBytesMax: number = 128 * 1024;

/** A page causes 16 page faults, each taking about as long as 200 instructions. */
export const pageFuelDefault = 3200;

/** Size of a WebAssembly memory page. */
export const pageBytes = 65_536;

/** Limit for the entries of all tables of a module, which use V8 heap. A large module has tens of thousands. */
const tableEntriesMax = 1_000_000;

/** Reads a module's memory size in pages. @throws ModuleError if it exceeds the limit or has an unsupported type */
export function readMemory(
  reader: WasmReader,
  { memoryMegabytes }: ModuleLimits,
): { readonly initial: number; readonly maximum: number } {
  // A missing memory is reported when the exports are written.
  if (reader.end === 0) return { initial: 0, maximum: 0 };
  if (reader.u32() !== 1) throw new ModuleError("has several memories, which are not supported");
  const { initial, maximum } = readLimits(reader, "a memory");
  const pagesMax = Math.floor((memoryMegabytes * 1024 * 1024) / pageBytes);
  if (initial > pagesMax) {
    const needed = Math.ceil((initial * pageBytes) / 1024 / 1024);
    throw new ModuleError(`needs ${needed} MB of initial memory, but memory_mb is ${memoryMegabytes}`);
  }
  return { initial, maximum: Math.min(maximum, pagesMax) };
}

/**
 * Sets the maximum size of a module's tables, and appends the table for the time check.
 * @throws ModuleError if a table is too large or has an unsupported type
 */
export function limitTables(reader: WasmReader, output: WasmWriter): void {
  const count = reader.end === 0 ? 0 : reader.u32();
  output.u32(count + 1);
  const entriesMax = Math.floor(tableEntriesMax / count);
  for (let left = count; left > 0; left--) {
    const type = reader.byte();
    // Only funcref and externref. Other reference types require garbage collection.
    if (type !== 0x70 && type !== 0x6f) throw new ModuleError("has a table of a kind that is not supported");
    const { initial, maximum } = readLimits(reader, "a table");
    if (initial > entriesMax) throw new ModuleError(`has tables with more than ${tableEntriesMax} entries`);
    output.raw(type, 1).u32(initial).u32(Math.min(maximum, entriesMax));
  }
  output.raw(0x70, 1, 1, 1);
}

function readLimits(reader: WasmReader, what: string): { initial: number; maximum: number } {
  const flags = reader.byte();
  // Bit 0: has a maximum. Other bits: shared, 64-bit, custom page size.
  if (flags > 1) throw new ModuleError(`has ${what} that is shared or 64-bit, which is not supported`);
  const initial = reader.u32();
  return { initial, maximum: flags === 1 ? reader.u32() : Number.POSITIVE_INFINITY };
}

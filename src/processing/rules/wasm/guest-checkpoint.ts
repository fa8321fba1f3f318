// Lets a module keep its state when a call fails. A trap leaves the memory inconsistent, and a copy before each call
// would take too long. So the memory is copied now and then, and the inputs since the copy are logged and replayed.
import { copyBytes } from "../../../foundation/base/mod.ts";
import { pagesExport } from "./guest-exports.ts";
import { globalsOf, type ImageExports } from "./guest-image.ts";
import { pageBytes } from "./module-limits.ts";
import type { WasmGlobal } from "./web-assembly.ts";

/** The module's input buffer. */
export interface InputBuffer {
  readonly address: number;
  readonly capacity: number;
}

/**
 * The run time between two copies, which also bounds a replay. A page takes about 10 µs to copy, so the copies add less
 * than a tenth.
 */
const interval = { millisecondsMin: 10, millisecondsPerPage: 0.125 } as const;

/** The log is about as large as the memory, and has at least this size. */
const logBytesMin = 256 * 1024;

/** Each entry begins with three u32: the address and the capacity of the input buffer, and the size of the input. */
const headerBytes = 12;

/** The state of an instance between two calls, and the inputs of the successful calls since then. */
export class GuestCheckpoint {
  readonly #exports: ImageExports;
  readonly #globals: readonly WasmGlobal[];
  #values: readonly (number | bigint)[] = [];
  readonly #pages: Buffer[] = [];
  #input: InputBuffer = { address: 0, capacity: 0 };
  #log = Buffer.alloc(0);
  #logEnd = 0;
  /** The end of the entry of the current call, which is beyond the log if the input does not fit. */
  #entryEnd = 0;
  #millisecondsLeft = 0;

  constructor(exports: ImageExports) {
    this.#exports = exports;
    this.#globals = globalsOf(exports).map(([, global]) => global);
  }

  /** True if {@link save} must precede the next call. */
  get isDue(): boolean {
    return this.#millisecondsLeft <= 0 || this.#logEnd > this.#log.length;
  }

  get #usedPages(): number {
    return (this.#exports[pagesExport] as WasmGlobal).value as number;
  }

  /** @throws RangeError if there is no memory for the copy */
  save(input: InputBuffer): void {
    const memory = Buffer.from(this.#exports.memory.buffer);
    const pages = this.#usedPages;
    for (let page = 0; page < pages; page++) {
      memory.copy((this.#pages[page] ??= Buffer.allocUnsafeSlow(pageBytes)), 0, page * pageBytes);
    }
    this.#values = this.#globals.map(({ value }) => value);
    this.#input = input;
    const logBytes = Math.max(logBytesMin, pages * pageBytes);
    if (this.#log.length <= logBytes / 2) this.#log = Buffer.allocUnsafeSlow(logBytes);
    this.#logEnd = 0;
    this.#millisecondsLeft = Math.max(interval.millisecondsMin, pages * interval.millisecondsPerPage);
  }

  /** Copies the input before a call, because the module may overwrite it. */
  beginCall(memory: Buffer, { address, capacity }: InputBuffer, bytes: number): void {
    const log = this.#log;
    const at = this.#logEnd;
    this.#entryEnd = at + headerBytes + bytes;
    if (this.#entryEnd > log.length) return;
    log.writeUInt32LE(address, at);
    log.writeUInt32LE(capacity, at + 4);
    log.writeUInt32LE(bytes, at + 8);
    copyBytes(log, at + headerBytes, memory, address, address + bytes);
  }

  /** Adds the current call to the log, after it has succeeded. */
  endCall(milliseconds: number): void {
    this.#logEnd = this.#entryEnd;
    this.#millisecondsLeft -= milliseconds;
  }

  /** Restores the memory and the globals. Returns the input buffer of that time. */
  restore(): InputBuffer {
    const memory = Buffer.from(this.#exports.memory.buffer);
    // A memory cannot shrink. The module gets these pages again when it grows, and expects them to be empty.
    memory.fill(0, this.#pages.length * pageBytes, this.#usedPages * pageBytes);
    for (const [index, page] of this.#pages.entries()) memory.set(page, index * pageBytes);
    for (const [index, global] of this.#globals.entries()) global.value = this.#values[index] as number | bigint;
    // Another failure must not replay the same calls again.
    if (this.#logEnd > 0) this.#millisecondsLeft = 0;
    return this.#input;
  }

  /** The logged calls, in order. */
  *calls(): Generator<InputBuffer & { readonly input: Buffer }> {
    const log = this.#log;
    for (let at = 0; at < this.#logEnd;) {
      const end = at + headerBytes + log.readUInt32LE(at + 8);
      yield {
        address: log.readUInt32LE(at),
        capacity: log.readUInt32LE(at + 4),
        input: log.subarray(at + headerBytes, end),
      };
      at = end;
    }
  }
}

const tapeValuesMax = 65_536;

/** The times and random numbers that a module has read since its checkpoint, so that a replay reads the same values. */
export class HostTape {
  readonly #values: number[] = [];
  /** The next value of a replay; null while recording. */
  #position: number | null = null;

  /** True if values may be missing, so that a new checkpoint must precede the next call. */
  get isFull(): boolean {
    return this.#values.length >= tapeValuesMax;
  }

  get isReplaying(): boolean {
    return this.#position !== null;
  }

  /** Records and returns `current`. During a replay, returns the recorded value. */
  pass(current: number): number {
    if (this.#position !== null) return this.#values[this.#position++] ?? current;
    if (!this.isFull) this.#values.push(current);
    return current;
  }

  rewind(): void {
    this.#position = 0;
  }

  /** Discards the values, and starts recording. */
  clear(): void {
    this.#values.length = 0;
    this.#position = null;
  }
}

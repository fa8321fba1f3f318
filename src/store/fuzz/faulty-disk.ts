// A deterministic disk for the engine. It loses, reorders and tears unsynced writes, fails calls, runs out of space,
// and can crash at any call. The checkpoint is a map whose transactions are atomic.
import type { Random } from "../../base/mod.ts";
import type { Checkpoint, CheckpointReader, CheckpointStatus } from "../engine/checkpoint.ts";
import type { LogFile, LogFiles, Volume } from "../engine/disk.ts";
import { applyChanges, changesOf, type Entries, pageOf, valuesOf } from "./simulated-disk.ts";

/** Small, so that most records span several sectors. */
const sectorBytes = 32;

/** A file in the page cache and on the disk. */
interface SimulatedFile {
  cached: Buffer;
  durable: Buffer;
  /** Sectors that the next fsync writes. A failed fsync forgets them, as Linux does. */
  readonly dirty: Set<number>;
  /** False while the creation or the removal of the file is not durable. */
  isNameDurable: boolean;
  isRemoved: boolean;
}

/** The disk of one machine, across crashes. */
export class FaultyDisk {
  /** Number of calls that change something. */
  calls = 0;
  /** The number of the call before which the process stops. */
  crashAt: number = Infinity;
  /** One in this many calls fails; Infinity for none. */
  failureOdds: number = Infinity;
  /** Bytes that the log, the checkpoint and the reserve may use together. */
  capacity: number = Infinity;
  /** True if a call has failed since the last crash. */
  hasFailed = false;
  /** What the checkpoint reports as its changed rows. Any number above 0 makes the engine defer checkpoints. */
  changedRows = 0;
  readonly #random: Random;
  readonly #files = new Map<number, SimulatedFile>();
  #stored: { readonly entries: Entries; readonly firstLog: number } = { entries: new Map(), firstLog: 1 };
  #reserved = 0;
  #logReserved = 0;
  /** Always survives, which is the worst case for a false report of lost data. */
  #mark: Buffer = Buffer.alloc(0);
  #crash = Promise.withResolvers<void>();
  /** Calls of an earlier process never return. */
  #process = 0;

  constructor(random: Random) {
    this.#random = random;
    this.#files.set(1, { ...emptyFile(), isNameDurable: true });
  }

  /** Resolves when the process has stopped at {@link crashAt}. */
  get crashed(): Promise<void> {
    return this.#crash.promise;
  }

  /** Ends the process. A power failure also keeps an arbitrary part of everything that was not synced. */
  restart(cause: "kill" | "power failure"): void {
    this.#process++;
    this.#crash = Promise.withResolvers();
    this.crashAt = Infinity;
    this.hasFailed = false;
    for (const [number, file] of cause === "kill" ? [] : this.#files) {
      const exists = file.isNameDurable ? !file.isRemoved : this.#random.below(2) === 0;
      const size = [file.durable.length, file.cached.length, this.#between(file)][this.#random.below(3)] as number;
      const bytes = writeSectors(file, size, () => this.#random.below(2) === 0);
      if (exists) this.#files.set(number, { ...emptyFile(), cached: bytes, durable: bytes, isNameDurable: true });
      else this.#files.delete(number);
    }
  }

  /** Returns the disk as the next process sees it. */
  open(): { readonly files: LogFiles; readonly checkpoint: Checkpoint; readonly volume: Volume } {
    const process = this.#process;
    const step = (): Promise<boolean> => this.#step(process);
    const volume: Volume = {
      free: () => Promise.resolve(Math.max(0, this.capacity - this.#used())),
      lacksSpaceFor: (bytes) => Promise.resolve(this.#used() + bytes > this.capacity),
      reserved: () => Promise.resolve(this.#reserved),
      reserve: async (bytes) => {
        await step();
        if (this.#used() + bytes - this.#reserved <= this.capacity || bytes < this.#reserved) this.#reserved = bytes;
      },
      logReserve: async (bytes = this.#logReserved) => {
        if (bytes === 0 || this.#used() + bytes - this.#logReserved <= this.capacity) this.#logReserved = bytes;
        return this.#logReserved;
      },
    };
    return { files: this.#logFiles(step), checkpoint: this.#checkpoint(step, process), volume };
  }

  #logFiles(step: () => Promise<boolean>): LogFiles {
    const fileOf = (number: number): SimulatedFile => {
      const file = this.#files.get(number);
      if (file?.isRemoved === false) return file;
      throw Object.assign(new Error("no such file"), { code: "ENOENT" });
    };
    return {
      pathOf: (file) => `log-${file}`,
      list: async () =>
        [...this.#files].flatMap(([number, file]) => (file.isRemoved ? [] : [number])).toSorted((a, b) => a - b),
      read: async (file) => Buffer.from(fileOf(file).cached),
      open: async (file) => this.#logFile(fileOf(file), step),
      create: async (number) => {
        if (await step()) throw ioError();
        const file = this.#files.get(number) ?? emptyFile();
        this.#files.set(number, file);
        if (await step()) throw ioError();
        for (const each of this.#files.values()) each.isNameDurable = true;
        return this.#logFile(file, step);
      },
      remove: async (number) => {
        if (await step()) throw ioError();
        Object.assign(this.#files.get(number) ?? {}, { isRemoved: true, isNameDurable: false });
      },
      readMark: async () => this.#mark,
      writeMark: async (mark) => void (this.#mark = mark),
    };
  }

  #logFile(file: SimulatedFile, step: () => Promise<boolean>): LogFile {
    return {
      write: async (parts, position) => {
        const fails = await step();
        const all = Buffer.concat(parts);
        const fitting = Math.max(0, file.cached.length - position + Math.max(0, this.capacity - this.#used()));
        const written = all.subarray(0, Math.min(fitting, fails ? this.#random.below(all.length) : Infinity));
        file.cached = resized(file.cached, Math.max(file.cached.length, position + written.length));
        written.copy(file.cached, position);
        markDirty(file, position, position + written.length);
        if (written.length < all.length) throw fails ? ioError() : noSpace();
      },
      sync: async () => {
        const fails = await step();
        file.durable = writeSectors(file, file.cached.length, () => !fails || this.#random.below(2) === 0);
        file.dirty.clear();
        if (fails) throw ioError();
      },
      truncate: async (size) => {
        if (await step()) throw ioError();
        file.cached = resized(file.cached, size);
      },
      close: () => Promise.resolve(),
    };
  }

  #checkpoint(step: () => Promise<boolean>, process: number): Checkpoint {
    let update: Map<string, Buffer> | null = null;
    const statusOf = (): CheckpointStatus => ({
      ...this.#stored,
      bytes: sizeOf(this.#stored.entries),
      unusedBytes: 0,
      changedRows: this.changedRows,
    });
    const commit = async (firstLog: number): Promise<void> => {
      const entries = new Map(update ?? []);
      const fails = await step();
      const lacksSpace = sizeOf(entries) - sizeOf(this.#stored.entries) > Math.max(0, this.capacity - this.#used());
      // A commit that reports an error may still have happened.
      if (!lacksSpace && (!fails || this.#random.below(2) === 0)) this.#stored = { entries, firstLog };
      if (!fails && !lacksSpace) return;
      update = null;
      throw fails ? ioError() : noSpace();
    };
    const delayed = <Result>(result: Result): Promise<Result> => this.#delay().then(() => result);
    const readerOf = (entries: () => Entries): CheckpointReader => ({
      read: (request) => delayed(pageOf(entries(), request)),
      getMany: (keys) => delayed(valuesOf(entries(), keys)),
    });
    const done = (): Promise<void> => Promise.resolve();
    const checkpoint = {
      ...readerOf(() => update ?? this.#stored.entries),
      status: statusOf(),
      begin: async () => void (update = new Map(this.#stored.entries)),
      apply: async (changes: Buffer) => {
        for (const change of changesOf(changes)) {
          applyChanges([change], update as Map<string, Buffer>);
          if (this.#random.below(8) === 0) await commit(this.#stored.firstLog);
        }
      },
      finish: async (firstLog: number) => {
        await commit(firstLog);
        update = null;
        checkpoint.status = statusOf();
      },
      snapshot: async () => {
        await this.#delay();
        if (process !== this.#process) await new Promise(() => {});
        const { entries } = this.#stored;
        return { ...readerOf(() => entries), close: done };
      },
      shrink: done,
      closeSegment: done,
      startThread: done,
      close: done,
    };
    return checkpoint;
  }

  /** Begins a call that changes something. Returns true if the call is to fail. */
  async #step(process: number): Promise<boolean> {
    await this.#delay();
    if (process === this.#process && this.calls++ >= this.crashAt) this.#crash.resolve();
    if (process !== this.#process || this.calls > this.crashAt) await new Promise(() => {});
    const fails = this.failureOdds !== Infinity && this.#random.below(this.failureOdds) === 0;
    this.hasFailed ||= fails;
    return fails;
  }

  /** Lets other calls overtake this one. Some calls take far longer than others. */
  async #delay(): Promise<void> {
    for (let turns = this.#random.below(this.#random.below(8) === 0 ? 200 : 6); turns > 0; turns--)
      await Promise.resolve();
  }

  #used(): number {
    let bytes = this.#reserved + this.#logReserved + sizeOf(this.#stored.entries);
    for (const file of this.#files.values()) if (!file.isRemoved) bytes += file.cached.length;
    return bytes;
  }

  #between({ cached, durable }: SimulatedFile): number {
    return Math.min(cached.length, durable.length) + this.#random.below(Math.abs(cached.length - durable.length) + 1);
  }
}

function emptyFile(): SimulatedFile {
  return {
    cached: Buffer.alloc(0),
    durable: Buffer.alloc(0),
    dirty: new Set(),
    isNameDurable: false,
    isRemoved: false,
  };
}

function markDirty({ dirty }: SimulatedFile, from: number, to: number): void {
  for (let sector = Math.floor(from / sectorBytes); sector * sectorBytes < to; sector++) dirty.add(sector);
}

/** Returns the durable bytes with some of the dirty sectors. */
function writeSectors({ cached, durable, dirty }: SimulatedFile, size: number, isWritten: () => boolean): Buffer {
  const bytes = resized(durable, size);
  for (const start of Array.from(dirty, (sector) => sector * sectorBytes)) {
    if (start < Math.min(size, cached.length) && isWritten()) cached.copy(bytes, start, start, start + sectorBytes);
  }
  return bytes;
}

function resized(bytes: Buffer, size: number): Buffer {
  return Buffer.concat([bytes], size);
}

function sizeOf(entries: Entries): number {
  let bytes = 0;
  for (const [key, value] of entries) bytes += key.length + value.length;
  return bytes;
}

function ioError(): Error {
  return Object.assign(new Error("input/output error"), { code: "EIO" });
}

function noSpace(): Error {
  return Object.assign(new Error("no space left on device"), { code: "ENOSPC" });
}

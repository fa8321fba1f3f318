import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { copyBytes } from "../../../base/mod.ts";
import { damaged } from "../../events/damaged.ts";
import { findManifest, logsOf, tableNumber } from "./live-files.ts";
import type { Manifest } from "./manifest.ts";
import { ReadAhead } from "./read-ahead.ts";
import { type Block, dataBlocks } from "./table-blocks.ts";
import { unpackSnappy } from "./snappy.ts";

/** Behind each key: whether it is a deletion (1), and a number that is larger for what was written later (7). */
const trailerBytes = 8;

/** A key with its value, as they stand in a table. Valid until the next one is looked at, but for `block`. */
export interface TableEntry {
  readonly key: Buffer;
  readonly keyEnd: number;
  readonly block: Buffer;
  readonly valueStart: number;
  readonly valueEnd: number;
}

/** Tables that do not overlap, in their order. */
class Run implements TableEntry {
  key = Buffer.allocUnsafeSlow(256);
  keyEnd = 0;
  /** Larger for what was written later. */
  sequence = 0;
  isDeletion = false;
  block: Buffer = noBytes;
  valueStart = 0;
  valueEnd = 0;
  /** Where the entries of the block end. */
  #end = 0;
  #file: Buffer = noBytes;
  #blocks: readonly Block[] = [];
  #nextBlock = 0;
  readonly #tables: ReadAhead<Buffer>;

  constructor(paths: readonly string[]) {
    this.#tables = new ReadAhead(paths, (path) => readFile(path));
  }

  /** Goes on to the next entry; false where {@link open} has to be called first. */
  next(): boolean {
    // The next entry begins behind the value of this one.
    if (this.valueEnd >= this.#end && !this.#openBlock()) return false;
    const shared = this.#number();
    const own = this.#number();
    const valueBytes = this.#number();
    const keyBytes = shared + own;
    if (keyBytes > this.key.length) this.key = Buffer.concat([this.key, Buffer.alloc(keyBytes)]);
    const { key, block } = this;
    const valueStart = this.valueEnd + own;
    const valueEnd = valueStart + valueBytes;
    if (keyBytes < trailerBytes || valueEnd > this.#end) throw damaged("an entry of a table is cut off");
    copyBytes(key, shared, block, this.valueEnd, valueStart);
    const keyEnd = keyBytes - trailerBytes;
    this.isDeletion = key[keyEnd] === 0;
    this.sequence = key.readUInt32LE(keyEnd + 4) * 0x100_0000 + (key.readUInt32LE(keyEnd) >>> 8);
    this.keyEnd = keyEnd;
    this.valueStart = valueStart;
    this.valueEnd = valueEnd;
    return true;
  }

  /** Reads the next table, and goes on to its first entry; false: there are no more. */
  async open(): Promise<boolean> {
    const table = await this.#tables.next();
    if (table === null) return false;
    this.#file = table.content;
    this.#blocks = dataBlocks(this.#file);
    this.#nextBlock = 0;
    return this.next() || this.open();
  }

  #openBlock(): boolean {
    const next = this.#blocks[this.#nextBlock++];
    if (next === undefined) return false;
    const { start, end } = next;
    const stored = this.#file.subarray(start, end);
    const block = this.#file[end] === 0 ? stored : unpackSnappy(stored);
    this.block = block;
    // Behind the entries stand the places of some of them, and their number.
    this.#end = block.length - 4 - block.readUInt32LE(block.length - 4) * 4;
    this.valueEnd = 0;
    return this.valueEnd < this.#end || this.#openBlock();
  }

  #number(): number {
    const { block } = this;
    let byte = block[this.valueEnd++] as number;
    let value = byte & 127;
    for (let factor = 128; byte > 127; factor *= 128) {
      byte = block[this.valueEnd++] as number;
      value += (byte & 127) * factor;
    }
    return value;
  }
}

const noBytes = Buffer.alloc(0);

/**
 * What a database's tables hold, in the order of the keys. To get a million entries out of LevelDB takes several
 * seconds, because each becomes objects on its way to JavaScript; a start needs all of them.
 *
 * A key may stand in several tables: those of level 0 overlap, and those of each other level are older than all above.
 * What was written last counts. The tables never change, but the database may merge them meanwhile and delete them:
 * it mostly does after it was opened. Then the tables that it has made of them are read.
 */
export class TableEntries {
  readonly #folder: string;
  #manifest: Manifest;
  #runs: readonly Run[];
  /** Where the smallest key is, and where the one behind it; null: that is to be looked up. */
  #first: Run | null = null;
  #second: Run | null = null;
  /** The last key that was looked at; -1: none was. */
  #last = Buffer.allocUnsafeSlow(256);
  #lastEnd = -1;
  /** True once a table could not be read: the rest is to be read from the database. */
  isBroken = false;

  private constructor(folder: string, manifest: Manifest, runs: readonly Run[]) {
    this.#folder = folder;
    this.#manifest = manifest;
    this.#runs = runs;
  }

  /** Null where the tables do not hold everything: something was written since the database was opened. */
  static async open(folder: string): Promise<TableEntries | null> {
    try {
      const found = await findManifest(folder);
      if (found === null) return null;
      const { manifest } = found;
      const logs = logsOf(await readdir(folder), manifest);
      for (const log of logs) if ((await stat(join(folder, log))).size > 0) return null;
      return new TableEntries(folder, manifest, await openRuns(folder, manifest, null));
    } catch {
      // The database reads them instead, and says so if they are damaged.
      return null;
    }
  }

  /** The last key that was looked at; null: none was. */
  get lastKey(): Buffer | null {
    return this.#lastEnd < 0 ? null : Buffer.from(this.#last.subarray(0, this.#lastEnd));
  }

  /**
   * Takes the next entries, `limit` at most, whose keys begin with a byte below `end`, and answers how many. Fewer come
   * only where there are no more, or {@link isBroken}.
   */
  async take(end: number, limit: number, take: (entry: TableEntry) => void): Promise<number> {
    let count = 0;
    while (count < limit && !this.isBroken) {
      const run = this.#smallest();
      if (run === null || (run.key[0] as number) >= end) return count;
      if (!this.#isLast(run)) {
        this.#remember(run);
        if (!run.isDeletion) {
          take(run);
          count++;
        }
      }
      try {
        if (run.next() || (await run.open())) continue;
      } catch {
        // Mostly the database has merged the table with others, and deleted it. If it is damaged the database says so.
        this.isBroken = !(await this.#follow());
        continue;
      }
      this.#runs = this.#runs.filter((other) => other !== run);
      this.#first = null;
    }
    return count;
  }

  /** Goes on behind the last key in new tables; false if there are none, or if entries have changed. */
  async #follow(): Promise<boolean> {
    try {
      const manifest = (await findManifest(this.#folder))?.manifest;
      if (manifest?.lastSequence !== this.#manifest.lastSequence) return false;
      if ([...this.#manifest.tables.keys()].every((number) => manifest.tables.has(number))) return false;
      this.#manifest = manifest;
      this.#runs = await openRuns(this.#folder, manifest, this.lastKey);
      this.#first = null;
      return true;
    } catch {
      // As in open().
      return false;
    }
  }

  #smallest(): Run | null {
    if (this.#first !== null && (this.#second === null || isBefore(this.#first, this.#second))) return this.#first;
    this.#first = null;
    this.#second = null;
    for (const run of this.#runs) {
      if (this.#first === null || isBefore(run, this.#first)) {
        this.#second = this.#first;
        this.#first = run;
      } else if (this.#second === null || isBefore(run, this.#second)) {
        this.#second = run;
      }
    }
    return this.#first;
  }

  /** True for an older version of the last key. */
  #isLast({ key, keyEnd }: Run): boolean {
    if (keyEnd !== this.#lastEnd) return false;
    // Neighbours differ in their last bytes.
    for (let at = keyEnd - 1; at >= 0; at--) if (key[at] !== this.#last[at]) return false;
    return true;
  }

  #remember({ key, keyEnd }: Run): void {
    if (keyEnd > this.#last.length) this.#last = Buffer.allocUnsafeSlow(keyEnd * 2);
    this.#lastEnd = copyBytes(this.#last, 0, key, 0, keyEnd);
  }
}

/** The runs of a database that have keys behind `last`, each at the first of these; null: all keys. */
async function openRuns(folder: string, manifest: Manifest, last: Buffer | null): Promise<readonly Run[]> {
  const paths = new Map((await readdir(folder)).map((file) => [tableNumber(file), join(folder, file)]));
  const isRead = (key: Buffer, keyEnd: number): boolean => last !== null && last.compare(key, 0, keyEnd) >= 0;
  const levels = new Map<number, string[]>();
  const tables = [...manifest.tables].toSorted(([, one], [, other]) => compareKeys(one.first, other.first));
  for (const [number, { level, first }] of tables) {
    // Those of level 0 overlap: each is a run of its own.
    const run = level === 0 ? -number : level;
    const before = isRead(first, first.length - trailerBytes) ? [] : (levels.get(run) ?? []);
    levels.set(run, [...before, paths.get(number) ?? ""]);
  }
  const runs: Run[] = [];
  for (const level of levels.values()) {
    const run = new Run(level);
    let hasMore = await run.open();
    while (hasMore && isRead(run.key, run.keyEnd)) hasMore = run.next() || (await run.open());
    if (hasMore) runs.push(run);
  }
  return runs;
}

/** The same order as {@link isBefore}, of keys with what stands behind them. */
function compareKeys(one: Buffer, other: Buffer): number {
  const [end, otherEnd] = [one.length - trailerBytes, other.length - trailerBytes];
  const byKey = one.subarray(0, end).compare(other.subarray(0, otherEnd));
  return byKey || Number(other.readBigUInt64LE(otherEnd) - one.readBigUInt64LE(end));
}

/** By key, and of the same key first what was written last. */
function isBefore(one: Run, other: Run): boolean {
  const end = Math.min(one.keyEnd, other.keyEnd);
  for (let at = 0; at < end; at++) {
    const difference = (one.key[at] as number) - (other.key[at] as number);
    if (difference !== 0) return difference < 0;
  }
  return one.keyEnd === other.keyEnd ? one.sequence > other.sequence : one.keyEnd < other.keyEnd;
}

import { damaged } from "../events/damaged.ts";
import { ByteCursor } from "./byte-cursor.ts";
import { type LogScan, readLog } from "./log-records.ts";

/** A table file. */
export interface Table {
  /** In bytes. */
  readonly size: number;
  /** The first byte of its smallest key. */
  readonly firstSpace: number;
}

/** The live files of a database. */
export interface Manifest {
  readonly reading: LogScan;
  /** Its table files, by number. */
  readonly tables: ReadonlyMap<number, Table>;
  /** Logs from this number on have not been converted to tables; 0 if there was no log. */
  readonly log: number;
  /** Number of the previous log if it is still live, otherwise 0. */
  readonly logBefore: number;
}

/** Field tags of a manifest record. */
const Field = { log: 2, deletedTable: 6, newTable: 7, logBefore: 9 } as const;

/** The parts of each field: so many numbers, and then so many byte strings. */
const layouts: Readonly<Record<number, readonly [numbers: number, strings: number]>> = {
  1: [0, 1], // comparator
  [Field.log]: [1, 0],
  3: [1, 0], // next file
  4: [1, 0], // last sequence
  5: [1, 1], // compaction pointer: level, key
  [Field.deletedTable]: [2, 0], // level, file
  [Field.newTable]: [3, 2], // level, file, size, smallest key, largest key
  [Field.logBefore]: [1, 0],
};

/**
 * Reads a manifest (LevelDB's `db/version_edit.cc`).
 * @throws AkasaError `store_damaged`
 */
export function readManifest(bytes: Buffer): Manifest {
  const files = { tables: new Map<number, Table>(), log: 0, logBefore: 0 };
  const pieces: Buffer[] = [];
  const reading = readLog(bytes, (piece, endsRecord) => {
    pieces.push(piece);
    if (!endsRecord) return;
    for (const cursor = new ByteCursor(Buffer.concat(pieces.splice(0))); !cursor.done;) {
      const field = cursor.number();
      const layout = layouts[field];
      if (layout === undefined) throw damaged(`unknown manifest field ${field}`);
      const [first = 0, table = 0, size = 0] = Array.from({ length: layout[0] }, () => cursor.number());
      const [smallestKey] = Array.from({ length: layout[1] }, () => cursor.take(cursor.number()));
      if (field === Field.log) files.log = first;
      if (field === Field.logBefore) files.logBefore = first;
      if (field === Field.deletedTable) files.tables.delete(table);
      if (field === Field.newTable) files.tables.set(table, { size, firstSpace: smallestKey?.[0] ?? 0 });
    }
  });
  return { reading, ...files };
}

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

/** A {@link Manifest} while it is being read. */
interface Files {
  readonly tables: Map<number, Table>;
  log: number;
  logBefore: number;
}

/** Field tags of a manifest record. */
const Field = {
  comparator: 1,
  log: 2,
  nextFile: 3,
  lastSequence: 4,
  compactPointer: 5,
  deletedTable: 6,
  newTable: 7,
  logBefore: 9,
} as const;

/**
 * Reads a manifest (LevelDB's `db/version_edit.cc`).
 * @throws AkasaError `store_damaged`
 */
export function readManifest(bytes: Buffer): Manifest {
  const files: Files = { tables: new Map(), log: 0, logBefore: 0 };
  let pieces: Buffer[] = [];
  const reading = readLog(bytes, (piece, endsRecord) => {
    pieces.push(piece);
    if (!endsRecord) return;
    readChanges(new ByteCursor(Buffer.concat(pieces)), files);
    pieces = [];
  });
  return { reading, ...files };
}

function readChanges(cursor: ByteCursor, files: Files): void {
  const skipText = (): unknown => cursor.take(cursor.number());
  while (!cursor.done) {
    const field = cursor.number();
    switch (field) {
      case Field.comparator:
        skipText();
        break;
      case Field.log:
        files.log = cursor.number();
        break;
      case Field.logBefore:
        files.logBefore = cursor.number();
        break;
      case Field.lastSequence:
      case Field.nextFile:
        cursor.number();
        break;
      case Field.compactPointer:
        cursor.number();
        skipText();
        break;
      case Field.deletedTable:
        cursor.number();
        files.tables.delete(cursor.number());
        break;
      case Field.newTable: {
        // Level, file number, file size, smallest key, largest key.
        cursor.number();
        const table = cursor.number();
        const size = cursor.number();
        files.tables.set(table, { size, firstSpace: cursor.take(cursor.number())[0] ?? 0 });
        skipText();
        break;
      }
      default:
        throw damaged(`unknown manifest field ${field}`);
    }
  }
}

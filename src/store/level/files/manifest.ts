import { damaged } from "../../events/damaged.ts";
import { ByteCursor } from "./byte-cursor.ts";
import { type LogReading, readLog } from "./log-records.ts";

/** Where a table stands among the others. */
export interface TableRange {
  /** Tables of level 0 may overlap, those of another level do not. */
  readonly level: number;
  /** Its first key, with what LevelDB puts behind it. */
  readonly first: Buffer;
}

/** Which files are a database's, out of those that lie in its folder. */
export interface Manifest {
  readonly reading: LogReading;
  /** Its tables by their numbers. */
  readonly tables: ReadonlyMap<number, TableRange>;
  /** Logs with this number and larger ones are not in tables yet; 0: there was none. */
  readonly log: number;
  /** One log more, or 0. */
  readonly logBefore: number;
  /** Number of the last change of an entry. Merging tables leaves it as it is. */
  readonly lastSequence: number;
}

/** What a record of a manifest tells, by the number in front of it. */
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
 * @throws WorldError `store_damaged`
 */
export function readManifest(bytes: Buffer): Manifest {
  const files = { tables: new Map<number, TableRange>(), log: 0, logBefore: 0, lastSequence: 0 };
  let pieces: Buffer[] = [];
  const reading = readLog(bytes, (piece, endsRecord) => {
    pieces.push(piece);
    if (!endsRecord) return;
    readChanges(new ByteCursor(Buffer.concat(pieces)), files);
    pieces = [];
  });
  return { reading, ...files };
}

function readChanges(
  cursor: ByteCursor,
  files: { readonly tables: Map<number, TableRange>; log: number; logBefore: number; lastSequence: number },
): void {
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
        files.lastSequence = cursor.number();
        break;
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
        const [level, number] = [cursor.number(), cursor.number()];
        // Its size.
        cursor.number();
        files.tables.set(number, { level, first: cursor.take(cursor.number()) });
        skipText();
        break;
      }
      default:
        throw damaged(`it holds an unknown field ${field}`);
    }
  }
}

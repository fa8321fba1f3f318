// Reads the rows of a damaged SQLite file page by page (https://www.sqlite.org/fileformat.html). SQLite itself reads
// nothing from a file that is truncated or has a corrupt first page, and no row below a corrupt interior page.
import { closeSync, existsSync, fstatSync, openSync, readSync } from "node:fs";
import { unlessBadSector } from "../events/damaged.ts";
import { pageBytes } from "./sqlite.ts";

/** The first byte of a leaf page of a table. */
const tableLeaf = 13;

/** Page 2 is a *pointer map*, which has the role of the following pages. So is every page at this distance from it. */
const mapInterval = Math.floor(pageBytes / 5) + 1;
const Role = { root: 1, free: 2, firstOverflow: 3, overflow: 4, child: 5 } as const;

/** The limits of the part of a row that is stored in its leaf page. */
const localBytes = { least: 489, most: pageBytes - 35 } as const;

const walHead = 32;
const frameHead = 24;

/** A row of any table. */
export interface PageRow {
  readonly id: number;
  /** Text is returned as bytes. */
  readonly columns: readonly (Buffer | number | null)[];
}

/** A database file, with the committed pages of its write-ahead log on top. */
export class SqlitePages implements Disposable {
  readonly #files = new DisposableStack();
  readonly #file: number;
  /** The file descriptor and offset of each page in the write-ahead log. */
  readonly #frames = new Map<number, readonly [file: number, offset: number]>();
  readonly #badSectors: "skip" | "fail";
  #count: number;

  constructor(path: string, badSectors: "skip" | "fail") {
    this.#badSectors = badSectors;
    this.#file = this.#files.adopt(openSync(path, "r"), closeSync);
    this.#count = Math.ceil(fstatSync(this.#file).size / pageBytes);
    if (existsSync(`${path}-wal`)) this.#readFrames(this.#files.adopt(openSync(`${path}-wal`, "r"), closeSync));
  }

  /**
   * Yields the rows of the leaf pages.
   * @param pages `used` for the pages that the pointer map lists as parts of a table; `unmapped` for the pages whose
   * role   is lost, which may be free pages with deleted rows
   */
  *rows(pages: "used" | "unmapped"): Generator<PageRow> {
    for (let mapNumber = 2; mapNumber < this.#count; mapNumber += mapInterval) {
      const map = this.#page(mapNumber);
      for (let index = 0; index < Math.min(mapInterval - 1, this.#count - mapNumber); index++) {
        const role = map[index * 5] as number;
        const isWanted = pages === "used" ? role === Role.root || role === Role.child : role === 0 || role > Role.child;
        if (isWanted) yield* this.#rowsOf(this.#page(mapNumber + 1 + index));
      }
    }
  }

  [Symbol.dispose](): void {
    this.#files.dispose();
  }

  /** What is beyond the end of the file, or in a skipped sector, reads as zeros. */
  #read(file: number, position: number, size: number): Buffer {
    const bytes = Buffer.alloc(size);
    if (this.#badSectors === "fail") readSync(file, bytes, { position });
    else unlessBadSector(() => readSync(file, bytes, { position }));
    return bytes;
  }

  #readFrames(file: number): void {
    const salt = this.#read(file, 0, walHead).subarray(16, 24);
    const { size } = fstatSync(file);
    let uncommitted: (readonly [page: number, offset: number])[] = [];
    for (let at = walHead; at + frameHead + pageBytes <= size; at += frameHead + pageBytes) {
      const head = this.#read(file, at, frameHead);
      if (!head.subarray(8, 16).equals(salt)) return;
      uncommitted.push([head.readUInt32BE(0), at + frameHead]);
      // Only the last frame of a transaction has the size of the database.
      if (head.readUInt32BE(4) === 0) continue;
      for (const [page, offset] of uncommitted) this.#frames.set(page, [file, offset]);
      this.#count = Math.min(head.readUInt32BE(4), this.#count + uncommitted.length + 1);
      uncommitted = [];
    }
  }

  #page(number: number): Buffer {
    const [file, offset] = this.#frames.get(number) ?? [this.#file, (number - 1) * pageBytes];
    return number < 1 ? Buffer.alloc(pageBytes) : this.#read(file, offset, pageBytes);
  }

  /** Finds the successor of an overflow page that has lost its link. Returns 0 if the pointer map does not know it. */
  #overflowAfter(page: number): number {
    for (let mapNumber = 2; mapNumber < this.#count; mapNumber += mapInterval) {
      const map = this.#page(mapNumber);
      for (let index = 0; index < Math.min(mapInterval - 1, this.#count - mapNumber); index++) {
        if (map[index * 5] === Role.overflow && map.readUInt32BE(index * 5 + 1) === page) return mapNumber + 1 + index;
      }
    }
    return 0;
  }

  *#rowsOf(page: Buffer): Generator<PageRow> {
    if (page[0] !== tableLeaf) return;
    const cells = Math.min(page.readUInt16BE(3), (pageBytes - 8) / 2);
    for (let cell = 0; cell < cells; cell++) {
      const row = this.#rowAt(page, page.readUInt16BE(8 + cell * 2));
      if (row !== null) yield row;
    }
  }

  #rowAt(page: Buffer, start: number): PageRow | null {
    const [size, idAt] = varint(page, start);
    const [id, at] = varint(page, idAt);
    const remainder = localBytes.least + ((size - localBytes.least) % (pageBytes - 4));
    const local = size <= localBytes.most ? size : remainder <= localBytes.most ? remainder : localBytes.least;
    if (at + local + (local < size ? 4 : 0) > pageBytes || size > this.#count * pageBytes) return null;
    const record = Buffer.alloc(size);
    page.copy(record, 0, at, at + local);
    for (let done = local, next = local < size ? page.readUInt32BE(at + local) : 0; next > 0 && done < size;) {
      const overflow = this.#page(next);
      done += overflow.copy(record, done, 4);
      next = overflow.readUInt32BE(0) || (done < size ? this.#overflowAfter(next) : 0);
    }
    return { id, columns: columnsOf(record) };
  }
}

/** Returns the columns up to the first column that does not fit the record, or has a type that no checkpoint has. */
function columnsOf(record: Buffer): PageRow["columns"] {
  const columns: (Buffer | number | null)[] = [];
  const [headEnd, firstType] = varint(record, 0);
  for (let at = firstType, start = headEnd; at < headEnd && start <= record.length;) {
    const [type, next] = varint(record, at);
    const size = type >= 12 ? Math.floor((type - 12) / 2) : [0, 1, 2, 3, 4, 6, -1, -1, 0, 0][type];
    if (size === undefined || size < 0 || start + size > record.length) break;
    if (type >= 12) columns.push(record.subarray(start, start + size));
    else if (size > 0) columns.push(record.readIntBE(start, size));
    // The types 8 and 9 are the numbers 0 and 1.
    else columns.push(type === 0 ? null : type - 8);
    [at, start] = [next, start + size];
  }
  return columns;
}

/** Returns the number at an offset, and the offset after it. */
function varint(bytes: Buffer, start: number): [value: number, end: number] {
  let value = 0;
  for (let at = start; ; at++) {
    const byte = bytes[at] ?? 0;
    value = value * 128 + (byte & 127);
    if (byte < 128 || at === start + 8) return [value, at + 1];
  }
}

/** Reads a whole file, with zeros in the place of unreadable sectors. */
export function readDamagedFile(path: string): Buffer {
  using cleanup = new DisposableStack();
  const file = cleanup.adopt(openSync(path, "r"), closeSync);
  const bytes = Buffer.alloc(fstatSync(file).size);
  for (let at = 0; at < bytes.length; at += pageBytes)
    unlessBadSector(() => readSync(file, bytes.subarray(at, at + pageBytes), { position: at }));
  return bytes;
}

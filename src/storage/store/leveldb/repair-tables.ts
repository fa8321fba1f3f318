// LevelDB cannot skip a table block that it fails to parse, so such a block would prevent the migration. Streams
// tolerate missing messages, so the block is replaced with an empty block. Only `akasa repair` does the same to other
// data. The original file is saved first. A table may have hard links, so it is never written to: a repaired file takes
// its name.
import { mkdir, readdir, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { crc32 } from "node:zlib";
import { AkasaError, replaceFileAsync } from "../../../foundation/base/mod.ts";
import { KeySpace } from "../events/store-keys.ts";
import { maskedCrc32c } from "./crc32c.ts";
import { findManifest, readIfThere, tableNumber } from "./live-files.ts";
import { type Block, blocksOf, footerBytes, isIntact, magic, trailerBytes } from "./table-blocks.ts";
import type { Table } from "./manifest.ts";

/** The smallest block has only its number of restart points, which is zero. */
const emptyBlockBytes = 4;

/** The corrupt data that may be discarded. */
type Scope = "streams" | "all";

/** Discards corrupt data in a database, and returns the paths of the changed tables. Never rejects. */
export async function repairTables(folder: string, scope: Scope): Promise<readonly string[]> {
  const manifest = (await findManifest(folder).catch(() => null))?.manifest;
  const repaired: string[] = [];
  for (const name of await readdir(folder).catch(() => [])) {
    const table = manifest?.tables.get(tableNumber(name));
    if (table === undefined) continue;
    const result = await repairTable(join(folder, name), table, scope).catch(() => null);
    if (result !== null) repaired.push(result);
  }
  return repaired;
}

async function repairTable(file: string, { firstSpace, size }: Table, scope: Scope): Promise<string | null> {
  const bytes = (await readIfThere(file))?.subarray(0, size);
  if (bytes === undefined) return null;
  const corrupt = corruptBlocksOf(bytes, firstSpace, scope);
  if (corrupt === null ? scope === "streams" && firstSpace < KeySpace.piece : corrupt.length === 0) return null;
  await saveOriginal(file, bytes);
  for (const block of corrupt ?? []) clearBlock(bytes, block);
  const content = corrupt === null ? emptyTable(size) : bytes;
  await replaceFileAsync({ path: file, content, expected: null, mayTakeOwnership: true });
  return file;
}

/** Copies a table to the data directory's `corrupt` folder, from which an operator can still recover its messages. */
async function saveOriginal(file: string, bytes: Buffer): Promise<void> {
  const folder = join(dirname(dirname(file)), "corrupt");
  await mkdir(folder, { recursive: true, mode: 0o700 });
  // A table can be repaired more than once.
  await writeFile(join(folder, `${crc32(bytes).toString(16)}-${basename(file)}`), bytes, { flush: true });
}

/** Returns the corrupt blocks in the scope; null if no block can be found, for lack of an index. */
function corruptBlocksOf(bytes: Buffer, firstSpace: number, scope: Scope): Block[] | null {
  try {
    const blocks = [...blocksOf(bytes, firstSpace)];
    return blocks.filter((block) => (scope === "all" || block.isOfStreams) && !isIntact(bytes, block));
  } catch (error) {
    if (error instanceof AkasaError) return null;
    throw error;
  }
}

/** Zeros are an uncompressed block without entries. */
function clearBlock(table: Buffer, { start, end }: Block): void {
  table.fill(0, start, end + 1);
  table.writeUInt32LE(maskedCrc32c(table, start, end + 1), end + 1);
}

/** The manifest has the size of each table, so an empty metaindex fills the file. */
function emptyTable(size: number): Buffer {
  const indexAt = size - footerBytes - trailerBytes - emptyBlockBytes;
  const metaindex = { start: 0, end: indexAt - trailerBytes };
  const table = Buffer.alloc(size);
  clearBlock(table, metaindex);
  clearBlock(table, { start: indexAt, end: indexAt + emptyBlockBytes });
  table.set([0, metaindex.end, indexAt, emptyBlockBytes].flatMap(varintOf), size - footerBytes);
  table.writeBigUInt64LE(magic, size - 8);
  return table;
}

function varintOf(value: number): number[] {
  return value < 128 ? [value] : [(value % 128) + 128, ...varintOf(Math.floor(value / 128))];
}

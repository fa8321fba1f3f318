// LevelDB cannot skip a table block that it fails to parse, so such a block would prevent the migration. Streams
// tolerate missing messages, so the block is replaced with an empty block. Only `akasa repair` does the same to other
// data. The original file is saved first. A table may have hard links, so it is never written to: a repaired file takes
// its name.
import { mkdir, open, readdir, rename, rm, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { crc32 } from "node:zlib";
import { AkasaError, randomToken } from "../../../foundation/base/mod.ts";
import { KeySpace } from "../events/store-keys.ts";
import { maskedCrc32c } from "./crc32c.ts";
import { findManifest, readIfThere, tableNumber } from "./live-files.ts";
import { type Block, blocksOf, footerBytes, isIntact, magic, trailerBytes } from "./table-blocks.ts";
import type { Table } from "./manifest.ts";

/** The smallest block has only its number of restart points, which is zero. */
const emptyBlockBytes = 4;

/** Bytes to write at a position of a file. */
type Patch = readonly [position: number, bytes: Buffer];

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
  const patches = corrupt?.map(emptyBlock) ?? emptyTable(size);
  await replaceTable(file, bytes, patches);
  return file;
}

async function replaceTable(file: string, bytes: Buffer, patches: readonly Patch[]): Promise<void> {
  const replacement = `${file}.${randomToken()}.new`;
  try {
    await writeFile(replacement, bytes);
    await patchFile(replacement, patches);
    await rename(replacement, file);
  } finally {
    await rm(replacement, { force: true });
  }
}

async function patchFile(file: string, patches: readonly Patch[]): Promise<void> {
  await using handle = await open(file, "r+");
  for (const [at, patch] of patches) await handle.write(patch, 0, patch.length, at);
  await handle.datasync();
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
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  try {
    const blocks = [...blocksOf(bytes, firstSpace)];
    return blocks.filter((block) => (scope === "all" || block.isOfStreams) && !isIntact(view, block));
  } catch (error) {
    if (error instanceof AkasaError) return null;
    throw error;
  }
}

/** Zeros are an uncompressed block without entries. */
function emptyBlock({ start, end }: Block): Patch {
  const size = end - start;
  const block = Buffer.alloc(size + trailerBytes);
  block.writeUInt32LE(maskedCrc32c(new DataView(block.buffer, block.byteOffset, block.length), 0, size + 1), size + 1);
  return [start, block];
}

/** The manifest has the size of each table, so an empty metaindex fills the file. */
function emptyTable(size: number): Patch[] {
  const indexAt = size - footerBytes - trailerBytes - emptyBlockBytes;
  const metaindex = { start: 0, end: indexAt - trailerBytes };
  const footer = Buffer.alloc(footerBytes);
  footer.set([0, metaindex.end, indexAt, emptyBlockBytes].flatMap(varintOf));
  footer.writeBigUInt64LE(magic, footerBytes - 8);
  return [
    emptyBlock(metaindex),
    emptyBlock({ start: indexAt, end: indexAt + emptyBlockBytes }),
    [size - footerBytes, footer],
  ];
}

function varintOf(value: number): number[] {
  return value < 128 ? [value] : [(value % 128) + 128, ...varintOf(Math.floor(value / 128))];
}

// Determines the etcd version of a member's directory without starting etcd, which would already change the data.
import { type FileHandle, open, readFile } from "node:fs/promises";
import { join } from "node:path";
import { minorOf } from "./etcd-programs.ts";
import { updateFile } from "./member-tls.ts";
import type { DataVersion } from "./version-choice.ts";

const versionFile = "akasa-etcd-version";

/** Layout of bbolt, etcd's database format. Offsets of meta fields count from the start of their page. */
const Bolt = { magic: 0xed0cdaed, magicAt: 16, pageSizeAt: 24, rootAt: 32, transactionAt: 64, leafFlag: 2 } as const;

/** Size of a page header, of a leaf element, and of a bucket header. */
const headerBytes = 16;

/** Enough for the page that lists the buckets, including its overflow pages. */
const readBytes = 128 * 1024;

/** Reads the versions of a member's data. Missing or damaged files yield null. */
export async function readDataVersion(folder: string): Promise<DataVersion> {
  const server = minorOf(await readFile(join(folder, versionFile), "utf8").catch(() => null));
  return { server, cluster: minorOf(await clusterVersionIn(join(folder, "member/snap/db")).catch(() => null)) };
}

/** Records the version that is about to open a member's data. */
export async function recordDataVersion(folder: string, minor: number): Promise<void> {
  await updateFile(join(folder, versionFile), `3.${minor}`);
}

/** Every etcd 3 keeps `clusterVersion` in the bucket `cluster`. No tool that is installed with etcd prints it. */
async function clusterVersionIn(path: string): Promise<string | null> {
  await using file = await open(path);
  const first = await readAt(file, 0n);
  if (first.readUInt32LE(Bolt.magicAt) !== Bolt.magic) return null;
  const pageBytes = BigInt(first.readUInt32LE(Bolt.pageSizeAt));
  const second = await readAt(file, pageBytes);
  const meta = second.readBigUInt64LE(Bolt.transactionAt) > first.readBigUInt64LE(Bolt.transactionAt) ? second : first;
  const valueAt = async (page: bigint, key: string): Promise<Buffer | null> => {
    const bytes = await readAt(file, page * pageBytes);
    if (bytes.readUInt16LE(8) === Bolt.leafFlag) return valueIn(bytes, key);
    // With many members, the list of buckets is split into leaves below one branch page.
    for (const at of elementsOf(bytes)) {
      const value = valueIn(await readAt(file, bytes.readBigUInt64LE(at + 8) * pageBytes), key);
      if (value !== null) return value;
    }
    return null;
  };
  const bucket = await valueAt(meta.readBigUInt64LE(Bolt.rootAt), "cluster");
  // A bucket this small is stored inline, after its header.
  return bucket === null ? null : (valueIn(bucket.subarray(headerBytes), "clusterVersion")?.toString() ?? null);
}

async function readAt(file: FileHandle, position: bigint): Promise<Buffer> {
  const { buffer, bytesRead } = await file.read(Buffer.alloc(readBytes), 0, readBytes, Number(position));
  return buffer.subarray(0, bytesRead);
}

function elementsOf(page: Buffer): number[] {
  return Array.from({ length: page.readUInt16LE(10) }, (_, index) => headerBytes * (index + 1));
}

function valueIn(leaf: Buffer, key: string): Buffer | null {
  for (const at of elementsOf(leaf)) {
    const keyStart = at + leaf.readUInt32LE(at + 4);
    const keyEnd = keyStart + leaf.readUInt32LE(at + 8);
    if (leaf.toString("latin1", keyStart, keyEnd) !== key) continue;
    return leaf.subarray(keyEnd, keyEnd + leaf.readUInt32LE(at + 12));
  }
  return null;
}

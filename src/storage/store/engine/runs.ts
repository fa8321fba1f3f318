// A *run* is a row of the checkpoint database: consecutive entries of one *group* of keys, with a checksum. A group is
// the queue of a session, the inbox of a shard, one kind of data of a stream or work queue, or else a whole key space.
// Messages are written, read and deleted in order, so a row per run costs far less than a row per message.
import { crc32 } from "node:zlib";
import { numberBytes } from "../events/event-type.ts";
import { KeySpace } from "../events/store-keys.ts";
import { corruptValue, hasValidChecksum } from "../events/value-checksum.ts";
import { compareEntries, entryEnd, entryHead, EntryList, keyAt, valueAt, valueLength } from "./entries.ts";

/** A larger run has a single entry, so its key is known without reading it. */
export const runBytesMax: number = 16 * 1024;

/** Runs of keys that are updated in any order fit one page of SQLite, which keeps an update small. */
const pageRunBytesMax = 3800;

/** Key spaces of messages. Their readers count and report a corrupt value. */
const messageSpaces: ReadonlySet<number> = new Set([
  KeySpace.queued,
  KeySpace.body,
  KeySpace.queueMessage,
  KeySpace.deadLetter,
  KeySpace.piece,
  KeySpace.blockIndex,
  KeySpace.block,
]);

/** Key spaces in which nothing else depends on an entry, so that a corrupt entry can be left out. */
const independentSpaces: ReadonlySet<number> = new Set([KeySpace.retained, KeySpace.delayed, KeySpace.delivery]);

/** What is left of a corrupt run. */
export interface SalvagedRun {
  readonly entries: Buffer;
  /** Number of unreadable parts that were left out. Each had at least one entry. */
  readonly omitted: number;
}

/** Called with the last key of a corrupt run, whose intact entries are still returned. See {@link SalvagedRun}. */
export type OnCorrupt = (key: Buffer, omitted: number, row?: number) => void;

/** Returns true for a key space whose readers tolerate a corrupt value. */
export function isMessageSpace(space: number): boolean {
  return messageSpaces.has(space);
}

/** Returns true for the key spaces of a work queue's messages. */
export function isJobSpace(space: number): boolean {
  return space === KeySpace.queueMessage || space === KeySpace.deadLetter;
}

/** Returns true for a key space whose corrupt entries cost only themselves. */
export function isSalvageable(space: number): boolean {
  return messageSpaces.has(space) || independentSpaces.has(space);
}

/** Returns the prefix that all keys of a key's group share. */
export function groupOf(key: Buffer): Buffer {
  const space = key[0] as number;
  if (space === KeySpace.queued) return key.subarray(0, 1 + numberBytes);
  if (space === KeySpace.forwarded) return key.subarray(0, 3);
  return key.subarray(0, space >= KeySpace.delivery ? 5 : 1);
}

/** Returns true if the key of the entry at `at` is in a group. */
export function isInGroup(bytes: Buffer, at: number, group: Buffer): boolean {
  for (let index = 0; index < group.length; index++) if (bytes[at + entryHead + index] !== group[index]) return false;
  return true;
}

/** The checksum includes the last key, by which the database finds the run. */
export function runChecksum(last: Uint8Array, entries: Uint8Array): number {
  return crc32(entries, crc32(last));
}

/** Cuts the entries of one group into runs of similar size. */
export function cutIntoRuns(entries: Buffer, emit: (last: Buffer, run: Buffer) => void): void {
  const space = entries[entryHead] as number;
  const bytesMax = messageSpaces.has(space) || space === KeySpace.forwarded ? runBytesMax : pageRunBytesMax;
  const target = entries.length / Math.ceil(entries.length / bytesMax);
  for (let start = 0, at = 0; at < entries.length;) {
    const last = at;
    at = entryEnd(entries, at);
    if (at < entries.length && at - start < target && entryEnd(entries, at) - start <= bytesMax) continue;
    emit(keyAt(entries, last), entries.subarray(start, at));
    start = at;
  }
}

/**
 * Returns the entries of a run whose checksum is wrong, as far as their own checksums are right. A corrupt message
 * keeps its key and size if its neighbors confirm them.
 */
export function intactEntries(last: Buffer, run: Buffer, corrupt: "replace" | "omit"): SalvagedRun {
  const saved = new EntryList(run.length);
  let omitted = 0;
  const group = groupOf(last);
  const fits = (at: number): boolean =>
    at + entryHead + group.length <= run.length &&
    valueLength(run, at) > 0 &&
    entryEnd(run, at) <= run.length &&
    isInGroup(run, at, group) &&
    keyAt(run, at).compare(last) <= 0;
  const isIntact = (at: number): boolean => fits(at) && hasValidChecksum(keyAt(run, at), valueAt(run, at));
  for (let at = 0, previous = -1; at < run.length;) {
    if (isIntact(at)) {
      saved.copy(run, at, entryEnd(run, at));
      [previous, at] = [at, entryEnd(run, at)];
      continue;
    }
    // A large run has no second entry, and its payload must not be searched for one.
    let next = run.length > runBytesMax ? run.length : at + 1;
    while (next < run.length && !isIntact(next)) next++;
    const isInOrder = fits(at) && (previous < 0 || compareEntries(run, previous, run, at) < 0);
    const isConfirmed =
      isInOrder &&
      entryEnd(run, at) === next &&
      (next < run.length ? compareEntries(run, at, run, next) < 0 : keyAt(run, at).equals(last));
    if (corrupt === "replace" && isConfirmed) saved.put(keyAt(run, at), corruptValue(valueLength(run, at)));
    else omitted++;
    at = next;
  }
  return { entries: saved.bytes, omitted };
}

// The versions of the files that a process is running. A file on disk may have become invalid since it was loaded, so a
// shard that starts later replays these versions, and then reloads the changes like every other shard.

import { AsyncLocalStorage } from "node:async_hooks";
import { readFileSync } from "node:fs";
import { resolve } from "node:path";

/** The content of each file, by absolute path, in memory that threads share. Null: the file did not exist. */
export type RunningFiles = ReadonlyMap<string, Uint8Array | null>;

interface ThreadFiles {
  readonly files: Map<string, Uint8Array | null>;
  readonly isInherited: boolean;
  readonly onLoaded: (files: RunningFiles) => void;
  /** `reads` is null after the load, whose timers keep its context. */
  readonly load: AsyncLocalStorage<{ reads: Map<string, Uint8Array | null> | null }>;
  readonly replay: AsyncLocalStorage<{ isActive: boolean }>;
}

/** Null outside the thread of a shard. */
let thread: ThreadFiles | null = null;

/**
 * Starts recording on this thread.
 * @param inherited null for the first shards of a process, which start from the disk
 * @param onLoaded receives the files of each successful load
 */
export function trackRunningFiles(inherited: RunningFiles | null, onLoaded: ThreadFiles["onLoaded"]): void {
  const isInherited = inherited !== null;
  thread = {
    files: new Map(inherited),
    isInherited,
    onLoaded,
    load: new AsyncLocalStorage(),
    replay: new AsyncLocalStorage(),
  };
}

/** Runs a step of a shard's start. In a later shard, its reads return the running versions. */
export async function withRunningFiles<Result>(start: () => Promise<Result>): Promise<Result> {
  if (thread?.isInherited !== true) return start();
  const context = { isActive: true };
  try {
    return await thread.replay.run(context, start);
  } finally {
    context.isActive = false;
  }
}

/** Runs a synchronous read on the running versions. Returns null outside a later shard. */
export function readRunningFiles<Result>(read: () => Result): Result | null {
  return thread?.isInherited === true ? thread.replay.run({ isActive: true }, read) : null;
}

/** The versions that replace the disk now; null outside {@link withRunningFiles}. */
export function replayedFiles(): RunningFiles | null {
  return thread?.replay.getStore()?.isActive === true ? thread.files : null;
}

/** Returns the content that replaces a file now, or null. @throws Error `ENOENT` if the process runs without it */
export function replayedBytes(path: string): Buffer | null {
  const bytes = replayedFiles()?.get(resolve(path));
  if (bytes === null) throw Object.assign(new Error("there is no such file"), { code: "ENOENT" });
  return bytes === undefined ? null : Buffer.from(bytes);
}

/** True if a read of the file now returns other content than the disk has. */
export function isReplaced(path: string): boolean {
  const bytes = replayedFiles()?.get(resolve(path));
  try {
    return bytes !== undefined && (bytes === null || !readFileSync(path).equals(bytes));
  } catch {
    // The file has been removed, or has become unreadable.
    return true;
  }
}

/** Call with the result of reading a file from the disk; null if it is missing. Returns `bytes`. */
export function noteRead<Bytes extends Uint8Array | null>(path: string, bytes: Bytes): Bytes {
  thread?.load.getStore()?.reads?.set(resolve(path), bytes);
  return bytes;
}

/** Runs a load, which may be asynchronous. If it succeeds, the files that it has read become the running versions. */
export function recordLoad<Result>(load: () => Result): Result {
  if (thread === null) return load();
  const reads = new Map<string, Uint8Array | null>();
  const context: { reads: typeof reads | null } = { reads };
  const end = (): void => {
    context.reads = null;
  };
  const keep = (): void => {
    end();
    record(reads);
  };
  const result = thread.load.run(context, load);
  if (result instanceof Promise) result.then(keep, end);
  else keep();
  return result;
}

/** Records that the process runs without these files. */
export function recordRemoval(paths: readonly string[]): void {
  record(new Map(paths.map((path) => [resolve(path), null])));
}

function record(reads: RunningFiles): void {
  if (thread === null || reads.size === 0) return;
  const files = new Map(Array.from(reads, ([path, bytes]) => [path, bytes && shared(bytes)]));
  if (thread.isInherited) for (const [path, bytes] of files) thread.files.set(path, bytes);
  thread.onLoaded(files);
}

function shared(bytes: Uint8Array): Uint8Array {
  if (bytes.buffer instanceof SharedArrayBuffer) return bytes;
  const copy = new Uint8Array(new SharedArrayBuffer(bytes.length));
  copy.set(bytes);
  return copy;
}

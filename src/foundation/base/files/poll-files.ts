// Detects file changes by polling, because fs.watch loses files that are renamed or mounted.

import { type BigIntStats, statSync } from "node:fs";
import { stat } from "node:fs/promises";
import { type Clock, repeat, type Timer } from "../time/clock.ts";
import { isError } from "../errors/is-error.ts";
import { isReplaced, replayedFiles } from "./running-files.ts";

const pollMilliseconds = 1000;

/** Differs from the signature of any file, so that the first poll after a replay loads the disk's version. */
const replayed = "replayed";

/** Calls `check` once a second until it is cancelled. An asynchronous check ends before the next second starts. */
export function pollFiles(clock: Clock, check: () => Promise<void> | void): Timer {
  return repeat(clock, () => pollMilliseconds, check);
}

/** Returns a string that changes whenever the file is written, replaced, removed or created. */
export function fileSignature(path: string): Promise<string> {
  if (replayedFiles() !== null) return Promise.resolve(fileSignatureSync(path));
  return stat(path, { bigint: true }).then(signatureOf, signatureOfFailure);
}

/** Like {@link fileSignature}, but synchronous. */
export function fileSignatureSync(path: string): string {
  try {
    const signature = signatureOf(statSync(path, { bigint: true }));
    return isReplaced(path) ? replayed : signature;
  } catch (error) {
    return isReplaced(path) ? replayed : signatureOfFailure(error);
  }
}

function signatureOf({ dev, ino, size, mtimeNs, ctimeNs }: BigIntStats): string {
  return [dev, ino, size, mtimeNs, ctimeNs].join(" ");
}

function signatureOfFailure(error: unknown): string {
  return isError(error) && "code" in error ? `unreadable: ${String(error.code)}` : "unreadable";
}

// Detects file changes by polling, because fs.watch loses files that are renamed or mounted.

import { type BigIntStats, statSync } from "node:fs";
import { stat } from "node:fs/promises";
import { type Clock, repeat, type Timer } from "../time/clock.ts";
import { isError } from "../errors/is-error.ts";

const pollMilliseconds = 1000;

/** Calls `check` once a second until it is cancelled. An asynchronous check ends before the next second starts. */
export function pollFiles(clock: Clock, check: () => Promise<void> | void): Timer {
  return repeat(clock, () => pollMilliseconds, check);
}

/** Returns a string that changes whenever the file is written, replaced, removed or created. */
export function fileSignature(path: string): Promise<string> {
  return stat(path, { bigint: true }).then(signatureOf, signatureOfFailure);
}

/** Like {@link fileSignature}, but synchronous. */
export function fileSignatureSync(path: string): string {
  try {
    return signatureOf(statSync(path, { bigint: true }));
  } catch (error) {
    return signatureOfFailure(error);
  }
}

function signatureOf({ dev, ino, size, mtimeNs, ctimeNs }: BigIntStats): string {
  return [dev, ino, size, mtimeNs, ctimeNs].join(" ");
}

function signatureOfFailure(error: unknown): string {
  return isError(error) && "code" in error ? `unreadable: ${String(error.code)}` : "unreadable";
}

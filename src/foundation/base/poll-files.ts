// Detects file changes by polling, because fs.watch loses files that are renamed or mounted.

import { stat } from "node:fs/promises";
import { type Clock, repeat, type Timer } from "./clock.ts";
import { isError } from "./is-error.ts";

const pollMilliseconds = 1000;

/** Calls `check` once a second until it is cancelled. An asynchronous check ends before the next second starts. */
export function pollFiles(clock: Clock, check: () => Promise<void> | void): Timer {
  return repeat(clock, () => pollMilliseconds, check);
}

/** Returns a string that changes whenever the file is written, replaced, removed or created. */
export async function fileSignature(path: string): Promise<string> {
  try {
    const { dev, ino, size, mtimeNs, ctimeNs } = await stat(path, { bigint: true });
    return [dev, ino, size, mtimeNs, ctimeNs].join(" ");
  } catch (error) {
    return isError(error) && "code" in error ? `unreadable: ${String(error.code)}` : "unreadable";
  }
}

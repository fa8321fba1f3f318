// The record of the renames that have begun and not ended. It is a file, so that the next start can complete them.
import { existsSync, readFileSync } from "node:fs";
import { replaceFile, rmSync } from "../../../foundation/base/mod.ts";
import { pendingRenamesPathOf } from "../../../foundation/config/mod.ts";
import { Problem } from "../problem.ts";

/** What a rename needs after it has deleted the old file. */
export interface PendingRename {
  readonly flow: string;
  readonly to: string;
  /** The flow's file when the rename began. */
  readonly text: string;
  /** True if an operator had paused the flow. */
  readonly wasPaused: boolean;
}

/** The renames of a flows directory. @throws Problem if their file is unreadable or damaged */
export function pendingRenames(directory: string): readonly PendingRename[] {
  const path = pendingRenamesPathOf(directory);
  if (!existsSync(path)) return [];
  try {
    return JSON.parse(readFileSync(path, "utf8")) as PendingRename[];
  } catch {
    throw new Problem("flow-unchanged", `${path} is unreadable or damaged; delete it, and check for paused flows`);
  }
}

/** Returns false if a pending rename uses one of the two names. */
export function recordRename(directory: string, rename: PendingRename): boolean {
  const pending = pendingRenames(directory);
  if (pending.flatMap(({ flow, to }) => [flow, to]).some((name) => name === rename.flow || name === rename.to))
    return false;
  write(directory, [...pending, rename]);
  return true;
}

/** Deletes the file with its last rename. */
export function forgetRename(directory: string, { flow }: PendingRename): void {
  write(
    directory,
    pendingRenames(directory).filter((rename) => rename.flow !== flow),
  );
}

function write(directory: string, renames: readonly PendingRename[]): void {
  const path = pendingRenamesPathOf(directory);
  if (renames.length === 0) rmSync(path, { force: true });
  else replaceFile({ path, content: Buffer.from(JSON.stringify(renames)), expected: null });
}

import { existsSync } from "node:fs";
import { constants } from "node:os";
import { dirname } from "node:path";
import { isError } from "./is-error.ts";

/** Descriptions of file system error codes. */
const meanings: Readonly<Record<string, string>> = {
  EACCES: "no permission",
  EDQUOT: "the disk quota is exceeded",
  EISDIR: "it is a folder",
  ELOOP: "its symbolic links form a loop",
  ENOENT: "its folder does not exist",
  ENOSPC: "the disk is full",
  ENOTDIR: "a part of its path is a file",
  EPERM: "no permission",
  EROFS: "the file system is read-only",
};

/** Returns the code of an error, such as `ENOENT`, or null. Node.js reports `EDQUOT` only by its number. */
export function systemCode(error: unknown): string | null {
  if (!isError(error)) return null;
  if ("errno" in error && error.errno === -constants.errno.EDQUOT) return "EDQUOT";
  return "code" in error ? String(error.code) : null;
}

/** Describes a file error, such as `EISDIR: it is a folder`. An unknown code is returned alone. */
export function systemReason(error: unknown): string {
  const code = systemCode(error) ?? "unknown reason";
  const meaning = isMissingItself(error) ? "there is no such file" : meanings[code];
  return meaning === undefined ? code : `${code}: ${meaning}`;
}

/** Returns true if the file is missing but its directory exists. */
function isMissingItself(error: unknown): boolean {
  if (!isError(error)) return false;
  const { code, syscall, path }: NodeJS.ErrnoException = error;
  return code === "ENOENT" && syscall === "open" && path !== undefined && existsSync(dirname(path));
}

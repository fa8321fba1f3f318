// Makes the creation or renaming of a file durable, on systems that can fsync a directory.
import { closeSync, fsyncSync, openSync } from "node:fs";
import { open } from "node:fs/promises";
import { isError } from "../errors/is-error.ts";

/** Error codes of systems that cannot fsync a directory: Windows and some network file systems. */
const unsupportedCodes: ReadonlySet<unknown> = new Set(["EPERM", "EACCES", "EISDIR", "EINVAL", "ENOTSUP", "EBADF"]);

/** Fsyncs a directory if the system supports that. Rejects on I/O errors. */
export async function syncDirectory(path: string): Promise<void> {
  try {
    await using directory = await open(path, "r");
    await directory.sync();
  } catch (error) {
    if (!isUnsupported(error)) throw error;
  }
}

/** The blocking form of {@link syncDirectory}. */
export function syncDirectorySync(path: string): void {
  let descriptor: number | null = null;
  try {
    descriptor = openSync(path, "r");
    fsyncSync(descriptor);
  } catch (error) {
    if (!isUnsupported(error)) throw error;
  } finally {
    if (descriptor !== null) closeSync(descriptor);
  }
}

function isUnsupported(error: unknown): boolean {
  return isError(error) && "code" in error && unsupportedCodes.has(error.code);
}

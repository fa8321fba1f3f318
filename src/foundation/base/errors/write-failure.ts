import { accessSync, constants, lstatSync, readlinkSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";

/**
 * Returns the system error with which writing to a path, or creating it, would fail; or null. Changes nothing.
 * @param kind a missing folder would be created with its parents, but a file needs an existing folder
 */
export function writeFailure(path: string, kind: "file" | "folder"): NodeJS.ErrnoException | null {
  const { W_OK, X_OK } = constants;
  try {
    const found = statSync(path, { throwIfNoEntry: false });
    if (found !== undefined) {
      if (found.isDirectory() !== (kind === "folder")) return failure(kind === "file" ? "EISDIR" : "ENOTDIR");
      accessSync(path, kind === "file" ? W_OK : W_OK | X_OK);
      return null;
    }
    const parent = dirname(resolve(path));
    if (lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() === true)
      return kind === "file" ? writeFailure(resolve(parent, readlinkSync(path)), kind) : failure("ENOENT");
    if (kind === "file" && path.endsWith("/")) return failure("EISDIR");
    if (kind === "file") accessSync(parent);
    return parent === path ? failure("ENOENT") : writeFailure(parent, "folder");
  } catch (error) {
    return error as NodeJS.ErrnoException;
  }
}

function failure(code: string): NodeJS.ErrnoException {
  return Object.assign(new Error(code), { code });
}

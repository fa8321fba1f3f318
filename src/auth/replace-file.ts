import { randomBytes } from "node:crypto";
import {
  closeSync,
  existsSync,
  fchmodSync,
  fchownSync,
  fsyncSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  type Stats,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";

import { syncDirectorySync, systemReason, AkasaError } from "../base/mod.ts";

/** A file and its new content. */
export interface Replacement {
  readonly path: string;
  readonly content: Buffer;
  /** The content that the file must still have, to detect concurrent changes. Null: no check. */
  readonly expected: Buffer | null;
}

/**
 * Replaces a file atomically: a reader or a crash sees either the old or the new content. Preserves the mode and owner;
 * a new file is readable only by its owner.
 *
 * @throws AkasaError `file_unwritable`.
 */
export function replaceFile(replacement: Replacement): void {
  const { path } = replacement;
  // In the same directory, because rename works only inside one file system.
  const temporary = join(dirname(path), `.${basename(path)}.${randomBytes(6).toString("hex")}.tmp`);
  try {
    writeTemporary(temporary, replacement.content, statSync(path, { throwIfNoEntry: false }));
    if (replacement.expected !== null && !readFileSync(path).equals(replacement.expected)) {
      throw new AkasaError("file_unwritable", `${path}: modified concurrently by another program; try again`);
    }
    renameSync(temporary, path);
    syncDirectorySync(dirname(path));
  } catch (error) {
    // A read-only file system rejects even the removal of a file that does not exist.
    if (existsSync(temporary)) rmSync(temporary, { force: true });
    if (error instanceof AkasaError) throw error;
    throw new AkasaError("file_unwritable", `${path}: cannot be written (${systemReason(error)})`, { cause: error });
  }
}

function writeTemporary(temporary: string, content: Buffer, old: Stats | undefined): void {
  const descriptor = openSync(temporary, "wx", 0o600);
  try {
    if (old !== undefined) {
      // Preserve the owner, or the broker's user could no longer read a file that root has changed.
      const isForeign = old.uid !== process.getuid?.() || old.gid !== process.getgid?.();
      if (isForeign && process.platform !== "win32") fchownSync(descriptor, old.uid, old.gid);
      fchmodSync(descriptor, old.mode & 0o777);
    }
    writeFileSync(descriptor, content);
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

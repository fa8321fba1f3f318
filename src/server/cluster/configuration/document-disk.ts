// File access for the replicated configuration. Each file has a hidden state directory beside it.
import { scrypt } from "node:crypto";
import { mkdir, readFile, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { fileSignature, isError, replaceFile, stateFolderOf, withCompanions } from "../../../foundation/base/mod.ts";
import { digestOf, type DocumentFile } from "./document.ts";

/** The file operations of one node. All methods can throw system errors and AkasaError. */
export interface DocumentDisk {
  /** Returns a string that changes whenever the file changes. */
  signature(file: DocumentFile): Promise<string>;
  /** Returns null if the file does not exist. */
  read(file: DocumentFile): Promise<Buffer | null>;
  /** Replaces the file atomically, unless another program has changed it since `before` was read. */
  replace(file: DocumentFile, content: Buffer, before: Buffer | null): Promise<void>;
  /** Deletes the file and its previous version. */
  remove(file: DocumentFile): Promise<void>;
  /** Saves content that is about to be overwritten, and returns the path of the copy. */
  keep(file: DocumentFile, content: Buffer): Promise<string>;
  readState(file: DocumentFile): Promise<string | null>;
  writeState(file: DocumentFile, state: string): Promise<void>;
}

/** True if an error means that a file or its directory is read-only. A file that is a mount point reports EBUSY. */
export function isReadOnlyError(error: unknown): boolean {
  if (!isError(error)) return false;
  const { code = "" }: NodeJS.ErrnoException = error;
  return ["EROFS", "EACCES", "EPERM", "EBUSY"].includes(code) || isReadOnlyError(error.cause);
}

/** Returns null if the file does not exist. */
export async function readIfPresent(path: string): Promise<Buffer | null> {
  try {
    return await readFile(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw error;
  }
}

/** A slow hash for a file with secrets, so that its digest in etcd is no easier to attack than a password hash. */
export async function privateDigestOf(text: string, salt: string): Promise<string> {
  return digestOf((await promisify(scrypt)(text, salt, 32)) as Buffer);
}

/** @param node the node's name. Several nodes can share a file, so each has its own state. */
export function localDisk(node: string): DocumentDisk {
  const stateName = `state-${digestOf(node)}.json`;
  const writeBeside = async ({ path }: DocumentFile, name: string, content: Buffer): Promise<string> => {
    await mkdir(stateFolderOf(path), { recursive: true, mode: 0o700 });
    const target = join(stateFolderOf(path), name);
    replaceFile({ path: target, content, expected: null });
    return target;
  };
  return {
    signature: ({ path }) => fileSignature(path),
    read: ({ path }) => readIfPresent(path),
    async replace({ path, keepsPrevious }, content, before) {
      if (before === null) await mkdir(dirname(path), { recursive: true });
      replaceFile({ path, content, expected: before, previous: keepsPrevious === true ? before : null });
    },
    async remove({ path }) {
      for (const each of withCompanions(path)) await rm(each, { force: true });
    },
    keep: (file, content) => writeBeside(file, `replaced-${digestOf(content)}`, content),
    readState: async ({ path }) => (await readIfPresent(join(stateFolderOf(path), stateName)))?.toString() ?? null,
    writeState: async (file, state) => void (await writeBeside(file, stateName, Buffer.from(state))),
  };
}

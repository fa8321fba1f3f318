// Reads and writes the file of a flow, connection or rule. A write fails if the file has changed since it was read.
import { createHash } from "node:crypto";
import { accessSync, constants, existsSync, mkdirSync, readFileSync, statSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import {
  decodeText,
  isMistakenPath,
  replaceFile,
  replaceFileAsync,
  rmSync,
  systemReason,
  withCompanions,
} from "../../../foundation/base/mod.ts";
import type { Broker } from "../../../server/broker/mod.ts";
import { Problem } from "../problem.ts";

/** The file of a definition as it was read. */
export interface DefinitionFile {
  /** The file's ID in a cluster. */
  readonly document: string;
  readonly path: string;
  /** Null if the file does not exist. */
  readonly content: Buffer | null;
  /** Empty if the file does not exist. */
  readonly text: string;
}

/** The largest file that the API reads or writes as a definition. */
export const definitionBytesMax: number = 1024 * 1024;

/** The path of a definition, whose file need not exist. Null if no file can have the name. */
export function pathIn(directory: string, name: string): string | null {
  if (!/^[\w.-]{1,64}$/.test(name)) return null;
  const [path, other] = [join(directory, `${name}.yaml`), join(directory, `${name}.yml`)];
  const found = !existsSync(path) && existsSync(other) ? other : path;
  return isMistakenPath(found) ? null : found;
}

/** @throws Problem if the file is unreadable or too large */
export function readDefinitionFile(document: string, path: string): DefinitionFile {
  const content = contentOf(path);
  return { document, path, content, text: content === null ? "" : decodeText(content) };
}

/** Identifies a version for optimistic concurrency control. */
export function tagOf(text: string): string {
  return createHash("sha256").update(text).digest("base64url").slice(0, 22);
}

/**
 * Creates, replaces or deletes a file, in a cluster on all nodes, and waits until the broker uses the change. Returns
 * the nodes that have not applied the change, or null if the file has changed since it was read.
 * @param text null deletes the file
 * @throws Problem if the file is read-only
 */
export async function swapFile(
  broker: Broker,
  { document, path, content: before }: DefinitionFile,
  text: string | null,
): Promise<readonly string[] | null> {
  const content = text === null ? null : Buffer.from(text);
  if ((content?.length ?? 0) > definitionBytesMax)
    throw new Problem("too-large", "a definition can have at most 1 MiB");
  checkWritable(path);
  const { clusterFiles = null } = broker;
  if (clusterFiles !== null) return clusterFiles.swap({ document, path, before, content });
  // Synchronous from the comparison to the write, so that two requests cannot both create the file.
  const current = contentOf(path);
  if (current === null || before === null ? current !== before : !current.equals(before)) return null;
  // The file itself goes last, so that a crash leaves no companion without it.
  if (content === null) for (const each of withCompanions(path).toReversed()) rmSync(each, { force: true });
  else {
    // Connections have no rollback, and a copy would keep a replaced secret.
    replaceFile({ path, content, expected: before, previous: document.startsWith("connections/") ? null : before });
  }
  await broker.reload().catch(() => {
    // Another file is invalid, which its owner logs. The broker also finds this change within a second by itself.
  });
  return [];
}

/**
 * Writes or deletes a module, model or data file that no rule or flow uses. Returns the nodes that lack the change.
 * @throws Problem if the file is read-only, or another request has changed it
 */
export async function swapModuleFile(
  { clusterFiles = null }: Broker,
  { noun, path }: { readonly noun: "rule" | "flow"; readonly path: string },
  content: Uint8Array | null,
): Promise<readonly string[]> {
  if (content === null && !existsSync(path)) return [];
  checkWritable(path);
  if (clusterFiles !== null) {
    const before = existsSync(path) ? await readFile(path) : null;
    const unapplied = await clusterFiles.swap({ document: `${noun}-modules/${basename(path)}`, path, before, content });
    if (unapplied === null) throw new Problem("changed", `another request has changed ${basename(path)}`);
    return unapplied;
  }
  if (content === null) for (const each of withCompanions(path)) rmSync(each, { force: true });
  else await replaceFileAsync({ path, content, expected: null, previous: null });
  return [];
}

function contentOf(path: string): Buffer | null {
  try {
    if (statSync(path).size <= definitionBytesMax) return readFileSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw new Problem("file-unwritable", `${path} cannot be read (${systemReason(error)})`);
  }
  throw new Problem("not-shown", `${path} is larger than 1 MiB; edit it on the broker's machine`);
}

/** @throws Problem if the file or its directory is read-only */
export function checkWritable(path: string): void {
  const refuse = (subject: string, reason: string): Problem =>
    new Problem("read-only", `${subject} is read-only (${reason}); nothing was changed. Edit its source instead.`);
  for (const subject of [dirname(path), ...(existsSync(path) ? [path] : [])]) {
    try {
      if (subject !== path) mkdirSync(subject, { recursive: true });
      accessSync(subject, constants.W_OK);
    } catch (error) {
      throw refuse(subject, systemReason(error));
    }
    // Root can write any file, but the mode shows the operator's intent.
    if ((statSync(subject).mode & 0o222) === 0) throw refuse(subject, "no write permission");
  }
}

// Lets a command that edits a user or key file hand its change to the cluster node that uses the file. The two
// exchange files in the state directory, so the command needs no API key, only the access that an edit needs anyway.
import { mkdir, mkdtemp, open, readdir, readFile, rename, rm, unlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import {
  AkasaError,
  type Clock,
  finishNow,
  pause,
  randomToken,
  stateFolderOf,
  withoutSystemEntries,
  keepProcessAlive,
} from "../../../foundation/base/mod.ts";
import { digestOf } from "./document.ts";
import { readIfPresent } from "./document-disk.ts";
import { differenceOf, type LineDifference } from "./entries.ts";

/** A command's change to a file. */
export interface ChangeRequest extends LineDifference {
  /** The user or key that the command is to remove, whether or not the local file still has it. */
  readonly removes: string | null;
}

/** A node's response to a {@link ChangeRequest}. */
export type ChangeResponse =
  | { readonly ok: true; readonly isChanged: boolean; readonly unapplied: readonly string[] }
  | { readonly ok: false; readonly error: string };

/** Exists while a node serves requests. It remains after a crash, and then requests time out. */
const markerPrefix = "running-";
const claimMilliseconds = 15_000;
const responseMilliseconds = 120_000;
const pollMilliseconds = 25;

/** The node's side of the state directory of one file. */
export class RequestInbox {
  readonly #folder: string;
  readonly #marker: string;
  #closed = false;

  constructor(path: string, node: string) {
    this.#folder = stateFolderOf(path);
    this.#marker = join(this.#folder, `${markerPrefix}${digestOf(node)}`);
  }

  /** Handles the waiting requests. Does nothing if the file's directory is read-only. */
  async serve(handle: (request: ChangeRequest) => Promise<ChangeResponse>): Promise<void> {
    for (const name of await this.#list().catch(() => [])) {
      if (!name.endsWith(".request")) continue;
      const base = join(this.#folder, basename(name, ".request"));
      // The rename fails if the command has withdrawn the request, or if a node that shares the file was faster.
      if (!(await succeeds(rename(`${base}.request`, `${base}.claimed`)))) continue;
      const response = await readFile(`${base}.claimed`, "utf8")
        .then((text) => handle(JSON.parse(text) as ChangeRequest))
        .catch((error: Error): ChangeResponse => ({ ok: false, error: error.message }));
      await publish(`${base}.response`, response);
      await rm(`${base}.claimed`, { force: true });
    }
  }

  async close(): Promise<void> {
    this.#closed = true;
    await succeeds(unlink(this.#marker));
  }

  async #list(): Promise<string[]> {
    const names = withoutSystemEntries(await readdir(this.#folder).catch((): string[] => []));
    if (this.#closed) return [];
    if (names.includes(basename(this.#marker))) return names;
    await mkdir(this.#folder, { recursive: true, mode: 0o700 });
    await writeFile(this.#marker, "");
    return names;
  }
}

/**
 * Runs `edit` on a copy of a file, and has the running node commit the difference. Returns null, and changes nothing,
 * if no node takes the request.
 * @throws AkasaError the error of `edit`, or `broker_unreachable` if the node does not respond
 */
export async function requestChange(
  path: string,
  { edit, removes, clock }: { edit: (copy: string) => void; removes: string | null; clock: Clock },
): Promise<ChangeResponse | null> {
  const folder = stateFolderOf(path);
  const names = await readdir(folder).catch((): string[] => []);
  if (!names.some((name) => name.startsWith(markerPrefix))) return null;
  const base = join(folder, randomToken());
  await publish(`${base}.request`, { ...(await differenceAfter(path, edit)), removes });
  return keepProcessAlive(() => awaitResponse(path, base, clock));
}

async function awaitResponse(path: string, base: string, clock: Clock): Promise<ChangeResponse | null> {
  for (const started = clock.now(); clock.now() - started < responseMilliseconds;) {
    await pause(clock, pollMilliseconds);
    const response = await readIfPresent(`${base}.response`);
    if (response !== null) {
      await unlink(`${base}.response`);
      return JSON.parse(response.toString()) as ChangeResponse;
    }
    if (clock.now() - started >= claimMilliseconds && (await succeeds(unlink(`${base}.request`)))) return null;
  }
  const advice = "the change will apply on all nodes or on none; repeat the command";
  throw new AkasaError("broker_unreachable", `${path}: the cluster node did not respond: ${advice}`);
}

async function differenceAfter(path: string, edit: (copy: string) => void): Promise<LineDifference> {
  const folder = await mkdtemp(join(tmpdir(), "akasa-")).catch(() => mkdtemp(join(stateFolderOf(path), "edit-")));
  const copy = join(folder, "copy");
  try {
    const before = await readIfPresent(path);
    if (before !== null) await writeFile(copy, before, { mode: 0o600 });
    edit(copy);
    return finishNow(differenceOf(before, await readFile(copy)));
  } catch (error) {
    throw withRealPath(error, copy, path);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** Makes an error about the copy of a file name the file itself. */
export function withRealPath(error: unknown, copy: string, path: string): unknown {
  if (!(error instanceof AkasaError)) return error;
  const message = error.message.replaceAll(copy, () => path);
  return new AkasaError(error.code, message, { cause: error });
}

/** The file is world-readable because root may be one of the two sides. The directory restricts access. */
async function publish(path: string, value: ChangeRequest | ChangeResponse): Promise<void> {
  {
    await using file = await open(`${path}.tmp`, "wx");
    await file.chmod(0o644);
    await file.writeFile(JSON.stringify(value));
  }
  await rename(`${path}.tmp`, path);
}

function succeeds(operation: Promise<unknown>): Promise<boolean> {
  return operation.then(
    () => true,
    () => false,
  );
}

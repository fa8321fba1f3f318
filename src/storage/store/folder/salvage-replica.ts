// Rebuilds a replica if no node has an intact store: from its own intact entries, and the messages that its peers have.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { nextTurn } from "../../../foundation/base/mod.ts";
import { allKeys, type DatabaseReader, entriesOf, getValue, type Page, pagesOf } from "../engine/database.ts";
import { groupOf, isSalvageable } from "../engine/runs.ts";
import { salvage } from "../engine/salvage.ts";
import { isDamage } from "../events/damaged.ts";
import { KeySpace, spaceStart } from "../events/store-keys.ts";
import { hasValidChecksum } from "../events/value-checksum.ts";
import { type LogPosition, positionOf } from "../writer/restore.ts";
import { CorruptSnapshot, verifiedEntries } from "../writer/snapshot-entries.ts";
import type { StoreEntries } from "../writer/store-writer.ts";
import { isReadableInPlace, storeFolder } from "./data-folder.ts";
import type { DiskStore } from "./disk-store.ts";
import { StoreView } from "./store-view.ts";

/** Another node with a corrupt store. */
export interface SalvagePeer {
  /** True if its store {@link canSalvage}, and is at least as recent as the local store. */
  readonly isCurrent: boolean;
  /** Passes its {@link intactMessages} to `take`. */
  readonly fetch: (take: (page: StoreEntries) => Promise<void>) => Promise<void>;
}

type Entry = StoreEntries[number];

const positionKey = spaceStart(KeySpace.position);

const pageBytes = 1024 * 1024;

/** Returns the log position of a corrupt store; null if it is unreadable, or the store is not a replica. */
export function positionOfReplica(path: string): Promise<LogPosition | null> {
  return readOrNull(path, async (database) => {
    const stored = await getValue(database, positionKey);
    return stored === null ? null : positionOf(positionKey, stored);
  });
}

/** Returns true if only messages are corrupt. Reads the whole store. */
export async function canSalvage(path: string): Promise<boolean> {
  const isReadable = await readOrNull(path, async (database) => {
    for await (const _ of readablePages(database));
    return true;
  });
  return isReadable ?? false;
}

/** Reads a store without changing it. Returns null if more than messages is corrupt. */
async function readOrNull<Result>(
  path: string,
  read: (database: DatabaseReader) => Promise<Result>,
): Promise<Result | null> {
  try {
    // A view of an older format would repeat the migration that has failed.
    if (!(await isReadableInPlace(path))) return null;
    await using view = await StoreView.ofStopped(path);
    return await read(view.borrow().database);
  } catch (error) {
    if (isDamage(error) || error instanceof CorruptSnapshot) return null;
    throw error;
  }
}

/** Yields the intact messages. Unless the store {@link canSalvage}, they include deleted messages. */
export async function* intactMessages(path: string): AsyncGenerator<StoreEntries> {
  if (!(await isReadableInPlace(path).catch(() => false))) return;
  try {
    await using view = await StoreView.ofStopped(path);
    for await (const page of allPages(view.borrow().database)) yield entriesOf(page).filter(isIntactMessage);
  } catch (error) {
    if (!isDamage(error)) throw error;
    if (existsSync(join(path, storeFolder))) yield* messagesInFiles(join(path, storeFolder));
  }
}

async function* messagesInFiles(folder: string): AsyncGenerator<StoreEntries> {
  let [page, bytes]: [Entry[], number] = [[], 0];
  for await (const batch of salvage(folder, [])) {
    for (const entry of entriesOf({ bytes: batch, count: 0, next: null })) if (isIntactMessage(entry)) page.push(entry);
    if ((bytes += batch.length) < pageBytes) continue;
    yield page;
    [page, bytes] = [[], 0];
    await nextTurn();
  }
  yield page;
}

function isIntactMessage([key, value]: Entry): boolean {
  return isSalvageable(key[0] ?? 0) && hasValidChecksum(key, value);
}

/** Copies a store that {@link canSalvage} to `target`. Returns a lower bound of the entries that are lost. */
export async function salvageReplica(path: string, target: DiskStore, peers: readonly SalvagePeer[]): Promise<number> {
  await using view = await StoreView.ofStopped(path);
  /** The sizes of the lost values whose keys are known, by key. */
  const lost = new Map<string, number>();
  for await (const page of readablePages(view.borrow().database)) {
    for (const [key, value] of page) if (!hasValidChecksum(key, value)) lost.set(key.toString("latin1"), value.length);
    await target.fill(page);
  }
  const { incompleteRuns } = view;
  const unfilled = new Set(incompleteRuns);
  // A stored message does not change, so a peer at any log position can supply the value of a known key.
  const isLostValue = ([key, value]: Entry): boolean => {
    const size = lost.get(key.toString("latin1"));
    // Each replica cuts the open block of a stream into its own pieces.
    return size !== undefined && (key[0] !== KeySpace.piece || value.length === size);
  };
  const runOf = (key: Buffer): Buffer | undefined =>
    incompleteRuns.find((last) => key.compare(last) <= 0 && groupOf(key).equals(groupOf(last)));
  // An entry that only a newer store has was either lost here, or is written again when the log is applied.
  const withLostKeys = async (page: StoreEntries): Promise<StoreEntries> => {
    const candidates = page.filter(([key]) => key[0] !== KeySpace.piece && runOf(key) !== undefined);
    const stored = await target.database.getMany(candidates.map(([key]) => key));
    return candidates.filter((_, index) => stored[index] === null);
  };
  for (const { isCurrent, fetch } of peers) {
    if (lost.size === 0 && incompleteRuns.length === 0) break;
    await fetch(async (received) => {
      const page = received.filter(isIntactMessage);
      const [values, keys] = [page.filter(isLostValue), isCurrent ? await withLostKeys(page) : []];
      for (const [key] of values) lost.delete(key.toString("latin1"));
      for (const [key] of keys) unfilled.delete(runOf(key) as Buffer);
      if (values.length + keys.length > 0) await target.fill([...values, ...keys]);
    });
  }
  return lost.size + unfilled.size;
}

async function* readablePages(database: DatabaseReader): AsyncGenerator<StoreEntries> {
  for await (const page of allPages(database)) yield verifiedEntries(entriesOf(page), "replace");
}

async function* allPages(database: DatabaseReader): AsyncGenerator<Page> {
  yield* pagesOf(database, { ...allKeys, lt: positionKey, needsAllRows: true });
  yield* pagesOf(database, { ...allKeys, gte: positionKey });
}

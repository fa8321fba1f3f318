// The repair on real files, with peers and an etcd that the test plays.
import assert from "node:assert/strict";
import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { type Clock, ManualClock, silentLogger, systemClock, keepProcessAlive } from "../../../foundation/base/mod.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { convertToLevelDb } from "../../../../test/fixtures/store/leveldb-folder.ts";
import {
  entriesIn,
  KeySpace,
  queuedKey,
  spaceRange,
  sealValue,
} from "../../../../test/fixtures/store/stored-entries.ts";
import {
  DiskStore,
  isDamage,
  loadSalvage,
  openReplica,
  positionEvent,
  type StoreEntries,
  StoreReplacement,
} from "../../../storage/store/mod.ts";
import type { ClusterState, SnapshotNeed } from "../node/membership.ts";
import { localNodeInfo } from "../node/node-info.ts";
import { ReplicaHealth } from "../node/replica-health.ts";
import { repairReplica, salvagerIn } from "./repair-replica.ts";

type Entry = StoreEntries[number];

const sealed = (key: Buffer, value: Buffer): Entry => [key, Buffer.from(sealValue(key, value))];
const message = (sequence: number): Entry => sealed(queuedKey(1, sequence), Buffer.from(`.message ${sequence}`));
const messages = [1, 2, 3].map(message);
const positionIn = (log: bigint): Entry =>
  sealed(Buffer.of(KeySpace.position), positionEvent({ log, position: 5, lastSession: 0, lastBody: 0 }));
const position = positionIn(1n);

function flipped(bytes: Buffer, text: string): Buffer {
  const copy = Buffer.from(bytes);
  copy[bytes.indexOf(text)] = 0;
  return copy;
}

/** The messages after a bit has flipped in transit. A node verifies a snapshot before sending it. */
const corruptMessages = messages.with(1, [queuedKey(1, 2), flipped(message(2)[1], "message")]);

async function writeStore(path: string, entries: StoreEntries): Promise<void> {
  const store = await DiskStore.open(path);
  await store.fill(entries);
  await store.close();
}

/** Returns the contents of the corrupt checkpoint. */
async function writeCorruptStore(path: string, log = 1n): Promise<Buffer> {
  await writeStore(path, [...messages, positionIn(log)]);
  writeFileSync(checkpointOf(path), flipped(readFileSync(checkpointOf(path)), "message 1"));
  return readFileSync(checkpointOf(path));
}

const checkpointOf = (path: string): string => join(path, "store/checkpoint.sqlite");

async function queueIn(path: string): Promise<StoreEntries> {
  const store = await openReplica(path, { logger: silentLogger, onDamage: () => {} });
  try {
    return await entriesIn(store.database, spaceRange(KeySpace.queued));
  } finally {
    await store.close();
  }
}

/** @param nodes for each storage node: what it needs, `ready`, or `stopped` */
function stateOf(nodes: readonly (SnapshotNeed | "ready" | "joining" | "stopped")[]): ClusterState {
  const entries = nodes.flatMap((node, index) => {
    const entry = { ...localNodeInfo(systemClock), run: `${index}`, unreached: [], lease: "", revision: 1 };
    const need = typeof node === "string" ? {} : { needsSnapshot: node };
    return node === "stopped" ? [] : [[index, { ...entry, isReady: node === "ready", ...need }] as const];
  });
  return {
    revision: 1,
    list: nodes.map((_, index) => ({ name: `mqtt-${index}`, hasLeft: false })),
    nodes: new Map(entries),
    busy: new Set(),
    slots: new Map(),
    progress: new Map(),
    end: 1,
    log: 1n,
    homes: [],
    bansRevision: 0,
    refusals: [],
  };
}

/** Shortens the delays between attempts. */
const fastClock: Clock = { ...systemClock, after: (_, run) => systemClock.after(1, run) };

/** Repairs the store of node 0, whose peers send these pages. The node stops after some attempts. */
async function repair(folder: string, peers: readonly (readonly StoreEntries[])[]): Promise<void> {
  const common = { clock: fastClock, logger: silentLogger };
  const health = new ReplicaHealth(folder, common);
  health.found(new Error("checksum mismatch"));
  const done = (): Promise<void> => Promise.resolve();
  const state = stateOf(["joining", ...peers.map(() => "ready" as const)]);
  let attempts = 0;
  const fetchCopy = async (node: number, take: (page: StoreEntries) => Promise<void>): Promise<void> => {
    attempts++;
    for (const page of peers[node - 1] ?? []) await take(page);
  };
  await keepProcessAlive(() =>
    repairReplica({
      ...common,
      folder,
      health,
      index: 0,
      isStopping: () => attempts > 3,
      log: { retainsAfter: () => Promise.resolve(true) },
      relay: { connected: [1, 2], onCopy: null, fetchCopy },
      membership: { read: () => Promise.resolve(state), note: done, publishStatus: done },
      meet: () => {},
    }),
  );
}

test("a snapshot with a corrupt message is rejected, and another node is asked", async () => {
  using folder = testFolder();
  await writeCorruptStore(folder.path);
  await repair(folder.path, [
    [corruptMessages, [position]],
    [messages, [position]],
  ]);
  assert.deepEqual(await queueIn(folder.path), messages);
});

test("snapshots that all arrive corrupt never replace the store", async () => {
  using folder = testFolder();
  const corrupt = await writeCorruptStore(folder.path);
  const pages = [corruptMessages, [position]];
  await assert.rejects(repair(folder.path, [pages, pages]), /the node is stopping/);
  assert.deepEqual(readFileSync(checkpointOf(folder.path)), corrupt);
});

test("the corrupt store stays in place until a snapshot is complete", async () => {
  using folder = testFolder();
  const corrupt = await writeCorruptStore(folder.path);
  await assert.rejects(repair(folder.path, [[messages], []]), /the node is stopping/);
  assert.deepEqual(readFileSync(checkpointOf(folder.path)), corrupt);
  await assert.rejects(queueIn(folder.path), /marked as corrupt/);
});

test("without disk space for both, the corrupt store is deleted only after a peer has proved intact", async (context) => {
  using folder = testFolder();
  context.mock.method(StoreReplacement, "fits", () => Promise.resolve(false));
  const corrupt = await writeCorruptStore(folder.path);
  await assert.rejects(repair(folder.path, [[messages]]), /the node is stopping/);
  assert.deepEqual(readFileSync(checkpointOf(folder.path)), corrupt);
  await repair(folder.path, [[messages, [position]]]);
  assert.deepEqual(await queueIn(folder.path), messages);
  assert.equal(existsSync(checkpointOf(join(folder.path, "corrupt/replica"))), false);
});

test("corrupt data of another cluster, or of an unknown broker, is not replaced", async () => {
  using folder = testFolder();
  await writeCorruptStore(folder.path, 2n);
  await assert.rejects(repair(folder.path, [[messages, [position]]]), /contains the data of another cluster/);
  rmSync(checkpointOf(folder.path));
  await assert.rejects(repair(folder.path, [[messages, [position]]]), /has not been part of the cluster/);
});

for (const hasMovedOld of [false, true]) {
  test(`a crash ${hasMovedOld ? "after" : "before"} the corrupt store is moved away leaves the new store`, async () => {
    using folder = testFolder();
    using other = testFolder();
    const corrupt = await writeCorruptStore(folder.path);
    await writeStore(other.path, [...messages, position]);
    cpSync(join(other.path, "store"), join(folder.path, "replacement"), { recursive: true });
    const originals = join(folder.path, "corrupt/replica");
    mkdirSync(originals, { recursive: true });
    if (hasMovedOld) renameSync(join(folder.path, "store"), join(originals, "store"));
    assert.deepEqual(await queueIn(folder.path), messages);
    assert.deepEqual(readFileSync(checkpointOf(originals)), corrupt);
  });
}

test("a checkpoint of a replica reports a corrupt run instead of rewriting it with a valid checksum", async () => {
  using folder = testFolder();
  await writeCorruptStore(folder.path);
  let reports = 0;
  const store = await openReplica(folder.path, { logger: silentLogger, onDamage: () => reports++ });
  await store.fill([sealed(queuedKey(1, 2), Buffer.from(".changed"))]);
  await store.close();
  assert.equal(reports, 1);
  await assert.rejects(queueIn(folder.path), isDamage);
});

test("a corrupt message from before a migration is repaired too", async () => {
  using folder = testFolder();
  await writeStore(folder.path, [...corruptMessages, position]);
  await convertToLevelDb(folder.path);
  await assert.rejects(queueIn(folder.path), /marked as corrupt/);
  await repair(folder.path, [[messages, [position]]]);
  assert.deepEqual(await queueIn(folder.path), messages);
});

test("the node with the oldest usable store salvages it, once no other node can have intact data", () => {
  const [old, recent, unusable] = [{ position: 5 }, { position: 7 }, { position: null }];
  assert.equal(salvagerIn(stateOf([recent, old, old])), 1);
  assert.equal(salvagerIn(stateOf([unusable, unusable, recent])), 2);
  assert.equal(salvagerIn(stateOf([unusable, unusable, unusable])), null);
  for (const other of ["stopped", "joining"] as const) assert.equal(salvagerIn(stateOf([old, old, other])), null);
});

for (const isCurrent of [true, false]) {
  const outcome = isCurrent ? "from a newer peer" : "from no peer that may still have deleted messages";
  test(`a salvage takes messages whose keys are lost ${outcome}`, async () => {
    using folder = testFolder();
    using target = testFolder();
    // Of two adjacent corrupt entries, not even the keys can be trusted.
    writeFileSync(checkpointOf(folder.path), flipped(await writeCorruptStore(folder.path), "message 2"));
    const store = await DiskStore.open(target.path);
    const fetch = (take: (page: StoreEntries) => Promise<void>): Promise<void> => take([...messages, message(4)]);
    const lost = await (await loadSalvage()).salvageReplica(folder.path, store, [{ isCurrent, fetch }]);
    await store.close();
    assert.deepEqual([lost, await queueIn(target.path)], isCurrent ? [0, messages] : [1, [message(3)]]);
  });
}

test("a node stops repairing a store that becomes corrupt more than five times in an hour", () => {
  using folder = testFolder();
  const clock = new ManualClock();
  const health = new ReplicaHealth(folder.path, { clock, logger: silentLogger });
  const statesOf = (count: number): string[] =>
    Array.from({ length: count }, () => {
      health.found(new Error("checksum mismatch"));
      const { state } = health;
      if (state === "corrupt") health.repaired();
      return state;
    });
  assert.ok(!statesOf(5).includes("abandoned"));
  clock.advance(3_600_000);
  assert.equal(statesOf(6).indexOf("abandoned"), 5);
});

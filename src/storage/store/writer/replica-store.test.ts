import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { type Clock, silentLogger, systemClock } from "../../../foundation/base/mod.ts";
import { type TopicFilter, topicName } from "../../../foundation/protocol/mod.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { EventLog } from "../events/event-log.ts";
import { KeySpace } from "../events/store-keys.ts";
import { DiskStore } from "../folder/disk-store.ts";
import { Publication } from "../publication.ts";
import { SessionDirectory } from "./session-directory.ts";
import { noListener, StoreWriter } from "./store-writer.ts";
import { keysIn } from "../../../../test/fixtures/store/stored-entries.ts";

const hour = 3_600_000;

const block = [Buffer.of(KeySpace.block, 0, 0, 0, 1), Buffer.from("block")] as const;

test("a store that is interrupted while it is cleared for a snapshot starts the copy over", async (context) => {
  using folder = testFolder();
  const store = await DiskStore.open(folder.path);
  await store.fill([block]);
  await store.attachTo({ log: 7n, position: 100 });
  const clear = context.mock.method(store.database, "read", () => Promise.reject(new Error("interrupted")));
  await assert.rejects(store.beginCopy(7n), /interrupted/);
  assert.equal((await store.position())?.position, 0);
  clear.mock.restore();
  await store.beginCopy(7n);
  assert.deepEqual(await keysIn(store.database), [Buffer.of(KeySpace.position)]);
  await store.close();
});

test("a replica that is closed while it applies a stream event logs no error", async (context) => {
  using folder = testFolder();
  const store = await DiskStore.open(folder.path);
  const logger = { ...silentLogger, error: context.mock.fn() };
  const writer = new StoreWriter(store, { storeBytesMax: 1e9 }, { pace: systemClock, logger });
  await writer.restore();
  await writer.readStreams({ kind: "extent", id: 1 });
  const read = Promise.withResolvers<never>();
  context.mock.method(store.database, "getMany", () => read.promise);
  const log = new EventLog(systemClock);
  log.streamCommand({ kind: "discard", id: 1, offsets: [0] }, "prompt");
  writer.write([{ shardIndex: 0, events: log.seal().bytes }], "later");
  await writer.close({ hasLog: true });
  read.reject(new Error("the database is not open"));
  await turn();
  assert.equal(logger.error.mock.callCount(), 0);
});

/** Fails a job's only attempt on a disk without free space, and returns the number of stored dead letters. */
async function deadLettersOnFullDisk(directory: SessionDirectory | null): Promise<number> {
  using folder = testFolder();
  const store = await DiskStore.open(folder.path);
  const writer = new StoreWriter(store, { storeBytesMax: 1e9 }, { pace: systemClock, logger: silentLogger });
  writer.directory = directory;
  await writer.restore();
  const log = new EventLog(systemClock);
  const commit = (): Promise<void> =>
    new Promise((written) => {
      writer.listener = { ...noListener, written };
      writer.write([{ shardIndex: 0, events: log.seal().bytes }]);
    });
  const limits = { messagesMax: null, bytesMax: null, attemptsMax: 1, ackTimeoutSeconds: 60 };
  const definition = { ...limits, kind: "queue", name: "q", filter: "#" as TopicFilter, whenFull: "refuse" } as const;
  log.streamCommand({ kind: "define", definition }, "prompt");
  const topic = { name: topicName("t"), bytes: Buffer.from("t") };
  const content = { topic, payload: Buffer.from("job"), properties: Buffer.alloc(0), messageExpiryInterval: -1 };
  log.appended([1], new Publication({ ...content, qos: 1, retain: false, receivedAt: 0, publisherId: "p" }));
  const queue = { id: 1, now: systemClock.wallTime() };
  log.streamCommand({ ...queue, kind: "claim", claim: 1, count: 1, offsets: [0] }, "prompt");
  await commit();
  Object.defineProperty(store.database, "roomBytes", { value: 0 });
  const released = [{ offset: 0, claim: 1, failure: "rejected", worker: "w" }] as const;
  log.streamCommand({ ...queue, kind: "settle", acknowledged: [], expired: [], released }, "prompt");
  await commit();
  const keys = await keysIn(store.database);
  await writer.close();
  return keys.filter(([space]) => space === KeySpace.deadLetter).length;
}

test("a replica creates a dead letter whatever its free space, so that all replicas stay identical", async () => {
  assert.equal(await deadLettersOnFullDisk(new SessionDirectory()), 1);
});

test("a standalone store postpones a dead letter for which the disk has no space", async () => {
  assert.equal(await deadLettersOnFullDisk(null), 0);
});

/** Opens a store on a machine whose wall clock is off by `error.milliseconds`. */
async function openWriter(
  path: string,
  error: { readonly milliseconds: number },
  directory: SessionDirectory | null = null,
): Promise<StoreWriter> {
  const pace: Clock = {
    now: () => systemClock.now(),
    wallTime: () => systemClock.wallTime() + error.milliseconds,
    after: (milliseconds, run) => systemClock.after(milliseconds, run),
  };
  const writer = new StoreWriter(await DiskStore.open(path), { storeBytesMax: 1e9 }, { pace, logger: silentLogger });
  writer.directory = directory;
  await writer.restore();
  return writer;
}

test("a time base from a wrong clock is replaced once the clock is corrected", async () => {
  using folder = testFolder();
  const error = { milliseconds: hour };
  const writer = await openWriter(folder.path, error);
  await writer.discardTime();
  error.milliseconds = 0;
  await writer.resetTime();
  await writer.close();
  assert.ok(Math.abs(writer.time.ahead) < hour / 2);
});

test("a replica ignores a boot in the future, and follows the clock that its peers confirm later", async () => {
  using folder = testFolder();
  await (await openWriter(folder.path, { milliseconds: -12 * hour }, new SessionDirectory())).close();
  const wrong = await openWriter(folder.path, { milliseconds: 1000 * hour }, new SessionDirectory());
  await wrong.discardTime();
  await wrong.close();
  assert.ok(wrong.time.now() < systemClock.wallTime() - 11 * hour);
  const right = await openWriter(folder.path, { milliseconds: 0 }, new SessionDirectory());
  right.time.confirmClock();
  await right.close();
  assert.ok(Math.abs(right.time.ahead) < hour / 2);
});

test("a time base from a wrong clock is not resumed after a restart", async () => {
  using folder = testFolder();
  const wrong = await openWriter(folder.path, { milliseconds: hour });
  await wrong.discardTime();
  await wrong.close();
  const corrected = await openWriter(folder.path, { milliseconds: 0 });
  await corrected.close();
  assert.ok(Math.abs(corrected.time.ahead) < hour / 2);
});

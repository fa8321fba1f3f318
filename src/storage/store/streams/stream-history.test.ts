// What stays true of streams and queues across changed limits, steps of the clock, restarts and corruption.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { ManualClock, silentLogger, systemClock } from "../../../foundation/base/mod.ts";
import { type TopicFilter, topicName } from "../../../foundation/protocol/mod.ts";
import { clockStepsMax, initialSteps, timestampAt, withStep } from "../clock-steps.ts";
import { noVisitor } from "../../../../test/fixtures/store/journal-kind.ts";
import { setValue } from "../../../../test/fixtures/store/stored-entries.ts";
import { type Database, getValue } from "../engine/database.ts";
import { deleteRange } from "../engine/delete-range.ts";
import { KeySpace, spaceRange, spaceStart } from "../events/store-keys.ts";
import { sealValue } from "../events/value-checksum.ts";
import { DiskStore } from "../folder/disk-store.ts";
import { repairStore } from "../folder/repair-store.ts";
import { PacedChannel, PacedPort } from "../../../../test/fixtures/store/paced-ports.ts";
import { SharedJournal } from "../ports/shared-journal.ts";
import type { FromStore, ToStore } from "../ports/store-message.ts";
import { StoreServer } from "../ports/store-server.ts";
import { Publication } from "../publication.ts";
import { StoreTime } from "../store-time.ts";
import { StoreWriter } from "../writer/store-writer.ts";
import type { DestinationDefinition, QueueStatus, StreamLimits } from "./destination.ts";
import type { StreamCommand } from "./stream-command.ts";
import { dataSpaces, definitionCopyKey, idKey, jsonValue, offsetKey, readJson } from "./stream-values.ts";

const hour = 3_600_000;
const id = 1;
const common = { name: "a", filter: "#" as TopicFilter, messagesMax: null, bytesMax: null };
const streamOf = (limits: Partial<StreamLimits> = {}): DestinationDefinition => ({
  kind: "stream",
  ...common,
  ageSecondsMax: null,
  ...limits,
});
const queue: DestinationDefinition = {
  kind: "queue",
  ...common,
  attemptsMax: 1,
  ackTimeoutSeconds: 30,
  whenFull: "refuse",
};

/** A store with one shard, which has its own copy of the store's time, as on another thread. */
class Site implements AsyncDisposable {
  readonly clock = new ManualClock();
  readonly path = temporaryFolder("stream-history");
  #open: { journal: SharedJournal; server: StoreServer; database: Database } | null = null;

  static async with(definition: DestinationDefinition): Promise<Site> {
    const site = new Site();
    await site.start();
    await site.run({ kind: "define", definition });
    return site;
  }

  get journal(): SharedJournal {
    return (this.#open ?? assert.fail("stopped")).journal;
  }

  get database(): Database {
    return (this.#open ?? assert.fail("stopped")).database;
  }

  get now(): number {
    return Math.floor(this.journal.log.time.now());
  }

  async start(): Promise<void> {
    await this[Symbol.asyncDispose]();
    const store = await DiskStore.open(this.path);
    const services = { pace: systemClock, logger: silentLogger, time: new StoreTime(this.clock) };
    const server = new StoreServer(new StoreWriter(store, { storeBytesMax: 1e12 }, services), 1);
    const ways = [new PacedChannel(), new PacedChannel()] as const;
    for (const way of ways) way.onSent = () => void setImmediate(() => way.step());
    const [storeEnd, port] = PacedPort.pair<FromStore, ToStore>(ways);
    server.attach(0, storeEnd);
    const journal = new SharedJournal({ port, shardIndex: 0, clock: this.clock, pace: systemClock });
    this.#open = { journal, server, database: store.database };
    await journal.restore(noVisitor);
  }

  run(command: StreamCommand): Promise<void> {
    this.journal.log.streamCommand(command, "prompt");
    return this.journal.settled();
  }

  /** Appends messages a second apart. */
  append(count: number, bytes = 100): Promise<void> {
    for (let left = count; left > 0; left--) {
      this.clock.advance(1000);
      const topic = { name: topicName("t"), bytes: Buffer.from("t") };
      const head = { qos: 1, retain: false, messageExpiryInterval: -1, receivedAt: this.clock.now() } as const;
      const content = { payload: Buffer.alloc(bytes), properties: Buffer.alloc(0), publisherId: "p" };
      this.journal.log.appended([id], new Publication({ topic, ...head, ...content }));
    }
    return this.journal.settled();
  }

  async range(): Promise<[first: number, next: number]> {
    const { first, next } = (await this.journal.readStreams({ kind: "extent", id })) ?? assert.fail("no stream");
    return [first, next];
  }

  async timestamps(): Promise<number[]> {
    const page = await this.journal.readStreams({ kind: "read", id, from: 0, filter: null });
    return Array.from(page?.timestamps ?? [], (stored) => timestampAt(this.journal.log.time.steps, stored, id));
  }

  async sizes(after = -1): Promise<Pick<QueueStatus, "messages" | "bytes" | "deadLetters" | "inflight">> {
    const { statuses } = await this.journal.readStreams({ kind: "watch", after });
    const { messages, bytes, deadLetters, inflight } = statuses[0]?.queue ?? assert.fail("no queue");
    return { messages, bytes, deadLetters, inflight };
  }

  async repair(): ReturnType<typeof repairStore> {
    await this[Symbol.asyncDispose]();
    const result = await repairStore(this.path, { force: false });
    await this.start();
    return result;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#open?.journal.close();
    await this.#open?.server.close();
    this.#open = null;
  }
}

describe("retention", () => {
  for (const limits of [{ messagesMax: 3 }, { bytesMax: 400 }, { ageSecondsMax: 2 }]) {
    it(`keeps messages removed after ${Object.keys(limits).join()} is raised, without a reader and across a restart`, async () => {
      await using site = await Site.with(streamOf(limits));
      await site.append(10);
      await site.run({ kind: "define", definition: streamOf(), now: site.now });
      await site.start();
      await site.append(10);
      assert.deepEqual(await site.range(), [7, 20]);
    });
  }

  it("keeps purged messages removed across a change of the limits and a restart", async () => {
    await using site = await Site.with(streamOf());
    await site.append(10, 10_000);
    await site.run({ kind: "erase", id, filter: null, before: 9, messages: 9 });
    await site.run({ kind: "define", definition: streamOf({ messagesMax: 100 }), now: site.now });
    await site.start();
    await site.append(2);
    const page = await site.journal.readStreams({ kind: "read", id, from: 0, filter: null });
    assert.deepEqual([await site.range(), page?.start], [[9, 12], 9]);
  });

  it("applies a limit that an unlimited stream gets later", async () => {
    await using site = await Site.with(streamOf());
    await site.append(10);
    await site.run({ kind: "define", definition: streamOf({ messagesMax: 3 }), now: site.now });
    assert.deepEqual(await site.range(), [7, 10]);
  });

  it("removes messages by their age across a restart, although their timestamps are far in the future", async () => {
    await using site = await Site.with(streamOf({ ageSecondsMax: 60 }));
    site.clock.setWallTime(site.clock.wallTime() + 1000 * hour);
    await site.append(10);
    site.clock.setWallTime(site.clock.wallTime() - 1000 * hour);
    await site.start();
    site.clock.advance(57_500);
    assert.deepEqual(await site.range(), [7, 10]);
  });

  it("removes by the time of the change on a replica that applies it later", async () => {
    await using site = await Site.with(streamOf({ ageSecondsMax: 2 }));
    await site.append(10);
    const { now } = site;
    site.clock.advance(hour);
    await site.run({ kind: "define", definition: streamOf(), now });
    assert.deepEqual(await site.range(), [7, 10]);
  });

  it("keeps what was retained at the stop if the broker starts with a higher age limit", async () => {
    await using site = await Site.with(streamOf({ ageSecondsMax: 2 }));
    await site.append(10);
    await site[Symbol.asyncDispose]();
    site.clock.advance(hour);
    await site.start();
    await site.run({ kind: "declare", node: "", definitions: [streamOf()], now: site.now, isStartup: true });
    assert.deepEqual(await site.range(), [7, 10]);
  });

  it("applies the size limit to a stream that has stored more than 2^48 bytes", async () => {
    await using site = await Site.with(streamOf({ bytesMax: 101_000 }));
    const key = idKey(KeySpace.destination, id);
    const value = readJson(key, (await getValue(site.database, key)) ?? assert.fail()) as { counters: object };
    value.counters = { ...value.counters, position: 2 ** 53 - 150_000 };
    await setValue(site.database, key, sealValue(key, jsonValue(value)));
    await site.start();
    await site.append(20, 10_000);
    assert.deepEqual(await site.range(), [10, 20]);
    await site.start();
    assert.deepEqual(await site.range(), [10, 20]);
  });
});

describe("timestamps", () => {
  it("reach a shard on another thread unchanged after a step of the clock", async () => {
    await using site = await Site.with(streamOf());
    await site.append(1);
    const first = site.clock.wallTime();
    site.clock.setWallTime(first + 8 * hour);
    await site.append(1);
    const [old, stepped = 0] = await site.timestamps();
    assert.equal(old, first);
    assert.ok(Math.abs(stepped - site.clock.wallTime()) <= 1);
  });

  it("put a seek after the last timestamp at the end of the stream", async () => {
    await using site = await Site.with(streamOf());
    await site.append(3);
    site.clock.setWallTime(site.clock.wallTime() + 8 * hour);
    const position = { kind: "since", time: 0, timestamp: site.clock.wallTime() - hour } as const;
    assert.equal((await site.journal.readStreams({ kind: "seek", id, position, filter: null }))?.offset, 3);
  });

  it("stay the same if the machine boots with an earlier clock after a crash", async () => {
    await using site = await Site.with(streamOf());
    const key = spaceStart(KeySpace.time);
    const atStart = await getValue(site.database, key);
    await site.append(100);
    const before = await site.timestamps();
    await site[Symbol.asyncDispose]();
    const store = await DiskStore.open(site.path);
    await setValue(store.database, key, atStart);
    await store.close();
    site.clock.setWallTime(site.clock.wallTime() - 8 * hour);
    await site.start();
    await site.append(1);
    assert.deepEqual(await site.timestamps(), [...before, before.at(-1)]);
    const position = { kind: "since", time: site.now - 500 } as const;
    assert.equal((await site.journal.readStreams({ kind: "seek", id, position, filter: null }))?.offset, 100);
  });

  it("keep the large steps in a history that is full", () => {
    let steps = withStep(initialSteps(0), { from: 10, shift: hour });
    for (let count = 1; count <= 2 * clockStepsMax; count++)
      steps = withStep(steps, { from: 10 + count, shift: hour + count });
    assert.equal(steps.length, clockStepsMax);
    assert.deepEqual([timestampAt(steps, 2 * hour) < 2 * hour, timestampAt(steps, 9)], [true, 9]);
  });
});

describe("lost entries", () => {
  /** Returns a queue with a dead letter and three messages, whose first message is in flight and lost. */
  async function damagedQueue(): Promise<Site> {
    const site = await Site.with(queue);
    await site.append(4);
    await site.run({ kind: "attempted", id, offset: 3, attempts: 1, failure: "rejected", failedAt: site.now });
    await site.run({ kind: "claim", id, claim: 1, now: site.now, count: 1, offsets: [0] });
    await setValue(site.database, offsetKey(KeySpace.queueMessage, id, 0), null);
    return site;
  }
  const left = { messages: 2, bytes: 242, deadLetters: 1, inflight: 0 };

  it("no longer count in their queue after a repair", async () => {
    await using site = await damagedQueue();
    await site.repair();
    assert.deepEqual(await site.sizes(), left);
  });

  it("no longer count in the queue of a running broker", async () => {
    await using site = await damagedQueue();
    const { version } = await site.journal.readStreams({ kind: "watch", after: -1 });
    assert.deepEqual(await site.sizes(version), left);
    await site.start();
    assert.deepEqual(await site.sizes(), left);
  });

  it("do not cost the messages of a queue if they are its definition", async () => {
    await using site = await damagedQueue();
    await setValue(site.database, idKey(KeySpace.destination, id), null);
    assert.deepEqual((await site.repair()).renamed, []);
    assert.deepEqual(await site.sizes(), left);
    await site.append(1);
    const page = await site.journal.readStreams({ kind: "available", id, from: 0, limit: 10 });
    assert.deepEqual(
      page?.messages.map(({ offset }) => offset),
      [1, 2, 4],
    );
  });

  it("do not cost the messages of a stream if they are its definition and the head of the catalog", async () => {
    await using site = await Site.with(streamOf({ messagesMax: 8 }));
    for (const count of [9, 1]) await site.append(count, 10_000);
    for (const lost of [0, id]) await setValue(site.database, idKey(KeySpace.destination, lost), null);
    await site.repair();
    const { destinations } = await site.journal.readStreams({ kind: "watch", after: -1 });
    assert.deepEqual(destinations, [{ id, definition: streamOf({ messagesMax: 8 }), declaredBy: null }]);
    await site.append(1);
    assert.deepEqual(await site.range(), [3, 11]);
    const page = await site.journal.readStreams({ kind: "read", id, from: 8, filter: null });
    assert.deepEqual([page?.lost, page?.timestamps.length], [0, 3]);
  });

  it("leave no reader beyond the end of its stream after a repair", async () => {
    await using site = await Site.with(streamOf());
    await site.append(5);
    for (const offset of [3, 9]) {
      await site.run({ kind: "cursor", cursor: { id, session: offset, filter: "$stream/a", clientId: "c", offset } });
    }
    const positions = async (): Promise<number[]> => {
      await site.repair();
      const { cursors } = await site.journal.readStreams({ kind: "cursorsOfStream", id, limit: 10 });
      return cursors.map(({ offset }) => offset);
    };
    assert.deepEqual(await positions(), [3, 5]);
    for (const space of [KeySpace.destination, ...dataSpaces]) await deleteRange(site.database, spaceRange(space));
    assert.deepEqual(await positions(), []);
  });

  it("make a consumer group start over if they are its references", async () => {
    await using site = await Site.with(streamOf());
    await site.append(5);
    for (const [index, name] of ["intact", "damaged"].entries()) {
      await site.run({ kind: "group", group: { stream: id, name, filter: null }, offset: 3 });
      await site.run({ kind: "fill", id: 2 + index, from: 3, to: 5, references: [[3, topicName("t")]], lost: 0 });
    }
    await setValue(site.database, offsetKey(KeySpace.queueMessage, 3, 3), null);
    await site.repair();
    const groups = await Promise.all(
      [2, 3].map((group) => site.journal.readStreams({ kind: "groupProgress", id: group })),
    );
    assert.deepEqual(
      groups.map((group) => group?.offset),
      [3, 0],
    );
  });

  it("cost only the name and settings if they are both copies of a definition", async () => {
    await using site = await Site.with(streamOf());
    await site.append(5);
    for (const key of [idKey(KeySpace.destination, id), definitionCopyKey("stream", id)])
      await setValue(site.database, key, null);
    assert.deepEqual(
      (await site.repair()).renamed.map(({ name }) => name),
      ["recovered-1"],
    );
    assert.equal((await site.timestamps()).length, 5);
  });
});

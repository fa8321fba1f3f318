// One table of disk faults, for a real broker on real file systems.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describeLoss, exportLines, repairFolder } from "../../../src/storage/archive/mod.ts";
import { convertToLevelDb } from "../../fixtures/store/leveldb-folder.ts";
import { startTestApi } from "../../kit/api-under-test.ts";
import { collect } from "../../kit/collect.ts";
import { LoopDisk } from "../../kit/loop-disk.ts";
import { RawClient } from "../../kit/mod.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { persistent } from "../kit/persistent.ts";
import { type RunningBroker, startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

const settings = {
  durability: "local",
  shards: 1,
  streams: { history: { filter: "history/#" } },
  queues: { jobs: { filter: "jobs" } },
} as const;

const quotaExceeded = 0x97;

/** Incompressible, and different for each name. */
function payloadOf(name: string | number, bytes = 50_000): Buffer {
  return createHash("shake128", { outputLength: bytes }).update(String(name)).digest();
}

function start(data_dir: string, shards = 1): Promise<RunningBroker> {
  return startRunningBroker({ ...settings, data_dir, shards });
}

/** Starts a broker with the offline sessions `away` and `bystander`. The bystander has one message. */
async function startFirst(folder: string, shards = 1): Promise<RunningBroker> {
  const running = await start(folder, shards);
  for (const clientId of ["bystander", "away"]) {
    const client = await RawClient.connected(running, 5, persistent(5, clientId, 3600));
    await client.subscribe(clientId, { qos: 1 });
    await client.disconnect();
  }
  await (await RawClient.connected(running, 5)).publishAcked("bystander", "kept");
  return running;
}

/** Publishes numbered messages until the store refuses. Returns the number of accepted messages. */
async function publish(
  running: RunningBroker,
  countMax: number,
  topicOf: (number: number) => string = () => "away",
): Promise<number> {
  const client = await RawClient.connected(running, 5);
  for (let count = 0; count < countMax; count++) {
    if ((await client.publishAcked(topicOf(count), payloadOf(count))).reasonCode >= 0x80) return count;
  }
  return countMax;
}

async function fetchQueue(running: RunningBroker, count: number): Promise<RawClient> {
  const client = await RawClient.connected(running, 5, persistent(5, "away", 3600));
  for (let number = 0; number < count; number++) {
    assert.ok((await client.receive()).payload.equals(payloadOf(number)), `message ${number} of ${count}`);
  }
  return client;
}

async function assertRecovers(running: RunningBroker): Promise<void> {
  const client = await RawClient.connected(running, 5);
  await eventually(async () => assert.equal((await client.publishAcked("bystander", "new")).reasonCode, 0));
  const bystander = await RawClient.connected(running, 5, persistent(5, "bystander", 3600));
  for (const text of ["kept", "new"]) assert.equal(String((await bystander.receive()).payload), text);
}

function historyTopicOf(number: number): string {
  return number % 8 === 0 ? "history/kept" : "history/old";
}

/** Purges most of a history of 320 messages. */
async function assertPurgeRecovers(running: RunningBroker): Promise<void> {
  assert.ok((await running.broker.call("purgeStream", { name: "history", filter: "history/old" })).ok);
  await assertRecovers(running);
  const reader = await RawClient.connected(running, 5);
  await reader.subscribe("$stream/history@earliest");
  for (let number = 0; number < 320; number += 8) assert.ok((await reader.receive()).payload.equals(payloadOf(number)));
}

function countLines(lines: readonly string[], kind: string): number {
  return lines.filter((line) => line.startsWith(`{"kind":"${kind}"`)).length;
}

type Fault = (disk: LoopDisk, folder: string) => Promise<void>;

const faults: Record<string, Fault> = {
  "fetching a queue frees a disk that another program has filled": async (disk, folder) => {
    await using running = await startFirst(folder);
    assert.equal(await publish(running, 300), 300);
    disk.fill();
    await fetchQueue(running, 300);
    await assertRecovers(running);
  },

  "after a power failure, a full disk can be exported, started on and backed up": async (disk, folder) => {
    const first = await startFirst(folder);
    await publish(first, 150);
    await publish(first, 20, () => "history/a");
    const restorePower = disk.cutPower();
    await first[Symbol.asyncDispose]();
    restorePower();
    disk.fill();
    const assertComplete = (lines: readonly string[]): void =>
      assert.deepEqual(
        [countLines(lines, "queued"), countLines(lines, "stream-message"), lines.at(-1)],
        [151, 20, '{"kind":"end"}'],
      );
    assertComplete(await collect(exportLines(folder)));
    {
      await using api = await startTestApi({ ...settings, data_dir: folder });
      disk.fill();
      assertComplete((await (await api.request("/backup")).text()).trimEnd().split("\n"));
      disk.free();
    }
    await using running = await start(folder);
    await fetchQueue(running, 150);
    await assertRecovers(running);
  },

  "a purge by filter frees a full disk": async (disk, folder) => {
    await using running = await startFirst(folder);
    assert.equal(await publish(running, 320, historyTopicOf), 320);
    disk.fill();
    assert.ok((await publish(running, 100, () => "history/old")) < 100);
    await assertPurgeRecovers(running);
  },

  "a commit larger than the reserve is written although the disk fills after its admission": async (disk, folder) => {
    await using running = await startFirst(folder);
    await publish(running, 200);
    const payload = payloadOf("large", 6_000_000);
    const stored = running.broker.publish({ topic: "away", payload, qos: 1 });
    disk.fill();
    await stored;
    assert.ok((await (await fetchQueue(running, 200)).receive()).payload.equals(payload));
    await assertRecovers(running);
  },

  "a migration waits for space, and survives a power failure": async (disk, folder) => {
    {
      await using running = await startFirst(folder);
      await publish(running, 40);
    }
    await convertToLevelDb(folder);
    disk.fill();
    await assert.rejects(start(folder), /disk is full|disk space|no space left/i);
    assert.match(readFileSync(join(folder, "FORMAT"), "utf8"), /format 3/);
    disk.free();
    const migrated = await start(folder);
    const restorePower = disk.cutPower();
    await migrated[Symbol.asyncDispose]();
    restorePower();
    await using running = await start(folder);
    await fetchQueue(running, 40);
    await assertRecovers(running);
  },
};

/** The start finds the disk full, and the purge's record still fits, so nothing has released the reserve. */
const purgesWithReserve: Fault = async (disk, folder) => {
  {
    await using first = await startFirst(folder);
    assert.equal(await publish(first, 320, historyTopicOf), 320);
  }
  const spare = join(disk.path, "spare");
  writeFileSync(spare, payloadOf("spare", 500_000));
  disk.fill();
  rmSync(spare);
  await using running = await start(folder);
  assert.equal(await publish(running, 1, historyTopicOf), 0);
  await assertPurgeRecovers(running);
};

function refusesLargeMessage(shards: number): Fault {
  return async (disk, folder) => {
    await using running = await startFirst(folder, shards);
    await publish(running, 200);
    const publisher = await RawClient.connected(running, 5);
    const large = payloadOf("large", 6_000_000);
    disk.fill();
    assert.equal((await publisher.publishAcked("large", large, { qos: 1, retain: true })).reasonCode, quotaExceeded);
    await fetchQueue(running, 200);
    await assertRecovers(running);
  };
}

/** Returns true if a readable file of the store has these bytes. */
function isStored(folder: string, marker: Buffer): boolean {
  return readdirSync(join(folder, "store")).some((name) => {
    try {
      return readFileSync(join(folder, "store", name)).includes(marker);
    } catch (error) {
      // btrfs refuses to read a block with a wrong checksum.
      if ((error as NodeJS.ErrnoException).code === "EIO") return false;
      throw error;
    }
  });
}

/** The topics of each kind of message, by the kind of its lines in an export. */
const messageKinds: Record<string, (number: number) => string> = {
  queued: () => "away",
  retained: (number) => `state/${number}`,
  "queue-message": () => "jobs",
  "stream-message": () => "history/a",
};

for (const [kind, topicOf] of Object.entries(messageKinds)) {
  faults[`a bad block is reported, and a repair keeps the other data (${kind})`] = async (disk, folder) => {
    const count = 800;
    {
      await using running = await startFirst(folder);
      const client = await RawClient.connected(running, 5);
      const options = { qos: 1, retain: kind === "retained" } as const;
      for (let first = 0; first < count; first += 20) {
        const numbers = Array.from({ length: 20 }, (_, index) => first + index);
        const ids = numbers.map((number) => client.publish(topicOf(number), payloadOf(number, 500), options));
        for (const packetId of ids) await client.take("puback", { packetId });
      }
    }
    // The end of a page can split one of the markers.
    const markers = [20, 120].map((at) => payloadOf(400, 500).subarray(at, at + 16));
    const marker = markers.find((each) => isStored(folder, each)) ?? assert.fail("the message is not stored");
    assert.ok(disk.zeroBlocksWith(marker, join(folder, "store")) > 0);
    assert.equal(isStored(folder, marker), false);
    const end = await collect(exportLines(folder)).then((lines) => String(lines.at(-1)), String);
    assert.match(end, /"missing"|akasa repair/);
    const losses = (await repairFolder(folder, { force: false })).losses.map(describeLoss);
    const lost = count + (kind === "queued" ? 1 : 0) - countLines(await collect(exportLines(folder)), kind);
    // btrfs loses a whole compressed extent of 128 KB.
    assert.ok(lost > 0 && lost < 350 && losses.length > 0, `${lost} messages are lost: ${losses.join()}`);
    if (kind === "queue-message") assert.deepEqual(losses, [`jobs of queue "jobs": ${lost}`]);
    await using running = await start(folder);
    await assertRecovers(running);
  };
}

faults["a bad block in the commit log stops the start, and a repair keeps the other records"] = async (
  disk,
  folder,
) => {
  const first = await startFirst(folder);
  await publish(first, 20);
  const restorePower = disk.cutPower();
  await first[Symbol.asyncDispose]();
  restorePower();
  assert.ok(disk.zeroBlocksWith(payloadOf(10).subarray(20_000, 20_016), join(folder, "store")) > 0);
  await assert.rejects(start(folder), /akasa repair/);
  await repairFolder(folder, { force: false });
  assert.equal(countLines(await collect(exportLines(folder)), "queued"), 20);
  await using running = await start(folder);
  await assertRecovers(running);
};

/** A quota of ext4 needs a kernel option and a second user. src/storage/store/engine/quota.test.ts imitates it. */
const quotaFaults: Record<string, Fault> = {
  "a store at its quota recovers when a queue is fetched": async (disk, folder) => {
    disk.limit(folder, 32);
    await using running = await startFirst(folder);
    const count = await publish(running, 2000);
    assert.ok(count > 300 && count < 2000, `${count} messages fit`);
    await fetchQueue(running, count);
    await assertRecovers(running);
  },

  "a store starts at its quota, and recovers when the quota is raised": async (disk, folder) => {
    disk.limit(folder, 9);
    const first = await startFirst(folder);
    const count = await publish(first, 2000);
    await first[Symbol.asyncDispose]();
    await using running = await start(folder);
    disk.limit(folder, 100);
    await assertRecovers(running);
    await fetchQueue(running, count);
  },
};

const faultsOf = {
  ext4: {
    ...faults,
    "a message larger than the reserve is refused": refusesLargeMessage(1),
    "a purge frees a full disk on which no write has failed": purgesWithReserve,
  },
  btrfs: { ...faults, ...quotaFaults, "two shards refuse a message larger than the reserve": refusesLargeMessage(2) },
};

for (const fileSystem of ["ext4", "btrfs"] as const) {
  for (const [name, fault] of Object.entries(faultsOf[fileSystem])) {
    const run = async (): Promise<void> => {
      using disk = new LoopDisk(fileSystem);
      await fault(disk, join(disk.path, "data"));
    };
    scenario(`${fileSystem}: ${name}`, run, { within: 120_000 });
  }
}

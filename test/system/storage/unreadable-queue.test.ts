// A large store starts from its totals, so the broker finds an unreadable page of a queue while it serves clients.
import assert from "node:assert/strict";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describeLoss, exportLines, repairFolder } from "../../../src/storage/archive/mod.ts";
import { startTestAdmin } from "../../kit/admin-under-test.ts";
import { collect } from "../../kit/collect.ts";
import { RawClient, type Target, temporaryFolder } from "../../kit/mod.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { persistent } from "../kit/persistent.ts";
import { startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

const pageBytes = 4096;
const count = 100;
const payloadOf = (clientId: string, number: number): Buffer =>
  Buffer.alloc(clientId === "large" ? 90_000 : 1000, `${clientId} ${number},`);
const settingsOf = (data_dir: string) => ({ durability: "local", shards: 1, data_dir }) as const;
const resume = (target: Target, clientId: string): Promise<RawClient> =>
  RawClient.connected(target, 5, persistent(5, clientId, 3600));

/** Stores three queues, and zeroes a page of the row that follows the last row of `bystander`. */
async function createDamagedStore(): Promise<string> {
  const folder = temporaryFolder("unreadable");
  {
    await using running = await startRunningBroker(settingsOf(folder));
    const publisher = await RawClient.connected(running, 5);
    for (const clientId of ["bystander", "victim", "large"]) {
      const client = await resume(running, clientId);
      await client.subscribe(clientId, { qos: 1 });
      await client.disconnect();
      for (let number = 0; number < count; number++)
        await publisher.publishAcked(clientId, payloadOf(clientId, number));
    }
  }
  const file = join(folder, "store", "checkpoint.sqlite");
  const bytes = readFileSync(file);
  const pages = Array.from({ length: bytes.length / pageBytes }, (_, at) =>
    bytes.subarray(at * pageBytes, (at + 1) * pageBytes),
  );
  // An overflow page of SQLite begins with the number of its successor.
  const page = pages.find((each) => each[0] === 0 && each.readUInt32BE(0) > 0 && each.includes("victim "));
  (page ?? assert.fail("no overflow page")).fill(0);
  writeFileSync(file, bytes);
  return folder;
}

let original: Promise<string> | undefined;

async function damagedStore(): Promise<string> {
  const folder = temporaryFolder("unreadable");
  cpSync(await (original ??= createDamagedStore()), folder, { recursive: true });
  return folder;
}

/** Runs a broker until its verification has found the damage, and stores another message for the bystander. */
async function findDamage(folder: string): Promise<void> {
  await using running = await startRunningBroker(settingsOf(folder));
  await eventually(async () => assert.match(JSON.stringify(await running.logged()), /store repaired/));
  const publisher = await RawClient.connected(running, 5);
  assert.equal((await publisher.publishAcked("bystander", payloadOf("bystander", count))).reasonCode, 0);
}

async function assertReceives(target: Target, clientId: string, end: number): Promise<void> {
  const client = await resume(target, clientId);
  for (let number = 0; number < end; number++) {
    assert.ok((await client.receive()).payload.equals(payloadOf(clientId, number)), `message ${number}`);
  }
}

const limits = { within: 120_000 };

scenario(
  "a broker with an unreadable queue reports it and serves other sessions, also after a restart",
  async () => {
    const folder = await damagedStore();
    await findDamage(folder);
    await using admin = await startTestAdmin(settingsOf(folder));
    await eventually(async () => assert.match(await (await fetch(`${admin.url}/health`)).text(), /corrupt data/));
    await assertReceives(admin, "bystander", count + 1);
  },
  limits,
);

scenario(
  "a repair counts the messages of an unreadable page, and the rest of the queue is delivered",
  async () => {
    const folder = await damagedStore();
    const { losses } = await repairFolder(folder, { force: false });
    const queued = (await collect(exportLines(folder))).filter((line) => line.startsWith('{"kind":"queued"'));
    const lost = 3 * count - queued.length;
    assert.deepEqual(losses.map(describeLoss), [`queued messages: ${lost}`]);
    await using running = await startRunningBroker(settingsOf(folder));
    const victim = await resume(running, "victim");
    for (let left = count - lost; left > 1; left--) await victim.receive();
    assert.ok((await victim.receive()).payload.equals(payloadOf("victim", count - 1)));
    await assertReceives(running, "bystander", count);
  },
  limits,
);

scenario(
  "an unreadable queue does not keep the queues of other ended sessions from being deleted",
  async () => {
    await using admin = await startTestAdmin(settingsOf(await damagedStore()));
    for (const clientId of ["victim", "large"]) await RawClient.connected(admin, 5, { clientId });
    await eventually(async () => assert.ok((await admin.metric("akasa_store_bytes")) < 2_000_000));
    await assertReceives(admin, "bystander", count);
  },
  limits,
);

// The files of a store are copied, damaged or backed up around a real broker.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import {
  describeLoss,
  exportLines,
  headLine,
  importLines,
  readRepairReports,
  repairFolder,
} from "../../../src/storage/archive/mod.ts";
import { DiskStore, StoreView } from "../../../src/storage/store/mod.ts";
import { akasaMain } from "../../kit/akasa-main.ts";
import { startTestApi } from "../../kit/api-under-test.ts";
import { collect } from "../../kit/collect.ts";
import { RawClient, run, temporaryFolder } from "../../kit/mod.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";
import { diskTest, SmallDisk } from "../../kit/small-disk.ts";

/** Takes only the file lock, like a broker in another container. */
function lockingProgram(folder: string, then = ""): string[] {
  const open = 'globalThis.lock = new (require("node:sqlite").DatabaseSync)(process.argv[1]);';
  return [
    "-e",
    `${open} lock.exec("PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE"); ${then}`,
    join(folder, "store/LOCK"),
  ];
}

async function openAndCopy(folder: string): Promise<DiskStore> {
  const store = await DiskStore.open(folder);
  await store.database.maintain();
  cpSync(folder, temporaryFolder("copy"), { recursive: true });
  return store;
}

scenario("a program that copies its own data directory keeps other processes out", async () => {
  const folder = temporaryFolder("copied");
  const store = await openAndCopy(folder);
  if (process.platform !== "linux") await store.database.maintain();
  for (const command of ["repair", "export"]) {
    assert.throws(
      () => execFileSync(process.execPath, [akasaMain, command, folder], { stdio: "pipe" }),
      /another process uses/,
    );
  }
  await store.database.maintain();
  assert.throws(() => execFileSync(process.execPath, lockingProgram(folder), { stdio: "pipe" }), /is locked/);
  await store.close();
  await (await DiskStore.open(folder)).close();
});

scenario("a store whose lock another process has taken acknowledges nothing more", async () => {
  const folder = temporaryFolder("taken");
  const store = await openAndCopy(folder);
  await using other = run(
    process.execPath,
    lockingProgram(folder, 'fs.utimesSync(process.argv[1], 1, 1); console.log("taken"); process.stdin.resume()'),
  );
  await other.line(/^taken/);
  for (const _ of [1, 2]) await store.database.maintain();
  await assert.rejects(store.flush(), /another process has taken/);
  await store.close();
});

scenario("a broker whose data directory is deleted refuses durable messages, and reports that", async () => {
  const data_dir = temporaryFolder("deleted");
  await using api = await startTestApi({ durability: "local", data_dir });
  const client = await RawClient.connected(api.admin, 5);
  await client.subscribe("live");
  rmSync(data_dir, { recursive: true, maxRetries: 3 });
  await eventually(async () => assert.equal(await api.admin.metric("akasa_store_refuses"), 1));
  const health = await fetch(`${api.admin.url}/health`);
  assert.match(`${health.status} ${await health.text()}`, /^503 .*"not_ready".*data_dir was deleted.*"storeFailing"/);
  assert.equal((await client.publishAcked("state", "lost", { retain: true })).reasonCode, 0x83);
  client.publish("live", "bystander");
  assert.equal(String((await client.receive()).payload), "bystander");
});

scenario("a store whose directory is replaced by a copy writes again when the original is back", async () => {
  const folder = join(temporaryFolder("replaced"), "data");
  const store = await DiskStore.open(folder);
  renameSync(folder, `${folder}.old`);
  cpSync(`${folder}.old`, folder, { recursive: true });
  await store.database.maintain();
  await assert.rejects(store.flush(), /deleted, moved or replaced/);
  rmSync(folder, { recursive: true });
  renameSync(`${folder}.old`, folder);
  await store.database.maintain();
  await store.flush();
  await store.close();
});

scenario("a broker and its backup map no file into memory, under a path with the characters of a URI", async () => {
  const data_dir = join(temporaryFolder("unmapped"), "a b?c#d%41é");
  await using api = await startTestApi({ durability: "local", data_dir });
  assert.match(await (await api.request("/backup")).text(), /\{"kind":"end"\}\n$/);
  const files = readdirSync(join(data_dir, "store")).filter((name) => name.startsWith("checkpoint"));
  assert.deepEqual(files.toSorted(), ["checkpoint.sqlite", "checkpoint.sqlite-wal"]);
});

diskTest("a store on a read-only file system names that cause, and can still be exported", async () => {
  using disk = new SmallDisk(8);
  await (await DiskStore.open(disk.path)).close();
  execFileSync("mount", ["-o", "remount,ro", disk.path]);
  await assert.rejects(DiskStore.open(disk.path), { code: "file_unwritable", message: /file system is read-only/ });
  assert.equal((await collect(exportLines(disk.path))).at(-1), '{"kind":"end"}');
});

const jobs = 1000;
const queues = { jobs: { filter: "jobs" }, other: { filter: "other" } };

for (const [name, type, shards] of [
  ["an overflow page", 0, 1],
  ["a leaf page", 13, 2],
] as const) {
  scenario(`workers get the jobs around ${name} of zeros, and health, export and repair report the loss`, async () => {
    const data_dir = temporaryFolder("bad-page");
    const settings = { durability: "local", data_dir, queues, shards: 1 } as const;
    {
      await using running = await startRunningBroker(settings);
      const payloads = Array.from({ length: jobs }, (_, job) => `job ${job} `.padEnd(500, "x"));
      await Promise.all(payloads.map((payload) => running.broker.publish({ topic: "jobs", payload, qos: 1 })));
      await running.broker.publish({ topic: "other", payload: "bystander", qos: 1 });
    }
    const file = join(data_dir, "store/checkpoint.sqlite");
    const bytes = readFileSync(file);
    let at = Math.floor(bytes.indexOf("job 400 ") / 4096) * 4096;
    while (bytes[at] !== type || bytes.readUInt32BE(at) === 0) at += 4096;
    writeFileSync(file, bytes.fill(0, at, at + 4096));
    const copy = temporaryFolder("bad-page");
    cpSync(data_dir, copy, { recursive: true });
    const exported = await collect(exportLines(copy));
    const messages = jobs - exported.filter((line) => line.includes('"queue":"jobs"')).length;
    assert.deepEqual(JSON.parse(exported.at(-1) ?? ""), {
      kind: "end",
      missing: [{ from: "queue", name: "jobs", messages }],
    });
    {
      await using api = await startTestApi({ ...settings, shards });
      await eventually(async () => assert.match(await (await fetch(`${api.admin.url}/health`)).text(), /akasa repair/));
    }
    const received = new Set<string>();
    {
      await using running = await startRunningBroker(settings);
      const worker = await RawClient.connected(running, 5);
      await worker.publishAcked("jobs", "last");
      await worker.subscribe("$queue/jobs", { qos: 1 });
      for (let job = ""; (job = String((await worker.receive()).payload)) !== "last";) received.add(job);
      await worker.ping();
    }
    assert.ok(received.size > jobs * 0.8, `${received.size} jobs`);
    const { losses } = await repairFolder(copy, { force: false });
    assert.deepEqual(
      (await readRepairReports(data_dir)).map(({ lost }) => lost),
      losses.map(describeLoss),
    );
    assert.deepEqual(losses.map(describeLoss), [`jobs of queue "jobs": ${jobs - received.size}`]);
    assert.match((await collect(exportLines(data_dir))).join(), /"queue":"other".*\{"kind":"end"\}$/);
  });
}

/** An export in which every session has every message. */
async function* broadcasts(sessions: number, messages: number): AsyncGenerator<string> {
  const clientIds = Array.from({ length: sessions }, (_, number) => String(number));
  yield await Promise.resolve(headLine);
  const session = { kind: "session", expirySeconds: 2 ** 32 - 1, offlineSince: 1, sentTo: 0, receiveMaximum: 0 };
  for (const clientId of clientIds) yield JSON.stringify({ ...session, clientId });
  const message = {
    qos: 1,
    retain: false,
    payload: "",
    properties: {},
    expirySeconds: null,
    arrived: 0,
    publisher: "",
  };
  for (let sequence = 1; sequence <= messages; sequence++) {
    const places = clientIds.map((clientId) => ({
      clientId,
      sequence,
      qos: 1,
      retain: false,
      identifiers: [],
      shared: "",
    }));
    yield JSON.stringify({ kind: "queued", message: { ...message, topic: String(sequence) }, places });
  }
  yield '{"kind":"end"}';
}

scenario("an export of broadcasts does not keep their queue entries in the heap", async () => {
  const folder = join(temporaryFolder("broadcasts"), "data");
  await importLines(folder, broadcasts(500, 600));
  const { exitCode, output } = await run(process.execPath, ["--max-old-space-size=48", akasaMain, "export", folder])
    .finished;
  assert.deepEqual([exitCode, output.split('"sequence"').length - 1], [0, 300_000]);
});

scenario("broadcasts that are read in several groups keep all their queue entries", async () => {
  const folder = join(temporaryFolder("broadcasts"), "data");
  // The second session ends with its connection, so its queue is skipped.
  const lines = (await collect(broadcasts(3, 3000))).map((line, index) =>
    index === 2 ? line.replace(/"expirySeconds":\d+/, '"expirySeconds":0') : line,
  );
  await importLines(folder, Readable.from(lines));
  await using view = await StoreView.ofStopped(folder);
  const reader = await view.reader((stored) => stored);
  const found = (await collect(reader.queuedMessages({ onLost: () => assert.fail(), entriesMax: 700 }))).flat();
  assert.deepEqual(
    found.map(({ publication, places }) => [
      publication?.topic.name,
      ...places.flatMap(([session, { sequence }]) => [session, sequence]),
    ]),
    Array.from({ length: 3000 }, (_, index) => [String(index + 1), 1, index + 1, 3, index + 1]),
  );
});

scenario("a broadcast with more entries than fit into memory is read in parts", async () => {
  const folder = join(temporaryFolder("broadcasts"), "data");
  await importLines(folder, broadcasts(5000, 1));
  await using view = await StoreView.ofStopped(folder);
  const reader = await view.reader((stored) => stored);
  const found = (await collect(reader.queuedMessages({ onLost: () => assert.fail(), entriesMax: 700 }))).flat();
  assert.ok(found.length > 1);
  assert.deepEqual(
    found.flatMap(({ places }) => places.map(([session]) => session)),
    Array.from({ length: 5000 }, (_, index) => index + 1),
  );
});

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { convertToLevelDb, openLevelDb } from "../../fixtures/store/leveldb-folder.ts";
import { DiskStore } from "../../../src/storage/store/mod.ts";
import { RawClient, temporaryFolder } from "../../kit/mod.ts";
import { akasa } from "../kit/akasa-process.ts";
import { persistent } from "../kit/persistent.ts";
import { type RunningBroker, startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

const start = (data_dir: string): Promise<RunningBroker> =>
  startRunningBroker({ durability: "local", data_dir, streams: { history: { filter: "news" } } });

/** Returns a directory with two offline sessions, a stream and a retained message. */
async function filled(end: "stopped" | "killed"): Promise<string> {
  const [folder, copy] = [temporaryFolder("repair"), temporaryFolder("repair")];
  await using running = await start(folder);
  for (const clientId of ["the victim", "the bystander"]) {
    const client = await RawClient.connected(running, 5, persistent(5, clientId));
    await client.subscribe("news", { qos: 1 });
    await client.disconnect();
  }
  const publisher = await RawClient.connected(running, 5);
  await publisher.publishAcked("lone", "a lone value", { qos: 1, retain: true });
  await publisher.publishAcked("news", "x".repeat(40_000), { qos: 1, retain: true });
  await publisher.publishAcked("last", "x", { qos: 1, retain: true });
  if (end === "killed") cpSync(folder, copy, { recursive: true });
  return end === "killed" ? copy : folder;
}

/** Changes every copy of a text, because unused parts of a page may hold an old copy. */
function overwrite(file: string, text: string): Buffer {
  const content = readFileSync(file);
  for (let at = content.indexOf(text); at >= 0; at = content.indexOf(text)) content[at] = 1;
  writeFileSync(file, content);
  return content;
}

async function repair(folder: string): Promise<string> {
  await assert.rejects(start(folder), /akasa repair/);
  const { exitCode, output, errors } = await akasa("repair", folder).finished;
  assert.deepEqual([exitCode, errors], [0, ""]);
  return output;
}

async function assertOthersAreServed(folder: string): Promise<void> {
  await using running = await start(folder);
  const bystander = await RawClient.connected(running, 5, persistent(5, "the bystander"));
  assert.equal((await bystander.receive()).payload.length, 40_000);
  for (const filter of ["news", "$stream/history@earliest"]) {
    const client = await RawClient.connected(running, 5);
    await client.subscribe(filter);
    assert.equal((await client.receive()).payload.length, 40_000);
  }
}

scenario("repair drops a corrupt session, lists it, and keeps all other data and the damaged file", async () => {
  const folder = await filled("stopped");
  const damaged = overwrite(join(folder, "store", "checkpoint.sqlite"), "the victim");
  assert.match(
    await repair(folder),
    /Lost:\n {2}sessions: 1\n {2}the subscriptions and messages of 1 lost sessions\n$/,
  );
  const [originals = ""] = readdirSync(join(folder, "corrupt"));
  assert.ok(readFileSync(join(folder, "corrupt", originals, "store", "checkpoint.sqlite")).equals(damaged));
  await assertOthersAreServed(folder);
});

scenario("repair skips a corrupt log record, and keeps the records after it", async () => {
  const folder = await filled("killed");
  overwrite(join(folder, "store", "log-00000001"), "a lone value");
  assert.match(await repair(folder), /\d+ bytes of log-00000001/);
  await assertOthersAreServed(folder);
});

scenario("repair gives up a whole checkpoint only if it is forced, and then saves the log", async () => {
  const folder = await filled("killed");
  for (const suffix of ["", "-wal"]) rmSync(join(folder, "store", `checkpoint.sqlite${suffix}`));
  const refused = await akasa("repair", folder).finished;
  assert.notEqual(refused.exitCode, 0);
  assert.match(refused.errors, /no row of the database is readable, so nothing was changed/);
  assert.match((await akasa("repair", folder, "--force").finished).output, /the whole database/);
  await assertOthersAreServed(folder);
});

for (const kind of ["offline", "automatic"]) {
  scenario(
    `after an ${kind} repair of the stream counters, a new stream does not get the messages of an old stream`,
    async () => {
      const folder = await filled("stopped");
      overwrite(join(folder, "store", "checkpoint.sqlite"), '"lastId"');
      if (kind === "offline")
        assert.match((await akasa("repair", folder).finished).output, /definitions of streams or queues.*: 1/);
      const streams = { history: { filter: "news" }, fresh: { filter: "fresh" } };
      await using running = await startRunningBroker({ durability: "local", data_dir: folder, streams });
      const client = await RawClient.connected(running, 5);
      await client.publishAcked("fresh", "first", { qos: 1 });
      for (const [name, length] of Object.entries({ fresh: 5, history: 40_000 })) {
        await client.subscribe(`$stream/${name}@earliest`);
        assert.equal((await client.receive()).payload.length, length);
      }
    },
  );
}

scenario("repair refuses a running broker, and a cluster node unless it is forced", async () => {
  const folder = await filled("stopped");
  const store = await DiskStore.open(folder);
  await store.attachTo({ log: 7n, position: 100 });
  assert.match((await akasa("repair", folder).finished).errors, /another process uses/);
  await store.close();
  assert.match((await akasa("repair", folder).finished).errors, /belongs to a cluster node/);
  assert.deepEqual(readdirSync(folder).toSorted(), ["FORMAT", "RESERVE", "store"]);
  assert.match((await akasa("repair", folder, "--force").finished).output, /Nothing was lost/);
});

scenario("repair replaces a missing or corrupt FORMAT file, and loses nothing", async () => {
  const folder = await filled("stopped");
  const format = join(folder, "FORMAT");
  writeFileSync(join(folder, "store", "LOCK"), "x".repeat(4096));
  for (const damage of [() => rmSync(format), () => writeFileSync(format, Buffer.alloc(28))]) {
    damage();
    assert.match(await repair(folder), /Nothing was lost/);
  }
  await assertOthersAreServed(folder);
});

scenario("repair saves a directory of format 3 that is too corrupt to be migrated", async () => {
  const folder = await filled("stopped");
  {
    // These messages fill blocks of their own.
    await using running = await start(folder);
    const publisher = await RawClient.connected(running, 5);
    for (const name of ["a", "b", "c"]) {
      const payload = Buffer.concat([randomBytes(4000), Buffer.from(`value ${name}`), randomBytes(4000)]);
      await publisher.publishAcked(`a/${name}`, payload, { qos: 1, retain: true });
    }
  }
  await convertToLevelDb(folder);
  const table = readdirSync(join(folder, "db")).find((name) => name.endsWith(".ldb")) ?? "";
  {
    await using _ = await openLevelDb(folder);
    assert.match((await akasa("repair", folder).finished).errors, /another process uses/);
  }
  const damaged = overwrite(join(folder, "db", table), "value b");
  assert.match(await repair(folder), new RegExp(`parts of ${table}`));
  const [originals = ""] = readdirSync(join(folder, "corrupt"));
  assert.ok(readFileSync(join(folder, "corrupt", originals, "db", table)).equals(damaged));
  await assertOthersAreServed(folder);
});

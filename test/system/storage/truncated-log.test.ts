// A broker whose commit log has lost its end starts with the earlier data, and reports the loss to monitoring.
import assert from "node:assert/strict";
import { cpSync, readdirSync, readFileSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { DiskStore } from "../../../src/storage/store/mod.ts";
import { startTestApi } from "../../kit/api-under-test.ts";
import { akasaMain } from "../../kit/akasa-main.ts";
import { RawClient, run, temporaryFolder } from "../../kit/mod.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

/** Returns the data directory of a crashed broker, whose log ends inside the second of two retained messages. */
async function truncated(): Promise<{ data_dir: string; lostBytes: number }> {
  const original = temporaryFolder("truncated");
  await using running = await startRunningBroker({ durability: "local", data_dir: original });
  const publisher = await RawClient.connected(running, 5);
  for (const topic of ["bystander", "victim"]) await publisher.publishAcked(topic, "on", { qos: 1, retain: true });
  // The high-water mark follows a commit within a second.
  return await eventually(async () => {
    const data_dir = temporaryFolder("truncated");
    cpSync(original, data_dir, { recursive: true, filter: (path) => !path.endsWith("RESERVE") });
    const store = join(data_dir, "store");
    const name = readdirSync(store).find((each) => each.startsWith("log-")) ?? assert.fail("there is no log");
    truncateSync(join(store, name), readFileSync(join(store, name)).indexOf("victim"));
    // A loss is reported only once, so a copy is opened.
    const copy = temporaryFolder("truncated");
    cpSync(data_dir, copy, { recursive: true });
    let lostBytes = 0;
    await (await DiskStore.open(copy, { onInterrupted: (write) => void (lostBytes = write.lostBytes ?? 0) })).close();
    assert.ok(lostBytes > 0, "the mark is behind");
    return { data_dir, lostBytes };
  });
}

async function reportsAfterStart(data_dir: string, shards: number): Promise<unknown> {
  await using api = await startTestApi({ durability: "local", data_dir, shards });
  assert.equal((await api.request("/retained/bystander")).status, 200);
  const { status, warnings } = (await (await fetch(`${api.admin.url}/health`)).json()) as Record<string, unknown>;
  const metrics = await (await fetch(`${api.admin.url}/metrics`)).text();
  return { status, warnings, lostBytes: Number(/^akasa_store_lost_bytes\S* (\d+)/m.exec(metrics)?.[1]) };
}

for (const shards of [1, 2]) {
  scenario(`/health and /metrics report a truncated commit log until a restart (shards: ${shards})`, async () => {
    const { data_dir, lostBytes } = await truncated();
    const warnings = ["store: acknowledged data was missing at startup"];
    assert.deepEqual(await reportsAfterStart(data_dir, shards), { status: "ok", warnings, lostBytes });
    assert.deepEqual(await reportsAfterStart(data_dir, shards), { status: "ok", warnings: undefined, lostBytes: 0 });
  });
}

scenario("export fails if acknowledged writes are missing from the commit log", async () => {
  const { data_dir } = await truncated();
  const { exitCode, errors } = await run(process.execPath, [akasaMain, "export", data_dir]).finished;
  assert.equal(exitCode, 1);
  assert.match(errors, /incomplete/);
});

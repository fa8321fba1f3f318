// The damage that a standalone broker leaves to its operator.
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { acknowledgeRepairs, readRepairReports } from "../../src/storage/archive/mod.ts";
import { DiskStore } from "../../src/storage/store/mod.ts";
import { temporaryFolder } from "../kit/mod.ts";
import { checkpointOf, pageOf, zero } from "./damaged-fleet.ts";
import { type RunningBroker, startRunningBroker } from "./running-broker.ts";
import { scenario } from "./scenario.ts";

type Use = (broker: RunningBroker["broker"]) => Promise<unknown>;

async function run(data_dir: string, use?: Use): Promise<void> {
  await using running = await startRunningBroker({ durability: "local", data_dir, streams: { log: { filter: "#" } } });
  await use?.(running.broker);
}

async function storeAfter(use?: Use): Promise<string> {
  const folder = temporaryFolder("stopped-repair");
  await run(folder, async (broker) => {
    await broker.publish({ topic: "secret", payload: "value", qos: 1, retain: true });
    await use?.(broker);
  });
  return folder;
}

const zeroIndex = (folder: string): void => zero(folder, pageOf(folder, "", "leaf", "runs_by_last"));

/** Changes every copy of a text, because unused parts of a page may hold an old copy. */
function overwrite(folder: string, text: string): void {
  const content = readFileSync(checkpointOf(folder));
  assert.ok(content.includes(text));
  for (let at = content.indexOf(text); at >= 0; at = content.indexOf(text)) content[at] = 1;
  writeFileSync(checkpointOf(folder), content);
}

async function assertStops(folder: string, reason: RegExp): Promise<void> {
  await assert.rejects(run(folder), reason);
  assert.equal(existsSync(join(folder, "corrupt")), false);
}

scenario("a repair that could bring deleted rows back stops", async () => {
  const folder = await storeAfter();
  // Without the schema and the pointer map, a used page looks like a free page.
  zero(folder, 0, 2);
  await assertStops(folder, /could bring deleted data back/);
});

scenario("a repair that could undo a purge stops", async () => {
  const folder = await storeAfter((broker) => broker.call("purgeStream", { name: "log", filter: "secret" }));
  // The copy of the definition shares a run with the rules, and outlasts them.
  overwrite(folder, '"filter"');
  await assertStops(folder, /could bring deleted data back/);
});

scenario("a repair that could resume a suspended tenant stops, and the entry is not skipped", async () => {
  const folder = await storeAfter((broker) => broker.call("suspendTenant", { tenant: "acme", suspended: true }));
  overwrite(folder, "suspended");
  await assertStops(folder, /could resume a suspended tenant/);
});

scenario("a standalone broker does not repair the store of a cluster node", async () => {
  const folder = await storeAfter();
  {
    await using store = await DiskStore.open(folder);
    await store.attachTo({ log: 7n, position: 100 });
  }
  zeroIndex(folder);
  await assertStops(folder, /belongs to a cluster node/);
});

scenario("the fourth repair within an hour waits for an acknowledgement, even after restarts", async () => {
  const folder = await storeAfter();
  for (const _ of [1, 2, 3]) {
    zeroIndex(folder);
    await run(folder);
  }
  zeroIndex(folder);
  await assert.rejects(run(folder), /3 times within an hour/);
  assert.equal((await acknowledgeRepairs(folder)).length, 3);
  await run(folder);
  assert.equal((await readRepairReports(folder)).length, 1);
});

import assert from "node:assert/strict";
import { once } from "node:events";
import { createReadStream, existsSync, readdirSync, symlinkSync, watch } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { exportText, importLines } from "../../../src/storage/archive/mod.ts";
import { startTestAdmin } from "../../kit/admin-under-test.ts";
import { startTestApi } from "../../kit/api-under-test.ts";
import { prop, RawClient, temporaryFolder } from "../../kit/mod.ts";
import { akasa } from "../kit/akasa-process.ts";
import { scenario } from "../kit/scenario.ts";

const kept = { cleanStart: false, properties: [[prop.sessionExpiryInterval, 1000]] } as const;

for (const shards of [1, 2]) {
  scenario(`a backup of a broker with shards: ${shards} that works is a whole broker again`, async () => {
    const folder = temporaryFolder("backup");
    const file = join(folder, "akasa.ndjson");
    {
      const durable = { durability: "local", data_dir: join(folder, "data") } as const;
      await using api = await startTestApi({ ...durable, shards });
      const reader = await RawClient.connected(api.admin, 5, { clientId: "reader", ...kept });
      await reader.subscribe("t/#", { qos: 1 });
      await reader.disconnect();
      const writer = await RawClient.connected(api.admin, 5);
      await writer.publishAcked("t/1", "first");
      await writer.publishAcked("state", "on", { retain: true });
      // Both are there before the backup begins; what comes meanwhile may be in it.
      await writer.publishAcked("t/1", "2");
      let published = 2;
      const stop = new AbortController();
      const busy = (async (): Promise<void> => {
        while (!stop.signal.aborted) await writer.publishAcked("t/1", String(++published));
      })();
      const words = ["--url", api.admin.url, "--key", api.keys.admin];
      const { exitCode, errors } = await akasa("backup", file, ...words).finished;
      assert.deepEqual([exitCode, errors], [0, ""]);
      stop.abort();
      await busy;
      assert.ok(published > 2);
    }
    const data_dir = join(folder, "restored");
    const counts = await importLines(data_dir, exportText(createReadStream(file)));
    assert.equal(counts.retainedMessages, 1);
    await using admin = await startTestAdmin({ durability: "local", data_dir });
    const reader = await RawClient.connected(admin, 5, { clientId: "reader", ...kept });
    assert.equal((await reader.receive()).payload.toString(), "first");
    assert.equal((await reader.receive()).payload.toString(), "2");
  });
}

scenario("backups can be kept in the data folder: the next one leaves them there", async () => {
  const data_dir = join(temporaryFolder("backup"), "data");
  await using api = await startTestApi({ durability: "local", data_dir });
  const files = ["backup-1.ndjson", "backup-2.ndjson"].map((name) => join(data_dir, name));
  for (const file of files) {
    const { exitCode, errors } = await akasa("backup", file, "--url", api.admin.url, "--key", api.keys.admin).finished;
    assert.deepEqual([exitCode, errors], [0, ""]);
  }
  assert.deepEqual(
    files.filter((file) => existsSync(file)),
    files,
  );
});

scenario("a backup that does not fit on the disk reports that, and leaves nothing behind", async () => {
  const folder = temporaryFolder("backup");
  const file = join(folder, "akasa.ndjson");
  // Every write there fails as on a full disk.
  symlinkSync("/dev/full", `${file}.unfinished`);
  await using api = await startTestApi({ durability: "local", data_dir: join(folder, "data") });
  const { exitCode, errors } = await akasa("backup", file, "--url", api.admin.url, "--key", api.keys.admin).finished;
  assert.deepEqual([exitCode, errors], [1, "akasa: ENOSPC: no space left on device, write\n"]);
  assert.deepEqual(readdirSync(folder), ["data"]);
});

scenario("an interrupted backup leaves nothing behind", async () => {
  const folder = temporaryFolder("backup");
  await using server = createServer((_, response) => void response.write("{")).listen(0, "127.0.0.1");
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const watcher = watch(folder);
  const backup = akasa("backup", join(folder, "akasa.ndjson"), "--url", url, "--key", "key");
  await once(watcher, "change");
  watcher.close();
  backup.signal("SIGINT");
  assert.equal((await backup.finished).exitCode, null);
  assert.deepEqual(readdirSync(folder), []);
});

scenario("a broker that stores nothing says so when it is asked for a backup", async () => {
  await using api = await startTestApi({ durability: "memory" });
  const { exitCode, errors } = await akasa("backup", "x", "--url", api.admin.url, "--key", api.keys.admin).finished;
  assert.deepEqual([exitCode, errors], [1, "akasa: durability is memory: the broker stores nothing\n"]);
});

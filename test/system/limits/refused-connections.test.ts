import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { startTestAdmin } from "../../kit/admin-under-test.ts";
import { RawClient, SkipTest, type Target } from "../../kit/mod.ts";
import { startAkasaProcess } from "../kit/akasa-process.ts";
import { scenario } from "../kit/scenario.ts";

async function connects(target: Target): Promise<boolean> {
  const client = await RawClient.open(target, 5);
  return (await client.connect().catch(() => null)) !== null;
}

scenario("/health warns while a broker-wide limit refuses connections, and not afterwards", async () => {
  await using admin = await startTestAdmin({ max_connections: 1 }, { manualClock: true });
  const warnings = async (): Promise<unknown> =>
    ((await (await fetch(`${admin.url}/health`)).json()) as { warnings?: unknown }).warnings;
  const first = await RawClient.connected(admin, 5);
  assert.equal(await warnings(), undefined);
  assert.equal(await connects(admin), false);
  assert.deepEqual(await warnings(), ["connections: new connections are refused; max_connections is reached"]);
  await first.disconnect();
  for (let second = 0; second < 7; second++) await admin.advance(1000);
  assert.equal(await warnings(), undefined);
});

scenario("the log warns when max_memory_bytes refuses a connection", async () => {
  await using broker = await startAkasaProcess("max_memory_bytes: 1000000\n");
  assert.equal(await connects({ ...broker, adopt: () => {} }), false);
  await broker.line(/(?=.*warn)(?=.*refusing new connections).*max_memory_bytes/i);
});

scenario("the open file limit refuses clients with a warning, and connected clients continue", async () => {
  if (spawnSync("prlimit", ["--version"]).status !== 0) throw new SkipTest("prlimit (util-linux) is missing");
  await using broker = await startAkasaProcess("max_connections: 10000\n", ["prlimit", "--nofile=128"]);
  using clients = new DisposableStack();
  const target: Target = { ...broker, adopt: (client) => void clients.use(client) };
  const first = await RawClient.connected(target, 5);
  for (let count = 0; await connects(target); count++) assert.ok(count < 128);
  await broker.line(/(?=.*warn)(?=.*refusing new connections).*open file limit/i);
  assert.equal((await first.publishAcked("t", "stored", { retain: true })).reasonCode, 0x10);
});

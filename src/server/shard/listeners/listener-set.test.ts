import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { systemClock } from "../../../foundation/base/mod.ts";
import { createConfig } from "../../../foundation/config/mod.ts";
import { startShard } from "../start-shard.ts";

test("a listener whose port was taken during a suspension reopens when the port is free", async () => {
  await using other = createServer();
  await once(other.listen(0, "127.0.0.1"), "listening");
  const { port } = other.address() as { port: number };
  await once(other.close(), "close");
  let skipped = 0;
  const clock = { ...systemClock, now: () => systemClock.now() + skipped };
  const listeners = { mqtt: { addr: `127.0.0.1:${port}` } };
  const config = createConfig({ listeners, auth: { enable: false }, durability: "memory" });
  await using broker = await startShard(config, { clock });
  await broker.moveClients({ clients: 0, references: {}, willDelayMilliseconds: 0 });
  await once(other.listen(port, "127.0.0.1"), "listening");
  await broker.moveClients(null);
  const whileTaken = broker.listeners.length;
  await once(other.close(), "close");
  skipped = 3000;
  await broker.moveClients(null);
  assert.deepEqual([whileTaken, broker.listeners[0]?.port], [0, port]);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLogger } from "../../../foundation/base/mod.ts";
import { createConfig } from "../../../foundation/config/mod.ts";
import { startShard } from "../start-shard.ts";

test("a memory limit below the broker's own usage is reported at startup: no client could connect", async () => {
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (message: string) => void warnings.push(message) };
  const config = { listeners: { mqtt: { addr: "127.0.0.1:0" } }, durability: "memory" } as const;
  await using _ = await startShard(createConfig({ ...config, max_memory_bytes: 1_000_000 }), { logger });
  assert.match(warnings.join("\n"), /^rejecting all connections: .*max_memory_bytes/m);
});

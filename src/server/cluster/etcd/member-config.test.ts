import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { systemClock } from "../../../foundation/base/mod.ts";
import { createConfig } from "../../../foundation/config/mod.ts";
import type { ClusterNodeConfig } from "../node/incarnation.ts";
import { hasMemberData, prepareMemberConfig } from "./member-config.ts";

test("a file of a desktop is not taken for the write-ahead log of an etcd member", async () => {
  const path = temporaryFolder("member");
  const log = join(path, "member", "wal");
  mkdirSync(log, { recursive: true });
  writeFileSync(join(log, ".DS_Store"), "");
  assert.equal(await hasMemberData(path), false);
  writeFileSync(join(log, "0000000000000000-0000000000000000.wal"), "");
  assert.equal(await hasMemberData(path), true);
});

test("a machine that no longer has its address names the remedy", async () => {
  const node = "203.0.113.77";
  const cluster = { nodes: [node], node, trusted_network: true };
  const config = createConfig({ data_dir: temporaryFolder("moved"), durability: "quorum", cluster });
  const expected = { code: "address_not_available", message: /restore the old address.*cluster leave/ };
  await assert.rejects(prepareMemberConfig(config as ClusterNodeConfig, node, systemClock), expected);
});

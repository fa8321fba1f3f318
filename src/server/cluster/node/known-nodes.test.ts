import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { test } from "node:test";
import { pollInterval } from "../../../../test/kit/poll-interval.ts";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { silentLogger } from "../../../foundation/base/mod.ts";
import { clusterCaFolderOf, clusterTlsOf, createConfig } from "../../../foundation/config/mod.ts";
import type { ClusterNodeConfig } from "./incarnation.ts";
import { nodeRecorder, withKnownNodes } from "./known-nodes.ts";

test("the first node finds the nodes that have joined since its configuration was written", async ({ signal }) => {
  const data_dir = temporaryFolder("known-nodes");
  mkdirSync(clusterCaFolderOf(data_dir), { recursive: true });
  const cluster = { nodes: ["a"], tls: clusterTlsOf(data_dir) };
  const config = createConfig({ data_dir, durability: "quorum", cluster }) as ClusterNodeConfig;
  nodeRecorder({ config, logger: silentLogger })(["a", "b", "c"].map((name) => ({ name, hasLeft: name === "b" })));
  while (!signal.aborted && (await withKnownNodes(config)).cluster.nodes.length === 1) await pollInterval();
  assert.deepEqual((await withKnownNodes(config)).cluster.nodes, ["a", "c"]);
});

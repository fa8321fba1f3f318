import assert from "node:assert/strict";
import { it, type TestContext } from "node:test";
import { createConfig, loadConfig } from "./load-config.ts";
import { memoryBudget, memoryWarning } from "./memory-budget.ts";

const mebibyte = 1024 * 1024;

function limitMemory(context: TestContext, mebibytes: number): void {
  context.mock.method(process, "constrainedMemory", () => mebibytes * mebibyte);
}

for (const [mebibytes, shards] of [
  [192, 1],
  [256, 1],
  [512, 1],
  [512, 2],
  [1024, 4],
] as const) {
  it(`the default limits of ${shards} shard(s) fit into a container with ${mebibytes} MiB`, (context) => {
    limitMemory(context, mebibytes);
    const config = createConfig({ shards });
    assert.equal(memoryWarning(config), null);
    assert.ok(shards * config.max_retained_bytes + 2 * config.max_queued_bytes < (mebibytes * mebibyte) / 2);
    assert.ok(config.max_packet_size_server >= mebibyte);
  });
}

it("a limit that is too small for the shards is reported with the memory that they need", (context) => {
  limitMemory(context, 256);
  const warning = memoryWarning(createConfig({ shards: 2 }));
  assert.match(warning?.message ?? "", /too small to run safely.*fewer shards/);
  assert.deepEqual(warning?.fields, { limitMiB: 256, requiredMiB: 384, shards: 2 });
});

it("shards: auto starts no more shards than fit", (context) => {
  limitMemory(context, 256);
  assert.equal(memoryBudget(createConfig({ shards: "auto" })).shards, 1);
});

it("shards: auto on a cluster node leaves memory for etcd and for a failover", (context) => {
  limitMemory(context, 1024);
  const cluster = { nodes: ["127.0.0.1"] };
  const config = createConfig({
    shards: "auto",
    durability: "quorum",
    cluster,
    listeners: { mqtt: { addr: "127.0.0.1:0" } },
  });
  assert.equal(memoryBudget(config).shards, 1);
  assert.equal(memoryBudget({ ...config, shards: 3 }).shards, 3);
});

it("limits that the file or the environment sets keep their values, with a warning if they do not fit", (context) => {
  limitMemory(context, 256);
  const text = "max_packet_size_server: 16777216\nmax_retained_bytes: 500000000\n";
  const { config } = loadConfig({ text, env: { AKASA_MAX_CONNECT_BYTES: "67108864" } });
  assert.deepEqual(
    [config.max_packet_size_server, config.max_retained_bytes, config.max_connect_bytes],
    [16_777_216, 500_000_000, 67_108_864],
  );
  assert.match(memoryWarning(config)?.message ?? "", /^configured limits exceed the memory limit/);
});

it("a container with 1 GiB keeps the fixed defaults", (context) => {
  limitMemory(context, 1024);
  const config = createConfig();
  assert.deepEqual([config.max_packet_size_server, config.max_output_burst_bytes], [16 * mebibyte, 64 * mebibyte]);
});

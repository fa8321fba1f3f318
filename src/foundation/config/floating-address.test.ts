import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterConfig } from "./config.ts";
import { createConfig } from "./load-config.ts";

function clusterWith(settings: Partial<ClusterConfig>): ClusterConfig {
  const cluster = { nodes: ["127.0.0.1", "127.0.0.2"], ...settings };
  return createConfig({ durability: "quorum", cluster }).cluster ?? assert.fail();
}

test("a floating address changes only the keys that are not set", () => {
  const cluster = clusterWith({ floating_address: "192.0.2.10", lease_seconds: 3 });
  assert.deepEqual(
    [cluster.lease_seconds, cluster.drain_delay_seconds, cluster.server_reference],
    [3, 0, "192.0.2.10"],
  );
  assert.equal(clusterWith({}).drain_delay_seconds, 8);
});

test("a floating address with a prefix length is refused", () => {
  assert.throws(() => clusterWith({ floating_address: "192.0.2.10/24" }), /cluster\.floating_address: expected host/);
});

test("a witness needs an address that no node has", () => {
  for (const node of [null, "127.0.0.2:7883"])
    assert.throws(() => clusterWith({ witness: true, node }), /cluster\.node: expected the address of the witness/);
  assert.equal(clusterWith({ witness: true, node: "127.0.0.3" }).witness, true);
});

test("a witness is refused with an external etcd", () => {
  const settings = { witness: true, node: "127.0.0.3", etcd: ["http://127.0.0.1:2379"] };
  assert.throws(() => clusterWith(settings), /cluster\.witness: expected false/);
});

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";
import { createConfig, loadConfig } from "./load-config.ts";
import { etcdUrls, parseNodeAddress } from "./cluster-addresses.ts";

const file = join(temporaryFolder("cluster-list"), "akasa.yaml");

test("a cluster can be the list of its machines, each with an etcd, and variables say the rest", () => {
  writeFileSync(file, "durability: quorum\ncluster: [a.example.com, 'b.example.com:7000', '[::1]']\n");
  const env = { AKASA_CLUSTER_TRUSTED_NETWORK: "true", AKASA_CLUSTER_NODE: "a.example.com" };
  const { cluster } = loadConfig({ file, env }).config;
  assert.ok(cluster !== null);
  assert.equal(cluster.node, "a.example.com");
  const addresses = cluster.nodes.map(parseNodeAddress).map((address) => `${address?.host} ${address?.port}`);
  assert.deepEqual(addresses, ["a.example.com 7883", "b.example.com 7000", "::1 7883"]);
  assert.deepEqual(etcdUrls(cluster), ["http://a.example.com:7884", "http://b.example.com:7001", "http://[::1]:7884"]);
});

test("a list of machines that may not speak openly is refused with what is missing", () => {
  const settings = { durability: "quorum", cluster: ["a.example.com", "b.example.com"] } as const;
  assert.throws(() => createConfig(settings), /cluster\.tls: missing.*trusted_network: true/);
  const wrong = { durability: "quorum", cluster: ["127.0.0.1", "http://b"] } as const;
  assert.throws(() => createConfig(wrong), /cluster\.nodes: expected host or host:port in entry 2/);
});

test("nodes on one machine must leave ports free for their etcd, unless they use an external one", () => {
  const nodes = ["127.0.0.1:7881", "127.0.0.1:7883"];
  const tooClose = /cluster\.nodes: 127\.0\.0\.1:7881 and 127\.0\.0\.1 are too close/;
  assert.throws(() => createConfig({ durability: "quorum", cluster: nodes }), tooClose);
  assert.throws(() => createConfig({ durability: "quorum", cluster: ["127.0.0.1:65534"] }), /too high/);
  createConfig({ durability: "quorum", cluster: ["127.0.0.1:7880", "127.0.0.1:7883"] });
  createConfig({ durability: "quorum", cluster: { nodes, etcd: ["http://127.0.0.1:2379"] } });
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { createConfig } from "../../../foundation/config/mod.ts";
import { ownName } from "./cluster-connection.ts";

const nodes = ["a.example:7883", "b.example:7883"];

function nameOf(hosts: Readonly<Record<string, string>>, node: string | null = null): Promise<string> {
  const { cluster } = createConfig({ durability: "quorum", cluster: { nodes, node, trusted_network: true } });
  return ownName(cluster ?? assert.fail(), (host) => Promise.resolve(hosts[host]?.split(" ") ?? []));
}

for (const node of [null, "a.example:7883"]) {
  test(`a node whose name leads to itself alone says so, with cluster.node ${node}`, async () => {
    const hosts = { "a.example": "127.0.1.1", "b.example": "192.0.2.2" };
    await assert.rejects(nameOf(hosts, node), /a\.example resolves to 127\.0\.1\.1 on this machine.*\/etc\/hosts/);
  });
}

test("so does one that is not among the first nodes", async () => {
  await assert.rejects(
    nameOf({ "a.example": "192.0.2.1", "c.example": "127.0.1.1" }, "c.example"),
    /c\.example resolves to 127/,
  );
});

test("nodes that are all on one machine may have such names", async () => {
  const hosts = { "a.example": "127.0.1.1", "b.example": "127.0.1.2" };
  assert.equal(await nameOf(hosts, "b.example:7883"), "b.example");
});

import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { SkipTest, temporaryFolder } from "../../kit/mod.ts";
import { type ClusterSite, eventually, oneMachine, TestCluster } from "./cluster-processes.ts";

const text = `from: [in]\nto: { topic: '"out"' }\n`;

it("a surviving node completes the rename of a failed node, and the flow writes its backlog", async (context) => {
  const folder = temporaryFolder("cluster-flow-rename");
  const path = (node: number, file = ""): string => join(folder, String(node), file);
  for (const node of [0, 1, 2]) {
    mkdirSync(path(node));
    writeFileSync(path(node, "old.yaml"), text);
  }
  const site = await oneMachine(3);
  const at: ClusterSite["at"] = (node, argv) =>
    node === null ? argv : ["env", `AKASA_FLOWS_DIR=${path(node)}`, ...argv];
  await using cluster = await TestCluster.start({ ...site, at }, 5).catch((error: unknown) => {
    if (!(error instanceof SkipTest)) throw error;
    context.skip(error.message);
    return null;
  });
  await cluster?.inTime(async () => {
    const api = (route: string, body?: object): Promise<Response> =>
      fetch(`http://${site.http}/api/v1${route}`, {
        headers: { authorization: `Bearer ${cluster.key}`, "content-type": "application/json" },
        ...(body && { method: "POST", body: JSON.stringify(body) }),
      });
    await using client = await cluster.client(0);
    const written = new Set<string>();
    client.client.on("message", (_topic, payload) => void written.add(String(payload)));
    await client.client.subscribeAsync("out", { qos: 1 });
    await eventually(async () => assert.match(await (await api("/flows")).text(), /"running"/));

    // The last node has the API.
    const renaming = api("/flows/old/rename", { to: "new" }).catch(() => null);
    while (!existsSync(path(2, "new.yaml"))) await turn();
    await cluster.kill(2);
    assert.equal(await renaming, null);
    const payloads = ["1", "2", "3"];
    for (const payload of payloads) await eventually(() => client.client.publishAsync("in", payload, { qos: 1 }));

    await eventually(() => {
      for (const node of [0, 1]) {
        assert.ok(!existsSync(path(node, "old.yaml")));
        assert.equal(readFileSync(path(node, "new.yaml"), "utf8"), text);
      }
      assert.deepEqual([...written].toSorted(), payloads);
    });
  });
});

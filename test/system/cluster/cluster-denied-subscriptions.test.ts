import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "../../kit/mod.ts";
import { pollInterval } from "../../kit/poll-interval.ts";
import { scenario } from "../kit/scenario.ts";
import { type ClusterSite, oneMachine, TestCluster } from "./cluster-processes.ts";

scenario(
  "a node that adopts an offline session in a failover reports its denied subscription",
  async () => {
    const file = join(temporaryFolder("cluster-denied"), "acl");
    writeFileSync(file, "allow all #\n");
    const at: ClusterSite["at"] = (node, argv) => (node === null ? argv : ["env", `AKASA_ACL_FILE=${file}`, ...argv]);
    const site = { ...(await oneMachine(3)), at };
    await using nodes = await TestCluster.start(site, 3);
    const deniedFilters = async (): Promise<string[]> => {
      const headers = { authorization: `Bearer ${nodes.key}` };
      const response = await fetch(`http://${site.http}/api/v1/losses`, { headers });
      const { items = [] } = (await response.json()) as { items?: { samples: { topic: string }[] }[] };
      return items.flatMap(({ samples }) => samples.map(({ topic }) => topic));
    };
    await nodes.inTime(async () => {
      const { client } = await nodes.client(0, { clientId: "offline" });
      await client.subscribeAsync(["allowed", "withdrawn"], { qos: 1 });
      await client.endAsync();
      await nodes.kill(0);
      writeFileSync(file, "deny subscribe withdrawn\nallow all #\n");
      while ((await deniedFilters()).length === 0) await pollInterval();
      assert.deepEqual(await deniedFilters(), ["withdrawn"]);
    });
  },
  { within: 180_000 },
);

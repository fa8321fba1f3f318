// Runs a cluster of the last release from the repository's history, and starts this release on its data and its etcd.
// Only in the full tier: a defect of the old release must not fail the checks of a change.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import type { IClientOptions } from "mqtt";
import { cliFile } from "../../../scripts/compatibility/source-layout.ts";
import { ClusterMachines, loopbackMachines } from "../../kit/cluster-machines.ts";
import { SkipTest, temporaryFolder } from "../../kit/mod.ts";
import { eventually } from "../../system/cluster/cluster-processes.ts";
import { MqttJs } from "../../system/kit/mqttjs-client.ts";
import { scenario } from "../../system/kit/scenario.ts";

const release = "d8ace9a0";
const root = join(import.meta.dirname, "../../..");

/** One node always stops cleanly. `TEST_STOP=SIGTERM` stops the other nodes cleanly too. */
const stopSignal = process.env["TEST_STOP"] === "SIGTERM" ? "SIGTERM" : "SIGKILL";

/** The time that a client has to return before its will is published, because the release has stored no Keep Alive. */
const willGraceMilliseconds = 90_000;

/** Larger than one part of a log record. */
const large = "x".repeat(600_000);

/** Returns the entry point of the release. */
function checkOutRelease(): string {
  const folder = temporaryFolder("release");
  const archive = join(folder, "release.tar");
  if (spawnSync("git", ["archive", "--output", archive, release, "src", "package.json"], { cwd: root }).status !== 0) {
    throw new SkipTest(`the git history does not contain commit ${release}`);
  }
  assert.equal(spawnSync("tar", ["-xf", archive], { cwd: folder }).status, 0);
  symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
  return cliFile(folder, "main.ts");
}

scenario(
  `the sessions, queues, wills and retained messages of a ${release} cluster survive the upgrade`,
  async () => {
    const folder = temporaryFolder("released-data");
    const main = checkOutRelease();
    await using machines = await ClusterMachines.start(await loopbackMachines(3), {
      folder,
      logs: join(folder, "logs"),
      ownEtcd: true,
      leaseSeconds: 10,
      startSeconds: 120,
      settings: { transport: "node" },
      firstStart: () => ({ main }),
    });
    const connect = (node: number, clientId: string, more: IClientOptions = {}): Promise<MqttJs> => {
      const options = { clientId, clean: false, properties: { sessionExpiryInterval: 3600 }, ...more };
      return eventually(() => MqttJs.connected(machines.endpointOf(node), 5, options));
    };
    const nodes = machines.numbers;
    for (const node of nodes) {
      const { client } = await connect(node, `reader-${node}`);
      await client.subscribeAsync(["queue", "will"], { qos: 2 });
      await client.endAsync();
    }
    const queued: string[] = [];
    const publish = async (node: number, round: string): Promise<void> => {
      const { client } = await connect(node, "writer");
      for (const text of [`${round} ${node}`, large]) {
        await client.publishAsync("queue", text, { qos: 2 });
        queued.push(text);
      }
      await client.publishAsync(`kept/${node}`, round, { qos: 1, retain: true });
      await client.publishAsync("kept/deleted", round === "first" ? round : "", { qos: 1, retain: true });
      await client.endAsync();
    };
    for (const node of nodes) await publish(node, "first");
    await machines.end(2, "node", "SIGTERM");
    const will = { topic: "will", payload: Buffer.from("gone"), qos: 2, retain: false } as const;
    await using _ = await connect(0, "mourned", { will });
    // The stopped node has these changes only in the log.
    for (const node of [0, 1]) await publish(node, "second");
    await Promise.all(nodes.map((node) => machines.end(node, "node", stopSignal)));

    for (const node of nodes) machines.run(node, "node");
    await Promise.all(nodes.map((node) => machines.listens(node)));
    await using writer = await connect(2, "writer");
    await writer.client.publishAsync("queue", "after", { qos: 2 });
    const brief = (texts: readonly string[]): string[] => texts.map((text) => (text === large ? "large" : text));
    for (const node of nodes) {
      await using reader = await connect((node + 1) % nodes.length, `reader-${node}`);
      const received = await reader.receive(queued.length + 2, willGraceMilliseconds + 30_000);
      const textsOf = (name: string): string[] =>
        received.filter(({ topic }) => topic === name).map(({ text }) => text);
      assert.deepEqual(brief(textsOf("queue")), brief([...queued, "after"]));
      assert.deepEqual(textsOf("will"), ["gone"]);
      await reader.client.subscribeAsync("kept/#", { qos: 1 });
      await writer.client.publishAsync("kept/end", "", { qos: 1 });
      const retained = (await reader.receive(4)).map(({ topic, text }) => `${topic} ${text}`);
      assert.deepEqual(retained.toSorted(), ["kept/0 second", "kept/1 second", "kept/2 first", "kept/end "]);
    }
  },
  { within: 400_000 },
);

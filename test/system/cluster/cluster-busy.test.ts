// Stalls the main thread of an embedded node, and observes the node from a peer in another process.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, test, type TestContext } from "node:test";
import { createBroker } from "../../../src/mod.ts";
import { silentLogger } from "../../../src/foundation/base/mod.ts";
import { SkipTest, temporaryFolder } from "../../kit/mod.ts";
import { eventually, oneMachine, TestCluster } from "./cluster-processes.ts";

const leaseSeconds = 3;

/** Blocks this thread. Between short waits it runs briefly, like a thread on a heavily loaded machine. */
function stall(milliseconds: number, waitMilliseconds: number): void {
  const cell = new Int32Array(new SharedArrayBuffer(4));
  for (const end = performance.now() + milliseconds; performance.now() < end;) {
    Atomics.wait(cell, 0, 0, waitMilliseconds);
    for (const { user } = process.threadCpuUsage(); process.threadCpuUsage().user < user + 10_000;);
  }
}

test(
  "a busy node keeps its lease, and a blocked node is evicted",
  { timeout: 200_000 },
  async (context: TestContext) => {
    const site = await oneMachine(2);
    const cluster = await TestCluster.start(site, leaseSeconds, 1).catch((error: unknown) => {
      if (!(error instanceof SkipTest)) throw error;
      context.skip(error.message);
      return null;
    });
    if (cluster === null) return;
    after(() => cluster[Symbol.asyncDispose]());
    const [, node = ""] = site.nodes;
    await cluster.command("join", node);
    const errors: string[] = [];
    await using broker = createBroker(
      {
        listeners: { mqtt: { addr: "127.0.0.1:0" } },
        durability: "quorum",
        data_dir: join(temporaryFolder("busy"), "data"),
        cluster: { nodes: site.nodes, node, etcd: [`http://${site.etcd}`], lease_seconds: leaseSeconds },
      },
      { logger: { ...silentLogger, error: (message) => void errors.push(message) } },
    );
    await broker.start();
    await eventually(async () => assert.deepEqual(await cluster.sessionsOf(), [[0], [1]]));
    const isEvicted = (): boolean => errors.some((message) => message.includes("evicted"));

    stall(3 * leaseSeconds * 1000, 100);
    assert.deepEqual(await cluster.sessionsOf(), [[0], [1]]);
    assert.equal(isEvicted(), false);

    stall(1, 3 * leaseSeconds * 1000);
    await cluster.node(0).process.line(/node is down; taking over its sessions/);
    await eventually(() => assert.ok(isEvicted()));
  },
);

import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it, type TestContext } from "node:test";
import { SkipTest, temporaryFolder } from "../../kit/mod.ts";
import { type ClusterSite, eventually, oneMachine, TestCluster } from "./cluster-processes.ts";

const preloads = ["ahead-clock.ts", "other-build.ts", "pretend-release.ts"].map(
  (name) => new URL(`../../kit/${name}`, import.meta.url).href,
);

describe("a node that does not fit to the others", () => {
  let cluster: TestCluster | null = null;
  let reason = "";
  /** Of the nodes that are started from now on. */
  let variables: readonly string[] = [];

  const at: ClusterSite["at"] = (node, [program = "", ...words]) => {
    if (node === null) return [program, ...words];
    return ["env", ...variables, program, ...preloads.flatMap((url) => ["--import", url]), ...words];
  };

  before(async () => {
    try {
      cluster = await TestCluster.start({ ...(await oneMachine(3)), at }, 10);
      await using away = await cluster.client(0, { clientId: "away" });
      await away.client.subscribeAsync("news", { qos: 2 });
    } catch (error) {
      if (!(error instanceof SkipTest)) throw error;
      reason = error.message;
    }
  });
  after(() => cluster?.[Symbol.asyncDispose]());

  /** A message waits for a session of the first node meanwhile, and is there afterwards. */
  const test = (name: string, body: (nodes: TestCluster) => Promise<void>): void =>
    void it(name, async (context: TestContext) => {
      const nodes = cluster;
      if (nodes === null) return context.skip(reason);
      return nodes.inTime(async () => {
        {
          await using publisher = await nodes.client(1);
          await publisher.client.publishAsync("news", name, { qos: 2 });
        }
        await body(nodes);
        await using back = await nodes.client(0, { clientId: "away" });
        assert.equal((await back.next()).text, name);
        // Its answer is behind the acknowledgement of the message.
        await back.client.publishAsync("nobody", "", { qos: 2 });
      });
    });

  const othersTell = (nodes: TestCluster, why: RegExp): Promise<void> =>
    eventually(async () => assert.match(await nodes.command("status", "--json"), why));

  test("waits while its clock is a minute off, and both sides say so", async (nodes) => {
    await nodes.node(0).process.stop();
    variables = ["TEST_AHEAD_MILLISECONDS=60000"];
    const why = /the clock of this machine is \d+ s ahead of/;
    await nodes.launch(0).line(why);
    await othersTell(nodes, why);
    await nodes.node(0).process.stop();
    variables = [];
    await nodes.startNode(0);
  });

  test("ends if another machine runs as the same node, and both sides say so", async (nodes) => {
    const first = nodes.node(0);
    const about = JSON.stringify({ machine: "another one" });
    variables = [`TEST_NODE_ABOUT=${about}`, `AKASA_DATA_DIR=${join(temporaryFolder("twin"), "data")}`];
    const { output, errors } = await nodes.launch(0).finished;
    nodes.nodes[0] = first;
    assert.match(output + errors, /is already running/);
    await othersTell(nodes, /is already running/);
  });

  test("runs beside them if only its version is newer", async (nodes) => {
    variables = [`TEST_NODE_ABOUT=${JSON.stringify({ version: "98.0.0" })}`];
    await nodes.node(0).process.stop();
    await nodes.startNode(0);
    await othersTell(nodes, /98\.0\.0/);
  });

  test("waits if it speaks a newer format, until the others are upgraded too", async (nodes) => {
    variables = ["TEST_NODE_RELEASE=later"];
    const why = /the cluster uses wire version \d+, but this node supports \d+; first upgrade all nodes/;
    for (const node of [0, 1]) {
      await nodes.node(node).process.stop();
      await nodes.launch(node).line(why);
    }
    await othersTell(nodes, why);
    await nodes.node(2).process.stop();
    await nodes.startNode(2);
  });
});

import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { it, type TestContext } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { askEtcd } from "../../kit/etcd.ts";
import { SkipTest, temporaryFolder } from "../../kit/mod.ts";
import { type ClusterSite, eventually, oneMachine, TestCluster } from "./cluster-processes.ts";

const text = `from: [in]\nto: { topic: '"out"' }\n`;

/** Appends the URL of each loaded module to the file `loaded` beside it. */
const listing = `
import { appendFileSync } from "node:fs";
import { registerHooks } from "node:module";
registerHooks({
  load(url, context, next) {
    appendFileSync(import.meta.dirname + "/loaded", url + "\\n");
    return next(url, context);
  },
});
`;

interface FlowCluster {
  readonly cluster: TestCluster;
  readonly site: ClusterSite;
  /** A path relative to the flows directory of a node. */
  readonly path: (node: number, file?: string) => string;
  /** Sends a request to the last node, which alone has the API. */
  readonly api: (route: string, body?: object) => Promise<Response>;
}

/** Runs a test once a flow is running. @param nodes the files of each node, relative to its flows directory */
async function withCluster(
  context: TestContext,
  nodes: readonly Readonly<Record<string, string>>[],
  test: (started: FlowCluster) => Promise<void>,
): Promise<void> {
  const folder = temporaryFolder("cluster-flow-rename");
  const path = (node: number, file = ""): string => join(folder, String(node), "flows", file);
  for (const [node, files] of nodes.entries()) {
    for (const [file, content] of Object.entries(files)) {
      mkdirSync(dirname(path(node, file)), { recursive: true });
      writeFileSync(path(node, file), content);
    }
  }
  const site = await oneMachine(nodes.length);
  const at: ClusterSite["at"] = (node, argv) => {
    if (node === null) return argv;
    const hook = path(node, "../hook.mjs");
    const options = existsSync(hook) ? [`NODE_OPTIONS=--import=${hook}`] : [];
    return ["env", `AKASA_FLOWS_DIR=${path(node)}`, ...options, ...argv];
  };
  await using cluster = await TestCluster.start({ ...site, at }, 5).catch((error: unknown) => {
    if (!(error instanceof SkipTest)) throw error;
    context.skip(error.message);
    return null;
  });
  await cluster?.inTime(async () => {
    const api: FlowCluster["api"] = (route, body) =>
      fetch(`http://${site.http}/api/v1${route}`, {
        headers: { authorization: `Bearer ${cluster.key}`, "content-type": "application/json" },
        ...(body && { method: "POST", body: JSON.stringify(body) }),
      });
    await eventually(async () => assert.match(await (await api("/flows")).text(), /"running"/));
    await test({ cluster, site, path, api });
  });
}

/** The response to a rename, once the flow has stopped moving between the nodes of the new cluster. */
function refusalOf(api: FlowCluster["api"]): Promise<string> {
  return eventually(async () => {
    const response = await (await api("/flows/old/rename", { to: "new" })).text();
    assert.doesNotMatch(response, /being moved|no flow named/);
    return response;
  });
}

const plain = { "old.yaml": text };

it("a surviving node completes the rename of a failed node, and the flow writes its backlog", (context) =>
  withCluster(context, [plain, plain, plain], async ({ cluster, path, api }) => {
    await using client = await cluster.client(0);
    const written = new Set<string>();
    client.client.on("message", (_topic, payload) => void written.add(String(payload)));
    await client.client.subscribeAsync("out", { qos: 1 });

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
  }));

it("the rename of a flow with a literal secret is refused before anything is recorded in etcd", (context) => {
  const files = { "old.yaml": `from: [in]\nsteps: [{ select: { token: '"hunter2"' } }]\nto: { topic: '"out"' }\n` };
  return withCluster(context, [files, files], async ({ site, api }) => {
    const response = await refusalOf(api);
    assert.match(response, /cannot rename old: steps\.0\.select\.token looks like a secret/);
    assert.doesNotMatch(response, /hunter2/);
    const record = await askEtcd(site, "kv/range", { key: btoa("akasa/flow-renames") });
    assert.deepEqual(Object.keys(record as object), ["header"]);
  });
});

const decoding = (schema: string): string => `${text}steps: [{ decode: { protobuf: ${schema} } }]\n`;
const withSchema = (schema: string): Record<string, string> => ({
  "old.yaml": decoding(schema),
  [schema]: 'syntax = "proto3"; message Reading { int32 celsius = 1; }',
});

for (const [difference, first] of [
  ["has another path for its schema", withSchema("../original/a.proto")],
  ["lacks its schema", { "old.yaml": decoding("../akasa-files/a.proto"), "other.yaml": text }],
] as const) {
  it(`the rename of a flow is refused if a node ${difference}`, (context) =>
    withCluster(context, [first, withSchema("../akasa-files/a.proto")], async ({ path, api }) => {
      await eventually(async () => assert.match(await (await api("/cluster")).text(), /flows\/old/));
      assert.match(await refusalOf(api), /cannot rename old: its file or its schema has configuration drift/);
      assert.deepEqual(
        readdirSync(path(1)).filter((file) => file.endsWith(".yaml")),
        ["old.yaml"],
      );
    }));
}

it("a node without an HTTP listener does not load the API while no flow is being renamed", (context) =>
  withCluster(context, [{ ...plain, "../hook.mjs": listing }, plain], async ({ cluster, path }) => {
    await cluster.node(0).process.stop();
    const loaded = readFileSync(path(0, "../loaded"), "utf8");
    assert.match(loaded, /\/admin\/cli\//);
    assert.ok(!loaded.includes("/admin/http/"));
  }));

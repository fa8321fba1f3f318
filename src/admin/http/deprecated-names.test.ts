import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { fastify } from "fastify";
import { startTestApi } from "../../../test/kit/api-under-test.ts";
import { temporaryFolder } from "../../../test/kit/mod.ts";
import type { Broker } from "../../server/broker/mod.ts";
import { addClusterRoutes } from "./routes/cluster-routes.ts";
import { addFlowRoutes } from "./routes/flow-routes.ts";

describe("renamed API fields are returned under the new and the deprecated name", () => {
  it("in cluster responses", async () => {
    const common = { state: "running", isReachable: true, clients: 0, version: "1", clockAheadSeconds: 0 };
    const storage = { ...common, name: "a", stores: true, sessionsOf: ["a", "b"], shards: 2, behind: 7 };
    const stateless = { ...common, name: "b", stores: false, sessionsOf: [], shards: 0, behind: 0 };
    const cluster = {
      node: "a",
      obstacle: "disk full",
      obstacleCause: "full",
      leader: null,
      etcdRestarts: 0,
      refused: [],
    };
    const app = fastify();
    addClusterRoutes(app, {
      cluster: { ...cluster, nodes: [storage, stateless] },
      changeCluster: async () => ({ nodes: ["a"], etcd: [], heir: "a" }),
    } as unknown as Broker);
    const status: unknown = (await app.inject("/cluster")).json();
    const removal: unknown = (await app.inject({ method: "DELETE", url: "/cluster/nodes/b" })).json();
    await app.close();
    assert.partialDeepStrictEqual(status, {
      ...cluster,
      unreadyMessage: "disk full",
      unreadyReason: "full",
      nodes: [
        { ...storage, role: "storage", ownedSlots: ["a", "b"], lag: 7 },
        { ...stateless, role: "stateless", ownedSlots: [], lag: 0 },
      ],
    });
    assert.deepEqual(removal, { nodes: ["a"], etcd: [], newOwner: "a", heir: "a" });
  });

  it("in rule files", async () => {
    const file = join(temporaryFolder("deprecated-names"), "limit.yaml");
    writeFileSync(file, "filter: plant/#\n");
    await using api = await startTestApi({ hooks: [{ module: "akasa:rule", options: { file } }] });
    assert.partialDeepStrictEqual(await api.json("/rules"), {
      items: [{ file: { kind: "expressions", isText: true } }],
    });
  });

  it("in explanations", async () => {
    await using api = await startTestApi();
    const body = { action: "publish", clientId: "a", topic: "t" };
    const { params, about, notes, remarks } = await api.json("/explain", {
      method: "POST",
      body,
    });
    assert.deepEqual(notes, ["noSubscribers"]);
    assert.ok(params !== undefined);
    assert.deepEqual([about, remarks], [params, notes]);
  });
});

it("flows report queueUsage and the deprecated queueFilled", async () => {
  const counts = {
    written: 0,
    filtered: 0,
    unparsable: 0,
    unparsableSamples: [],
    dead: 0,
    expired: 0,
    dropped: 0,
    errors: 0,
    deadLetters: 0,
  };
  const queue = {
    queuedMessages: 1,
    queuedBytes: 1,
    oldestSeconds: 0,
    queueFilled: 0.5,
    almostFull: false,
    deadLettersFull: false,
  };
  const flow = { name: "f", connection: "c", state: "running", error: "", shadows: [], ...counts, ...queue };
  const app = fastify().decorateRequest("owner", null);
  addFlowRoutes(app, { call: async () => [flow] } as unknown as Broker);
  const list: unknown = (await app.inject("/flows")).json();
  await app.close();
  assert.deepEqual(list, { items: [{ ...flow, queueUsage: 0.5, fileError: "", orphanedMessages: 0 }] });
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { freePort, freePorts } from "../../../../test/kit/free-ports.ts";
import { startHttpServer } from "../../../../test/kit/http-server.ts";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { type Logger, silentLogger, systemClock } from "../../../foundation/base/mod.ts";
import { localNodeInfo } from "./node-info.ts";
import type { ClusterState } from "./membership.ts";
import { EtcdClient } from "../etcd/etcd-client.ts";
import { Relay } from "../peer/relay.ts";
import { createConfig } from "../../../foundation/config/mod.ts";
import { canTakeOver, type ClusterNodeConfig, Incarnation } from "./incarnation.ts";
import { ReplicaHealth } from "./replica-health.ts";

const host = "127.0.0.1";

/** An entry as etcd's JSON has it. */
function entryOf(name: string, value: string): object {
  const [key, bytes] = [`akasa/${name}`, value].map((text) => Buffer.from(text).toString("base64"));
  return { key, value: bytes, mod_revision: "9" };
}

test("a node that has lost its data meets one that starts later, which is to have them for it", async () => {
  const common = { host, tls: null, clock: systemClock, logger: silentLogger };
  const other = await Relay.listen({
    ...common,
    index: 0,
    run: "other",
    port: 0,
    slots: 32,
    waitingBytesMax: 1e6,
    onRefused: () => {},
  });
  const addresses = [other.port, await freePort()].map((port) => ({ host, port }));
  const nodes = addresses.map(({ port }) => `${host}:${port}`);
  const about = localNodeInfo(systemClock);
  const later = JSON.stringify({ ...about, run: "other", isReady: false, unreached: [], lease: "8" });
  const list = JSON.stringify({ log: "1", nodes: nodes.map((name) => ({ name, hasLeft: false })) });
  const entered = Promise.withResolvers<string>();
  let own = "";
  let isThere = false;
  await using etcd = await startHttpServer(({ path, body }) => {
    const header = { cluster_id: "1", revision: "9" };
    if (path === "/v3/lease/grant") return { body: JSON.stringify({ ID: "7" }) };
    if (path === "/v3/lease/keepalive") return { body: JSON.stringify({ result: { TTL: "10" } }) };
    if (path === "/v3/kv/range" && body.includes("revision")) {
      // The log does not reach back to an empty folder. Only now does the other node start.
      isThere = true;
      return { status: 400, body: JSON.stringify({ code: 11, message: "compacted" }) };
    }
    if (path !== "/v3/kv/txn") return { body: "{}" };
    const { compare, success } = JSON.parse(body) as {
      readonly compare?: object;
      readonly success: readonly { readonly request_put?: { readonly key: string; readonly value: string } }[];
    };
    if (compare !== undefined) {
      const { key = "", value = "" } = success[0]?.request_put ?? {};
      if (atob(key) === "akasa/node/1") {
        own = Buffer.from(value, "base64").toString();
        entered.resolve((JSON.parse(own) as { readonly run: string }).run);
      }
      return { body: JSON.stringify({ header, succeeded: true }) };
    }
    const running = [...(own === "" ? [] : [entryOf("node/1", own)]), ...(isThere ? [entryOf("node/0", later)] : [])];
    const responses = [[entryOf("list", list)], running, []].map((kvs) => ({ response_range: { kvs } }));
    return { body: JSON.stringify({ header, responses }) };
  });
  const cluster = { nodes, node: nodes[1] ?? "", etcd: [etcd.url], lease_seconds: 10 };
  const settings = { listeners: { mqtt: { addr: `${host}:0` } }, durability: "quorum", cluster } as const;
  const config = createConfig({ ...settings, data_dir: temporaryFolder("lost-data") }) as ClusterNodeConfig;
  const client = new EtcdClient({ urls: [etcd.url], clock: systemClock, tls: null });
  let isOver = false;
  const isStopping = (): boolean => isOver;
  const ofRun = {
    config,
    health: new ReplicaHealth(config.data_dir, common),
    onEvicted: () => {},
    servesOnly: false,
    shards: { count: 1, isAutomatic: false },
    name: nodes[1] ?? "",
    about,
    index: 1,
    client,
    onGone: () => {},
    isStopping,
  };
  const entering = assert.rejects(Incarnation.enter({ ...common, ...ofRun }), /aborted: the node is stopping/);
  other.setPeers([{ index: 1, run: await entered.promise, ...(addresses[1] as { host: string; port: number }) }]);
  await other.met(new Set([1]));
  isOver = true;
  await entering;
  client.close();
  await other.close();
});

test("a node whose disk has failed repeatedly backs off before it joins, and reports why", async () => {
  const nodes = (await freePorts(2)).map((port) => `${host}:${port}`);
  const about = localNodeInfo(systemClock);
  const other = JSON.stringify({ ...about, run: "other", isReady: true, unreached: [], lease: "8" });
  const list = JSON.stringify({ log: "1", nodes: nodes.map((name) => ({ name, hasLeft: false })) });
  const entries = [[entryOf("list", list)], [entryOf("node/0", other)], []];
  const responses = entries.map((kvs) => ({ response_range: { kvs } }));
  await using etcd = await startHttpServer(() => {
    return { body: JSON.stringify({ ID: "7", header: { cluster_id: "1", revision: "9" }, responses }) };
  });
  const cluster = { nodes, node: nodes[1] ?? "", etcd: [etcd.url], lease_seconds: 10 };
  const settings = { listeners: { mqtt: { addr: `${host}:0` } }, durability: "quorum", cluster } as const;
  const config = createConfig({ ...settings, data_dir: temporaryFolder("bad-disk") }) as ClusterNodeConfig;
  const client = new EtcdClient({ urls: [etcd.url], clock: systemClock, tls: null });
  const reasons: string[] = [];
  const logger: Logger = { ...silentLogger, error: (_, fields) => void reasons.push(String(fields?.["reason"])) };
  const entering = Incarnation.enter({
    config,
    health: new ReplicaHealth(config.data_dir, { clock: systemClock, logger }),
    tls: null,
    clock: systemClock,
    logger,
    name: nodes[1] ?? "",
    about,
    index: 1,
    client,
    onGone: () => {},
    onEvicted: () => {},
    servesOnly: false,
    shards: { count: 1, isAutomatic: false },
    backoffUntil: systemClock.now() + 60_000,
    isStopping: () => reasons.length > 0,
  });
  await assert.rejects(entering, /aborted: the node is stopping/);
  assert.match(reasons.join(), /repeated disk failures/);
  client.close();
});

test("a node whose disk fails leaves the sessions of one that is gone to the others", () => {
  const state: ClusterState = {
    revision: 1,
    list: ["mqtt-1", "mqtt-2"].map((name) => ({ name, hasLeft: false })),
    nodes: new Map(),
    slots: new Map([[0, { node: 0, run: "gone", round: 0, revision: 1 }]]),
    progress: new Map(),
    end: 1,
    log: 1n,
    homes: [],
    bansRevision: 0,
    busy: new Set(),
    refusals: [],
  };
  const outcomes = [true, false].map((canHostOthers) => canTakeOver({ canHostOthers }, state, 0));
  assert.deepEqual(outcomes, [true, false]);
});

// Three nodes with managed etcd and a quota of 8 MiB. Each test continues with the cluster of the previous one.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, it, type TestContext } from "node:test";
import { makeApiKey } from "../../../src/admin/http/mod.ts";
import { akasaMain } from "../../kit/akasa-main.ts";
import { askEtcd, needEtcd } from "../../kit/etcd.ts";
import { freePortRow } from "../../kit/free-ports.ts";
import { freePorts, type RealClient, run, SkipTest, temporaryFolder, transportUnderTest } from "../../kit/mod.ts";
import { eventually } from "./cluster-processes.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";

const folder = temporaryFolder("full-etcd");
const { key, line } = makeApiKey("test", "admin");
const peerPorts = [await freePortRow(3), await freePortRow(3), await freePortRow(3)];
const [httpPort, ...mqttPorts] = await freePorts(4);
const url = `http://127.0.0.1:${httpPort}`;
const nodes = new Map<number, RealClient>();
const launched: RealClient[] = [];
/** Numbers of the acknowledged messages that the subscriber has not received yet. */
const owed = new Set<number>();
let published = 0;
let hasFailed = false;

delete process.env["AKASA_DURABILITY"];
process.env["ETCD_QUOTA_BACKEND_BYTES"] = `${8 * 1024 * 1024}`;
writeFileSync(join(folder, "keys"), line);

/** Starts a node. Only the first one has an HTTP listener. */
function launch(index: number): RealClient {
  const names = peerPorts.map((port) => `127.0.0.1:${port}`);
  const http = index === 0 ? { addr: new URL(url).host, keys_file: join(folder, "keys") } : null;
  const config = {
    listeners: { mqtt: { addr: `127.0.0.1:${mqttPorts[index]}` }, http },
    auth: { enable: false },
    durability: "quorum",
    data_dir: join(folder, `data-${index}`),
    cluster: { nodes: names, node: names[index], lease_seconds: 10 },
    ...transportUnderTest(),
  };
  const file = join(folder, `${index}.yaml`);
  writeFileSync(file, JSON.stringify(config));
  const node = run(process.execPath, [akasaMain, "start", "--config", file], { within: 500_000 });
  nodes.set(index, node);
  launched.push(node);
  return node;
}

function nodeAt(index: number): RealClient {
  return nodes.get(index) ?? assert.fail(`node ${index} was never started`);
}

function connect(index: number, clientId: string): Promise<MqttJs> {
  const session = { clientId, clean: false, properties: { sessionExpiryInterval: 3600 } };
  return eventually(() => MqttJs.connected({ host: "127.0.0.1", port: mqttPorts[index] ?? 0 }, 5, session));
}

/** Publishes messages of 300 KB on the first node. A rejected message is sent again. */
async function publish(count: number): Promise<void> {
  let publisher = await connect(0, "publisher");
  for (const end = published + count; published < end; owed.add(published++)) {
    const payload = `${published} ${randomBytes(150_000).toString("hex")}`;
    await eventually(async () => {
      if (!publisher.client.connected) publisher = await connect(0, "publisher");
      await publisher.client.publishAsync("large", payload, { qos: 1 });
    });
  }
  await publisher.client.endAsync();
}

async function receiveAll(index: number): Promise<void> {
  const subscriber = await connect(index, "subscriber");
  while (owed.size > 0) owed.delete(Number.parseInt((await subscriber.next()).text));
  await subscriber.client.endAsync();
}

async function get(path: string): Promise<string> {
  const response = await fetch(`${url}${path}`);
  return `${response.status} ${await response.text()}`;
}

function step(name: string, body: () => Promise<void>): void {
  void it(name, { timeout: 180_000 }, async (context: TestContext) => {
    try {
      needEtcd();
    } catch (error) {
      if (error instanceof SkipTest) return context.skip(error.message);
      throw error;
    }
    if (hasFailed) return context.skip("an earlier test has failed");
    hasFailed = true;
    await body();
    hasFailed = context.signal.aborted;
  });
}

after(async () => {
  await Promise.all(launched.map((node) => node.stop("SIGKILL")));
  const logs = launched.map(({ finished }) => finished.then(({ output, errors }) => output + errors, String));
  if (hasFailed) assert.fail((await Promise.all(logs)).join("---\n"));
});

step("a node that waits for its peers is alive but not ready, and reports why", async () => {
  await launch(0).line(/serving health checks/);
  await eventually(async () => assert.match(await get("/health"), /^503 .*"not_ready".*waiting for peers/));
  assert.match(await get("/health/ready"), /^503 .*waiting for peers/);
  assert.equal(await get("/health/live"), "204 ");
  assert.match(await get("/api/v1/cluster"), /^401 /);
  const { output } = await run(process.execPath, [akasaMain, "cluster", "status", "--key", key, "--url", url]).finished;
  assert.match(output, /waiting for peers[^]*no quorum; start a majority/);
});

step("the node is ready once its peers have started", async () => {
  await Promise.all([nodeAt(0), launch(1), launch(2)].map((node) => node.line(/listening/)));
  await eventually(async () => assert.equal(await get("/health/ready"), '200 {"status":"ok"}'));
});

step("a stopped node does not fill etcd, and copies a snapshot when it returns", async () => {
  const subscriber = await connect(0, "subscriber");
  await subscriber.client.subscribeAsync("large", { qos: 1 });
  await subscriber.client.endAsync();
  await nodeAt(2).stop();
  // More than the whole quota.
  await publish(30);
  await launch(2).line(/copying a snapshot/);
  await nodeAt(2).line(/listening/);
  await receiveAll(2);
});

step("nodes that start with etcd's NOSPACE alarm free the space and lose nothing", async () => {
  await publish(3);
  // The etcd members keep running while their nodes are paused.
  await Promise.all([0, 1, 2].map((index) => nodeAt(index).pause()));
  const member = { etcd: `127.0.0.1:${(peerPorts[0] ?? 0) + 1}` };
  const filler = { key: btoa("akasa/filler"), value: randomBytes(900_000).toString("base64") };
  await eventually(async () => assert.match(JSON.stringify(await askEtcd(member, "kv/put", filler)), /space exceeded/));
  await eventually(async () => assert.match(JSON.stringify(await askEtcd(member, "maintenance/alarm")), /NOSPACE/));
  await Promise.all([0, 1, 2].map((index) => nodeAt(index).stop("SIGKILL")));
  await Promise.all([launch(0), launch(1)].map((node) => node.line(/listening/)));
  await publish(1);
  await receiveAll(1);
});

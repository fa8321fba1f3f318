// How to cause and to cure each problem.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { copyFileSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { IClientOptions } from "mqtt";
import { connectAsync } from "mqtt";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import type { ClusterStatus, NodeStatus } from "../../../src/server/broker/mod.ts";
import type { ProblemName } from "../../../src/admin/problems/mod.ts";
import { startHttpServer } from "../../kit/http-server.ts";
import { type ConfigOverrides, Pebble, RawClient, TestAuthority } from "../../kit/mod.ts";
import { eventually, oneMachine, startEtcd } from "../cluster/cluster-processes.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import type { ProblemSite } from "./problem-site.ts";
import { fillingQueue } from "../../kit/filling-queue.ts";

/** Starts the site and causes problems. Calls `see` with their names, then removes the cause. */
export type ProblemCase = (site: ProblemSite, see: (...names: ProblemName[]) => Promise<void>) => Promise<void>;

const copyFlow = { from: ["a"], to: { topic: "'b'" } };

function invalidFile(text: string, settingsOf: (file: string) => ConfigOverrides): ProblemCase {
  return async (site, see) => {
    await site.start(settingsOf(site.write("file", text)));
    site.write("file", "not valid\n");
    await see("reloadFailed");
    site.write("file", text);
  };
}

const fullStore: ProblemCase = async (site, see) => {
  await site.start({ max_store_bytes: 2 ** 21, ...fillingQueue });
  await site.broker.publish({ topic: "a", payload: randomBytes(1_800_000), qos: 1, retain: true });
  await see("storeAlmostFull");
  await site.broker.publish({ topic: "b", payload: randomBytes(400_000), qos: 1, retain: true });
  await see("storeFailing");
  await site.request("DELETE", "/retained/a");
};

const failingJobs: ProblemCase = async (site, see) => {
  await site.start({ queues: { jobs: { filter: "a", max_bytes: 1000, max_attempts: 1 } } });
  const worker = await RawClient.connected(site, 5);
  for (const code of [0, 0x97]) assert.equal((await worker.publishAcked("a", "x".repeat(600))).reasonCode, code);
  await see("queueFull");
  await worker.subscribe("$queue/jobs", { qos: 1 });
  await worker.take("publish");
  await worker.disconnect();
  await see("queueDeadLetters");
  await site.request("DELETE", "/queues/jobs/messages");
};

const unrulyClients: ProblemCase = async (site, see) => {
  const limits = { max_connections: 3, max_retained_messages: 0 };
  await site.start(limits, { afterPublish: () => assert.fail("a broken hook") });
  let twin = await RawClient.connected(site, 4, { clientId: "twin" });
  for (let round = 0; round < 6; round++) {
    const next = await RawClient.connected(site, 4, { clientId: "twin" });
    await twin.expectClosed();
    twin = next;
  }
  await twin.publishAcked("a", "1", { retain: true });
  await see("clientIdConflict", "messagesDropped", "hookErrors");
  await Promise.allSettled([1, 2, 3].map(() => RawClient.connected(site, 5)));
  await see("connectionLimit", "connectionsRefused");
  await twin.disconnect();
  await site.request("POST", "/losses/clear");
  site.skipMinutes(6);
};

const shardCrash: ProblemCase = async (site, see) => {
  const module = site.write("crash.mjs", "export const hooks = { afterPublish: () => process.exit(1) };");
  await site.start({ shards: 2, durability: "memory", hooks: [module] });
  (await RawClient.connected(site, 5)).publish("a", "1");
  await see("shardCrashed");
  site.skipMinutes(2);
};

const failedReplacement: ProblemCase = async (site, see) => {
  const marker = site.write("marker", "");
  const hooks = `{ start: () => void statSync(${JSON.stringify(marker)}), afterPublish: () => process.exit(1) }`;
  const module = site.write(
    "crash.mjs",
    `import { mkdirSync, statSync } from "node:fs"; export const hooks = ${hooks};`,
  );
  await site.start({ shards: 2, durability: "memory", hooks: [module] });
  rmSync(marker);
  (await RawClient.connected(site, 5)).publish("a", "1");
  await see("shardMissing");
  site.write("marker", "");
};

const removedPackage: ProblemCase = async (site, see) => {
  mkdirSync(join(site.folder, "node_modules/topics"), { recursive: true });
  const entry = site.write("node_modules/topics/index.js", "");
  await site.start({
    shards: 2,
    durability: "memory",
    hooks: [site.write("hook.mjs", 'import "topics"; export const hooks = {};')],
  });
  rmSync(entry);
  await see("packageMissing");
  site.write("node_modules/topics/index.js", "");
};

const removedSinkPlugin: ProblemCase = async (site, see) => {
  const sink = "{ connectionKeys: {}, targetKeys: {}, expressions: () => ({}), open() {}, test() {} }";
  const code = `export default { name: "archive", sinks: { archive: ${sink} } };`;
  const file = site.write("plugin.mjs", code);
  await site.start({ shards: 2, durability: "memory", plugins: [file] });
  rmSync(file);
  await see("packageMissing");
  site.write("plugin.mjs", code);
};

const accessMistakes: ProblemCase = async (site, see) => {
  await site.start({
    acl: { file: site.write("access.acl", "allow all meters/%c/#\ndeny all #\n"), default: "allow" },
  });
  await (await RawClient.connected(site, 4, { clientId: "m1" })).publishAcked("metres/m1", "1");
  await see("publishDenied");
  assert.match(await (await site.request("GET", "/status")).text(), /client m1 .* metres\/m1; \S*access\.acl:2 denies/);
  assert.doesNotMatch(await (await fetch(`${site.url}/health`)).text(), /metres/);
  await site.request("POST", "/losses/clear");
};

const refusedReadings: ProblemCase = async (site, see) => {
  await site.start({ hooks: [{ module: "akasa:rule", options: { filter: "a", refuse_unless: "size > 1" } }] });
  const sensor = await RawClient.connected(site, 4);
  await sensor.publishAcked("a", "1");
  await see("publishRefused");
  await site.request("POST", "/losses/clear");
};

const deniedSubscriber: ProblemCase = async (site, see) => {
  await site.start({ acl: { file: site.write("access.acl", "allow all a\n") } });
  const backend = await RawClient.connected(site, 4);
  await backend.subscribe("a");
  site.write("access.acl", "allow publish a\n");
  await site.broker.reload();
  await see("subscriptionDenied");
  await backend.disconnect();
  await site.request("POST", "/losses/clear");
};

const absentDevice: ProblemCase = async (site, see) => {
  await site.start({ when_queue_full: "refuse", max_in_mem_pending_messages: 1, max_in_db_pending_messages: 1 });
  const pump = await RawClient.connected(site, 4, { clientId: "pump", cleanStart: false });
  await pump.subscribe("a", { qos: 1 });
  await pump.disconnect();
  const backend = await RawClient.connected(site, 4);
  for (let count = 0; count < 5; count++) backend.publish("a", "1", { qos: 1 });
  await see("publisherWaiting");
  await RawClient.connected(site, 4, { clientId: "pump" });
  await backend.expectClosed();
};

const almostFullQueue: ProblemCase = async (site, see) => {
  await site.start({ max_in_mem_pending_messages: 4, max_in_db_pending_messages: 4 });
  const pump = await RawClient.connected(site, 4, { clientId: "pump", cleanStart: false });
  await pump.subscribe("a", { qos: 1 });
  await pump.disconnect();
  const backend = await RawClient.connected(site, 4);
  for (let count = 0; count < 7; count++) await backend.publishAcked("a", "1");
  await see("sessionQueueFilling");
  await RawClient.connected(site, 4, { clientId: "pump" });
};

const deniedWorker: ProblemCase = async (site, see) => {
  await site.start({ acl: { file: site.write("access.acl", "allow all a\n") }, queues: { jobs: { filter: "a" } } });
  const worker = await RawClient.connected(site, 4);
  await worker.subscribe("$queue/jobs", { qos: 1 });
  await site.publish();
  await see("workerDenied");
  await worker.disconnect();
  await site.request("POST", "/losses/clear");
};

const queueMistakes: ProblemCase = async (site, see) => {
  await site.start({ queues: { jobs: { filter: "a" } } });
  await (await RawClient.connected(site, 4)).publishAcked("$queue/jobs", "1");
  const worker = await RawClient.connected(site, 4);
  await worker.subscribe("$queue/job", { qos: 1 });
  await see("publishDenied", "destinationMissing");
  site.configure({ queues: { jobs: { filter: "a" }, job: { filter: "b" } } });
  await site.request("POST", "/reload");
  await site.broker.publish({ topic: "b", payload: "1", qos: 1 });
  await worker.receive();
  site.skipMinutes(25 * 60);
};

const addedAuthenticator: ProblemCase = async (site, see) => {
  mkdirSync(join(site.folder, "data/managed"), { recursive: true });
  site.write("data/managed/access.acl", "");
  site.write("data/managed/passwords", "ann:hash\n");
  const { url } = site.resources.use(await startHttpServer(() => null));
  const authenticators = [{ http: { format: "emqx", url, acl_url: url } }] as const;
  await site.start({ managed_files: true, auth: { enable: true, allow_anonymous: true }, authenticators });
  await see("usersIgnored");
  // The remedies need a restart.
  site.injected = { stats: { gauges: { ...(await site.broker.stats()).gauges, faults: [] } } };
};

const closedDefaults: ProblemCase = async (site, see) => {
  const secret = "s".repeat(32);
  const authenticators = [{ jwt: { secret_file: site.write("secret", secret) } }];
  const code =
    "export const hooks = { authorizeSubscribe() {}, beforePublish: ({ will }) => (will ? { kind: 'dropped' } : null) };";
  const settings = {
    auth: { enable: true, allow_anonymous: true },
    authenticators,
    tenants: { acme: {} },
    listeners: { ws: { addr: "127.0.0.1:0" } },
  };
  await site.start({ ...settings, hooks: [site.write("hooks.mjs", code)] });
  const logIn = async (claims: object, options: IClientOptions = {}): Promise<MqttJs> => {
    const token = new SignJWT({ ...claims }).setProtectedHeader({ alg: "HS256" }).setExpirationTime("1h");
    const password = await token.sign(Buffer.from(secret));
    return MqttJs.connected(site, 5, { clientId: "c", username: "token", password, ...options });
  };
  await using owner = await logIn({ sub: "ann" }, { will: { topic: "a", payload: Buffer.from("offline") } });
  await assert.rejects(logIn({ sub: "bob" }));
  await assert.rejects(logIn({ sub: "bob", aud: "billing" }));
  await assert.rejects(owner.client.subscribeAsync("a"));
  await site.broker.call("disconnectClient", { clientId: "c" });
  const port = site.broker.listeners.find(({ name }) => name === "ws")?.port ?? 0;
  await assert.rejects(
    MqttJs.connected({ host: site.host, port }, 5, { protocol: "ws", wsOptions: { origin: "https://page.example" } }),
  );
  await fetch(`${site.url}/metrics`, { headers: { "x-forwarded-for": "192.0.2.7" } });
  await see("sessionRefused", "audienceRefused", "originRefused", "scrapeRefused", "hookUndecided", "willHookFailed");
  site.configure(settings);
  await site.request("POST", "/reload");
  site.skipMinutes(16);
};

const keyServerOutage: ProblemCase = async (site, see) => {
  const body = JSON.stringify({ keys: [await exportJWK((await generateKeyPair("ES256")).publicKey)] });
  let status = 503;
  const server = site.resources.use(await startHttpServer(() => ({ status, body })));
  await site.start({ auth: { enable: true }, authenticators: [{ jwt: { keys_url: server.url } }] });
  await see("authenticatorDown");
  status = 200;
};

const badConfiguration: ProblemCase = async (site, see) => {
  await site.start();
  site.write("akasa.yaml", "no_such_key: 1");
  await site.request("POST", "/reload");
  await see("reloadFailed");
  const other = site.resources.use(await startHttpServer(() => null));
  site.configure({ listeners: { ws: { addr: new URL(other.url).host } } });
  await site.request("POST", "/reload");
  await see("listenerDown");
  site.configure();
  await site.request("POST", "/reload");
};

const troubledPlugin: ProblemCase = async (site, see) => {
  site.write("plugin.mjs", 'export const plugin = { name: "meter", problems: () => ["no signal"] };');
  await site.start({ plugins: [join(site.folder, "plugin.mjs")] });
  await see("pluginProblem");
  site.write("plugin.mjs", 'export const plugin = { name: "meter" };');
  await site.request("POST", "/reload");
};

const badKeyFile: ProblemCase = async (site, see) => {
  await site.start();
  const keys = readFileSync(join(site.folder, "keys"), "utf8");
  site.write("keys", "not valid\n");
  await see("reloadFailed");
  site.write("keys", keys);
};

const lateRenewal: ProblemCase = async (site, see) => {
  const authority = site.resources.use(new TestAuthority());
  const [old, renewed] = [authority.expired("old", "a"), authority.server()];
  await site.start({ listeners: { mqtts: { addr: "127.0.0.1:0", cert_file: old.certFile, key_file: old.keyFile } } });
  await see("certificateExpired", "certificateExpiring");
  copyFileSync(renewed.certFile, old.certFile);
  await see("reloadFailed");
  copyFileSync(renewed.keyFile, old.keyFile);
};

const wrongDnsRecord: ProblemCase = async (site, see) => {
  const pebble = site.resources.use(await Pebble.start());
  const host = "mqtt.example.test";
  await pebble.changeDns("add-a", { host, addresses: ["127.0.0.2"] });
  await site.start({ acme: pebble.settings(host), listeners: { mqtts: { addr: "127.0.0.1:0" } } });
  await see("certificateMissing", "acmeOrderFailed");
  await pebble.changeDns("clear-a", { host });
  site.skipMinutes(60);
};

const sinkOutage: ProblemCase = async (site, see) => {
  let status = 503;
  const server = site.resources.use(await startHttpServer(() => ({ status, body: "" })));
  site.write("flows/connections/shop.yaml", { http: { url: server.url } });
  site.write("flows/copy.yaml", { from: ["a"], to: { connection: "shop" }, queue: { messages: 10 } });
  await site.start();
  await site.publish(9);
  await see("flowRetrying", "flowQueueFull");
  status = 200;
};

const brokenFlow: ProblemCase = async (site, see) => {
  const flow = { from: ["a"], to: { topic: "payload.target" }, dead_letters: { messages: 1, pause_after: 1 } };
  const file = site.write("flows/copy.yaml", flow);
  await site.start();
  await site.publish(2);
  await see("flowPaused", "flowDeadLettersFull");
  site.write("flows/copy.yaml", "from: [");
  await see("flowInvalid");
  rmSync(file);
  await see("flowOrphaned");
  await site.request("DELETE", "/flows/copy");
};

const rejectedMessage: ProblemCase = async (site, see) => {
  const server = site.resources.use(
    await startHttpServer(({ body }) => ({ status: body.includes("bad") ? 500 : 200, body: "" })),
  );
  site.write("flows/connections/shop.yaml", { http: { url: server.url } });
  site.write("flows/copy.yaml", { from: ["+"], to: { connection: "shop", body: "text" } });
  await site.start({
    queues: { jobs: { filter: "a", retry_delay_seconds: 600 } },
    streams: { history: { filter: "a" } },
  });
  let reasonCode = 0x80;
  const worker = await connectAsync(`mqtt://${site.host}:${site.port}`, {
    protocolVersion: 5,
    customHandleAcks: (_topic, _payload, _packet, done) => done(reasonCode),
  });
  site.resources.defer(() => worker.endAsync(true));
  await worker.subscribeAsync(["$queue/jobs", "$share/all/$stream/history@earliest"], { qos: 1 });
  await site.publish(1, "bad");
  await site.broker.publish({ topic: "bystander", payload: "good", qos: 1 });
  await see("queueFailing", "groupFailing", "flowFailing");
  reasonCode = 0;
  for (const path of ["/queues/jobs/retry", "/streams/history/groups/all/retry"]) await site.request("POST", path);
  // A flow refuses to skip a message while it is retrying that message.
  await eventually(async () => assert.ok((await site.request("POST", "/flows/copy/skip")).ok));
  await see("flowDeadLetters");
  await site.request("DELETE", "/flows/copy/dead-letters");
};

const failingRule: ProblemCase = async (site, see) => {
  await site.start({
    hooks: [{ module: "akasa:rule", options: { filter: "a", set: { twice: "payload.count * 2" } } }],
  });
  await (await RawClient.connected(site, 5)).publishAcked("a", "{}");
  await see("ruleFailing");
  site.configure();
  await site.request("POST", "/reload");
};

const wrongCrl: ProblemCase = async (site, see) => {
  const [authority, other] = [site.resources.use(new TestAuthority()), site.resources.use(new TestAuthority("Other"))];
  const { certFile: cert_file, keyFile: key_file } = authority.server();
  const ca_file = site.write("ca.pem", authority.caPem + other.caPem);
  const clients = { ca_file, crl_file: authority.revoke("crl"), verify_peer: true };
  await site.start({ listeners: { mqtts: { addr: "127.0.0.1:0", cert_file, key_file, ...clients } } });
  await see("crlUnusable");
  site.write("ca.pem", authority.caPem);
};

const troubledWindows: ProblemCase = async (site, see) => {
  const window = { seconds: 60, max_lateness_seconds: 0, max_bytes: 10_000 };
  const steps = [{ time: { from: "payload", unit: "s" } }, { window }];
  site.write("flows/copy.yaml", { ...copyFlow, from: ["in/+"], steps });
  await site.start();
  for (const payload of ["1", "100", "2"]) await site.broker.publish({ topic: "in/late", payload, qos: 1 });
  for (let device = 0; device < 30; device++) await site.broker.publish({ topic: `in/${device}`, payload: "1" });
  await see("flowReadingsLate", "flowWindowsFull");
  site.write("flows/copy.yaml", copyFlow);
  site.skipMinutes(2);
};

const unusedWindowId: ProblemCase = async (site, see) => {
  site.write("flows/copy.yaml", { ...copyFlow, steps: [{ window: { seconds: 60, id: "payload" } }] });
  await site.start();
  await site.publish(1, "1");
  await see("flowIdUnused");
  site.write("flows/copy.yaml", copyFlow);
};

const missingStream: ProblemCase = async (site, see) => {
  site.write("flows/copy.yaml", { ...copyFlow, from: ["$stream/history"] });
  await site.start();
  await see("flowStreamUnreadable");
  site.configure({ streams: { history: { filter: "a" } } });
  await site.request("POST", "/reload");
};

const etcdOutage: ProblemCase = async (site, see) => {
  const machine = await oneMachine(1);
  const folder = join(site.folder, "etcd");
  const etcd = site.resources.use(startEtcd(machine, folder));
  const cluster = { nodes: machine.nodes, etcd: [`http://${machine.etcd}`], lease_seconds: 5 };
  await site.start({ durability: "quorum", cluster });
  await etcd.stop();
  await see("noLeader", "nodeNotReady");
  site.resources.use(startEtcd(machine, folder));
  site.resources.defer(() => site.broker.stop());
};

/** The cluster tests cause these states with real nodes, which takes minutes. */
const injectedClusterStates: ProblemCase = async (site, see) => {
  await site.start();
  const counts = { shards: 1, behind: 0, clients: 0, clockAheadSeconds: 0, sessionsOf: [] };
  const node: NodeStatus = { name: "a", state: "running", stores: true, isReachable: true, version: "1", ...counts };
  const healthy = {
    node: "a",
    obstacle: null,
    obstacleCause: null,
    leader: "a",
    etcdRestarts: 0,
    nodes: [node],
    refused: [],
  };
  const peer = (changes: Partial<NodeStatus>) => ({ nodes: [node, { ...node, name: "b", ...changes }] });
  const states: readonly (readonly [ProblemName, Partial<ClusterStatus>])[] = [
    ["nodeDown", peer({ state: "gone" })],
    ["logFilling", { ...peer({ state: "gone" }), logRatio: 0.2 }],
    ["logFull", { spaceProblem: "the replicated log is full" }],
    ["singleCopy", { ...peer({ state: "gone" }), allowsSingleCopy: true }],
    ["singleCopyUndecided", { isSingleCopyUndecided: true }],
    ["nodeKeysPending", { keyReplacement: { step: 1, waitsFor: ["b"] } }],
    ["addressUnassigned", { isAddressUnassigned: true }],
    [
      "singlePointOfFailure",
      {
        etcd: {
          members: [{ url: "http://a:7884", version: null, state: "healthy" }],
          hasQuorum: true,
          failuresTolerated: 0,
        },
      },
    ],
    ["nodeUnreachable", peer({ isReachable: false })],
    ["linkSlow", peer({ link: { state: "slow", delaySeconds: 2, pendingBytes: 1 } })],
    ["nodePartitioned", { isCutOff: true }],
    ["nodeDraining", peer({ isDraining: true })],
    ["nodeBehind", peer({ behind: 20_000 })],
    ["nodeClock", peer({ clockAheadSeconds: -2 })],
    ["noFaultTolerance", peer({ stores: false })],
    ["nodeDrift", { drift: [{ node: "b", document: "users", reason: "edited" }] }],
    ["nodeRefused", { refused: [{ name: "c", host: "c", reason: "clock skew", time: 0 }] }],
    [
      "etcdUnhealthy",
      { etcd: { members: [{ url: "b", version: null, state: "down" }], hasQuorum: true, failuresTolerated: 0 } },
    ],
    ["storeReplaced", { storeRepairs: 1 }],
    ["etcdRestarted", { etcdRestarts: 1 }],
  ];
  for (const [name, state] of states) {
    site.injected = { cluster: { ...healthy, ...state } };
    await see(name);
  }
  site.injected = { cluster: healthy };
  site.skipMinutes(2);
};

/** These conditions need minutes of waiting, a damaged disk or a cluster. */
const injectedStatistics: ProblemCase = async (site, see) => {
  site.write("flows/copy.yaml", copyFlow);
  await site.start({ streams: { history: { filter: "a" } } });
  const { journal, gauges, shards, flows, destinations } = await site.broker.stats();
  const [shard, flow, stream] = [shards[0], flows[0], destinations?.streams[0]];
  assert.ok(shard && flow && destinations && stream);
  const acme = { file: "", lifetimeDays: 90, hasCertificate: true, failures: 0, isSynchronized: false };
  const changes = [
    ["storeCorrupt", { journal: { ...journal, corrupt: 1 } }],
    ["storeRepaired", { gauges: { ...gauges, faults: [{ kind: "storeRepaired", subject: "repair-a lost nothing" }] } }],
    ["storeLostData", { journal: { ...journal, lostBytes: 1 } }],
    ["memoryBudgetLow", { shards: [{ ...shard, budgetUsage: 0.85 }] }],
    ["clientsAwaitMemory", { shards: [{ ...shard, waitingReaders: 1 }] }],
    ["eventLoopLate", { shards: [{ ...shard, loopDelayMax: 101 }] }],
    ["flowSlow", { flows: [{ ...flow, state: "running", oldestSeconds: 121 }] }],
    ["acmeSyncFailed", { certificates: { acme, files: [] } }],
    ["certificateRenewalFailed", { certificates: { acme: null, files: [], isRenewalFailing: true } }],
    [
      "deviceCertificatesExpiring",
      { certificates: { acme: null, files: [], devices: { due: 1, isCrlOutdated: false } } },
    ],
    [
      "deviceOutsideTenant",
      { certificates: { acme: null, files: [], devices: { due: 0, isCrlOutdated: false, firstMisplaced: ["pump"] } } },
    ],
    ["deviceCrlOutdated", { certificates: { acme: null, files: [], devices: { due: 0, isCrlOutdated: true } } }],
    ["streamDrift", { destinations: { ...destinations, streams: [{ ...stream, driftingNodes: ["b"] }] } }],
    ["streamReaderSkips", { destinations: { ...destinations, streams: [{ ...stream, skipped: 1 }] } }],
  ] as const;
  site.skipMinutes(2);
  for (const [name, change] of changes) {
    site.injected = { stats: change };
    await see(name);
  }
  site.injected = { stats: { flows: [{ ...flow, state: "moving" }] } };
  await site.request("GET", "/status");
  site.skipMinutes(1);
  await see("flowMoving");
  site.injected = {};
  site.skipMinutes(2);
};

/** The cases by cause. Together they must show every problem of the table. */
export const problemCases: Readonly<Record<string, ProblemCase>> = {
  "a full store": fullStore,
  "a removed package": removedPackage,
  "a removed plugin with a sink": removedSinkPlugin,
  "a queue with failing jobs": failingJobs,
  "trouble with clients": unrulyClients,
  "a shard crash": shardCrash,
  "a shard that cannot start": failedReplacement,
  "a mistake in access rules or topics": accessMistakes,
  "a reading that a rule refuses": refusedReadings,
  "a worker without the right to its queue": deniedWorker,
  "a new rule against a subscriber": deniedSubscriber,
  "a full queue of an absent device": absentDevice,
  "a queue that is almost full": almostFullQueue,
  "a wrong address of a queue": queueMistakes,
  "an added authenticator": addedAuthenticator,
  "clients that the defaults refuse": closedDefaults,
  "a JWKS outage": keyServerOutage,
  "an invalid password file on two shards": invalidFile("", (password_file) => ({
    shards: 2,
    auth: { enable: true, password_file },
  })),
  "an invalid access file": invalidFile("allow all #\n", (file) => ({ acl: { file } })),
  "an invalid API key file": badKeyFile,
  "a bad configuration change": badConfiguration,
  "a late certificate renewal": lateRenewal,
  "a failed first certificate order": wrongDnsRecord,
  "a sink outage": sinkOutage,
  "a rejected message": rejectedMessage,
  "a plugin with a problem": troubledPlugin,
  "a failing rule": failingRule,
  "a CA without a CRL": wrongCrl,
  "trouble with windows": troubledWindows,
  "a window's id without a time": unusedWindowId,
  "a broken flow": brokenFlow,
  "a flow's missing stream": missingStream,
  "an etcd outage": etcdOutage,
  "each injected cluster state": injectedClusterStates,
  "each injected statistic": injectedStatistics,
};

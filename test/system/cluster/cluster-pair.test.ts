// Two nodes and a witness with an etcd quota of 8 MiB. The tests build on each other, because a cluster is slow to
// start. Only the first node forbids a single copy.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { needEtcd } from "../../kit/etcd.ts";
import { freePortRow } from "../../kit/free-ports.ts";
import { Site } from "../listeners/ca-site.ts";
import { eventually } from "./cluster-processes.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";

needEtcd();
const host = "127.0.0.1";
const slow = { timeout: 240_000 };
const ports = [await freePortRow(6), await freePortRow(6), await freePortRow(6)] as const;
const persistent = { clientId: "reader", clean: false, properties: { sessionExpiryInterval: 3600 } };
const start = ["start", "-c", "akasa.yaml"];

class Machine extends Site {
  readonly name: string;
  readonly #port: number;
  #program: ReturnType<Site["spawn"]> | null = null;

  constructor(port: number, settings: object) {
    super();
    this.#port = port;
    this.name = `${host}:${port}`;
    const nodes = ports.slice(0, 2).map((each) => `${host}:${each}`);
    const cluster = { nodes, node: this.name, lease_seconds: 10, floating_address: "192.0.2.10", ...settings };
    const listeners = { mqtt: { addr: `${host}:${port + 4}` }, http: { addr: `${host}:${port + 5}` } };
    writeFileSync(
      this.at("akasa.yaml"),
      JSON.stringify({ listeners, managed_files: true, shards: 1, durability: "quorum", cluster }),
    );
  }

  async run(until = /listening listener=mqtt |running as a witness/): Promise<void> {
    this.#program = this.spawn(start, [`ETCD_QUOTA_BACKEND_BYTES=${8 * 1024 * 1024}`]);
    await this.#program.line(until);
  }

  async logs(line: RegExp): Promise<void> {
    await this.#program?.line(line);
  }

  async kill(): Promise<void> {
    await this.#program?.stop("SIGKILL");
  }

  connect(options = {}): Promise<MqttJs> {
    return eventually(() => MqttJs.connected({ host, port: this.#port + 4 }, 5, options));
  }

  async health(): Promise<string> {
    const response = await fetch(`http://${host}:${this.#port + 5}/health`);
    return `${response.status} ${await response.text()}`;
  }

  reports(pattern: RegExp): Promise<void> {
    return eventually(async () => assert.match(await this.health(), pattern));
  }
}

const first = new Machine(ports[0], { allow_single_copy: false });
const second = new Machine(ports[1], {});
const witness = new Machine(ports[2], { witness: true });
/** The numbers of the acknowledged messages that the reader has not received. */
const owed = new Set<number>();
const typoFiles = ["access.acl", "rules/a.proto"].map((name) => `akasa-data/managed/${name}`);
const validTexts = new Map<string, string>();
let published = 0;
let filling = Promise.resolve();

after(async () => {
  await Promise.all([first, second, witness].map((machine) => machine.kill()));
  for (const { path } of [first, second, witness]) rmSync(path, { recursive: true, force: true, maxRetries: 10 });
});

/** Queues 300 KB for the reader. */
async function publishLarge(node: Machine): Promise<void> {
  const number = published++;
  await using publisher = await node.connect();
  await new Promise((resolve, reject) => {
    publisher.client.once("close", () => reject(new Error("the publisher was disconnected")));
    publisher.client
      .publishAsync("large", `${number} ${randomBytes(150_000).toString("hex")}`, { qos: 1 })
      .then(resolve, reject);
  });
  owed.add(number);
}

async function receiveAll(node: Machine): Promise<void> {
  await using reader = await node.connect(persistent);
  while (owed.size > 0) owed.delete(Number.parseInt((await reader.next()).text));
}

test("two nodes report that one failure would stop them, until a witness runs", slow, async () => {
  await Promise.all([first.run(), second.run()]);
  await first.reports(/singlePointOfFailure/);
  await witness.run();
  await using reader = await first.connect(persistent);
  await reader.client.subscribeAsync("large", { qos: 1 });
  await eventually(async () => assert.doesNotMatch(await second.health(), /singlePointOfFailure/));
});

test("status and health work on the witness", slow, async () => {
  assert.equal(await eventually(() => witness.akasa("health")), "ok");
  assert.match(await eventually(() => witness.akasa("status")), /^witness .*healthy\nnode .*running/);
});

test("a floating address that no node has is reported", slow, () => first.reports(/addressUnassigned/));

test("a standby whose readiness no keepalived checks is a single point of failure", slow, async () => {
  const health = async (probed: readonly number[]): Promise<string> => {
    for (const port of probed) await (await fetch(`http://${host}:${port + 5}/health/ready`)).text();
    return second.health();
  };
  await eventually(async () => assert.match(await health([ports[0]]), /keepalived checks only/));
  await eventually(async () => assert.doesNotMatch(await health(ports.slice(0, 2)), /singlePointOfFailure/));
});

test("a rule in the configuration file of one node is drift until the other node has it", slow, async () => {
  const hooks = [{ module: "akasa:rule", options: { filter: "guarded", refuse_unless: "size > 0" } }];
  const addRule = async (node: Machine): Promise<void> => {
    writeFileSync(node.at("akasa.yaml"), JSON.stringify({ ...JSON.parse(node.read("akasa.yaml")), hooks }));
    await node.akasa("reload");
  };
  await addRule(first);
  await eventually(async () => assert.match(await second.akasa("cluster"), /drift in settings\/hooks/));
  await addRule(second);
  await eventually(async () => assert.doesNotMatch(await second.akasa("cluster"), /settings\/hooks/));
});

async function refusesLargeValues(node: Machine): Promise<void> {
  await using client = await node.connect();
  await client.client.publishAsync("decoded", Buffer.of(8, 1), { qos: 1 });
  await assert.rejects(client.client.publishAsync("decoded", Buffer.of(8, 9), { qos: 1 }), { code: 0x83 });
}

test("a rule that is saved on one node travels with its schema and the schema's imports", slow, async () => {
  const at = (name: string): string => first.at(`akasa-data/managed/rules/${name}`);
  writeFileSync(at("small.yaml"), "{ filter: decoded, decode: { protobuf: a.proto }, refuse_unless: payload.n < 5 }");
  await first.reports(/ruleFailing/);
  mkdirSync(at("types"));
  writeFileSync(at("a.proto"), 'syntax = "proto3"; import "types/b.proto"; message A { int32 n = 1; B b = 2; }');
  writeFileSync(at("types/b.proto"), 'syntax = "proto3"; message B {}');
  // A rule that arrives between the two probes refuses the second probe even without its schema.
  for (const name of ["small.yaml", "a.proto", "types/b.proto"].map((each) => `akasa-data/managed/rules/${each}`))
    await eventually(() => assert.equal(second.read(name), first.read(name)));
  await eventually(() => refusesLargeValues(second));
});

test("a typo in the standby's files does not reach the other node", slow, async () => {
  for (const name of typoFiles) {
    validTexts.set(name, second.read(name));
    writeFileSync(second.at(name), "a typo\n");
  }
  await second.reports(/access file: reload failed/);
  await first.reports(/nodeDrift/);
  for (const name of typoFiles) assert.equal(first.read(name), validTexts.get(name));
});

test("a flow that is saved as a file on the first node runs after that node has failed", slow, async () => {
  const file = "akasa-data/managed/flows/copy.yaml";
  writeFileSync(first.at(file), `from: [in]\nto: { topic: "'out'" }\n`);
  await eventually(() => assert.ok(existsSync(second.at(file))));
  await eventually(async () => assert.match(await first.akasa("flows"), /copy.*running/));
  await second.logs(/flow files read for a failover.*copy/);
  validTexts.set(file, second.read(file));
  writeFileSync(second.at(file), "from: [a typo\n");
  await first.kill();
  await eventually(() => publishLarge(second));
  await using client = await second.connect();
  await client.client.subscribeAsync("out", { qos: 1 });
  await client.client.publishAsync("in", "reading", { qos: 1 });
  assert.equal((await client.next()).text, "reading");
});

test("the standby with the typo serves the persistent sessions of the failed node", slow, async () => {
  await receiveAll(second);
  await refusesLargeValues(second);
  for (const [name, text] of validTexts) writeFileSync(second.at(name), text);
});

test("the status advises replacing the failed node of a pair, not removing it", slow, async () => {
  await eventually(async () => assert.match(await second.akasa("cluster"), /permanently lost: .*--replace/));
  assert.doesNotMatch(await second.akasa("status"), /cluster leave/);
});

test("one node accepts more than etcd's quota during an outage, and reports one copy", slow, async () => {
  while (owed.size < 30) await eventually(() => publishLarge(second));
  await second.reports(/^200 .*one copy/);
});

test("the outdated node and the witness serve no clients without the other node's data", slow, async () => {
  await second.kill();
  await first.run(/older than the retained log/);
  await first.reports(/^503 .*older than the retained log/);
  await assert.rejects(MqttJs.connected({ host, port: ports[0] + 4 }, 5), /ECONNREFUSED/);
});

test("the outdated node copies all acknowledged messages when the other node returns", slow, async () => {
  await second.run();
  await first.reports(/^200 /);
  await second.kill();
  await eventually(() => publishLarge(first));
  await receiveAll(first);
});

test("a node that keeps a full log stays ready, and delivers QoS 0 between new clients", slow, async () => {
  const fill = async (): Promise<void> => {
    for (let count = 0; count < 20; count++) await eventually(() => publishLarge(first));
  };
  // The message that finds the log full is acknowledged only in the next test.
  filling = fill();
  await first.reports(/^200 .*log is full/);
  await using subscriber = await first.connect();
  await using publisher = await first.connect();
  await subscriber.client.subscribeAsync("live");
  await publisher.client.publishAsync("live", "reading");
  assert.equal((await subscriber.next()).text, "reading");
});

test("durable writes resume when the other node returns to a full log", slow, async () => {
  await second.run();
  await filling;
  await receiveAll(second);
});

test("a removed witness does not add itself again until an operator admits it", slow, async () => {
  await witness.kill();
  await eventually(() => witness.refuses(/is not running/, "health"));
  await eventually(async () => {
    const { exitCode, errors } = await first.spawn(["cluster", "leave", witness.name]).finished;
    assert.equal(exitCode, 0, errors);
    assert.match(errors, /can still read and change the cluster's data: block it in the firewalls/);
  });
  await witness.refuses(/was removed from this cluster/, ...start);
  await first.akasa("cluster", "join", witness.name, "--witness");
  await witness.run();
});

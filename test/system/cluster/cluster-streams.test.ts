import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, before, describe, it, type TestContext } from "node:test";
import type { Packet } from "mqtt";
import type { ConfigSettings } from "../../../src/foundation/config/mod.ts";
import { makeApiKey } from "../../../src/admin/http/mod.ts";
import { akasaMain } from "../../kit/akasa-main.ts";
import { ClusterMachines, loopbackMachines, type MachineAddresses } from "../../kit/cluster-machines.ts";
import { askEtcd } from "../../kit/etcd.ts";
import { freePort, run, SkipTest, temporaryFolder } from "../../kit/mod.ts";
import { Changes } from "./history/changes.ts";
import { checkLogs } from "./history/crashes.ts";
import { keyedPurge, keyedSettings, KeyedWorkload } from "./history/keyed-workload.ts";
import { type Consumer, QueueWorker, StreamReader } from "./history/stream-clients.ts";
import { QueueJudge, StreamJudge } from "./history/stream-judge.ts";
import { eventually } from "./cluster-processes.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";

/** So long that a busy machine evicts no node. The other nodes notice a killed process immediately. */
const leaseSeconds = 60;

const [victim, stateless] = [0, 3];
const noMatchingSubscribers = 0x10;

/** Larger than a request to etcd, and than a page of a snapshot. */
const largePayload = Buffer.alloc(2_000_000, "large");

// The tests share one cluster, and each continues with the state that the previous test has left.
describe("streams and queues on three storage nodes and a stateless node", () => {
  const folder = temporaryFolder("cluster-streams");
  const apiKey = makeApiKey("test", "admin");
  const changes = new Changes(120);
  const onChange = (): void => changes.tell();
  const stream = new StreamJudge();
  const queue = new QueueJudge();
  const clients: (Consumer | MqttJs)[] = [];
  let machines: ClusterMachines;
  let skipReason: string | null = null;
  const apiAddresses: string[] = [];
  /** Streams that replace or extend the victim's configuration. */
  let victimStreams: ConfigSettings["streams"] = {};
  let events = 0;
  let jobs = 0;

  before(async () => {
    while (apiAddresses.length < 4) apiAddresses.push(`127.0.0.1:${await freePort()}`);
    const keysFile = join(folder, "keys");
    writeFileSync(keysFile, apiKey.line);
    const site = await loopbackMachines(4);
    const streams = {
      ...keyedSettings.streams,
      events: { filter: "events/#" },
      large: { filter: "large" },
      changed: { filter: "old" },
    };
    const settingsOf = (machine: number): ConfigSettings => ({
      listeners: {
        mqtt: { addr: site.machines[machine]?.mqtt ?? "" },
        http: { addr: apiAddresses[machine] ?? "", keys_file: keysFile },
      },
      tenants: { acme: { max_queued_bytes: 1000 } },
      streams: machine === victim ? { ...streams, ...victimStreams } : streams,
      queues: { ...keyedSettings.queues, jobs: { filter: "jobs", ack_timeout_seconds: 3600 } },
    });
    const options = { folder, logs: join(folder, "logs"), leaseSeconds, stores: 3, startSeconds: 180, settingsOf };
    try {
      machines = await ClusterMachines.start(site, options);
    } catch (error) {
      if (!(error instanceof SkipTest)) throw error;
      skipReason = error.message;
    }
  });
  afterEach(() => {
    for (const client of clients.splice(0)) {
      if (client instanceof MqttJs) client.client.end(true);
      else client.cut();
    }
  });
  after(() => (skipReason === null ? machines[Symbol.asyncDispose]() : undefined));

  const test = (name: string, body: () => Promise<void>): void =>
    void it(name, (context: TestContext) => (skipReason === null ? body() : context.skip(skipReason)));

  const logOf = (machine: number): string => readFileSync(join(machines.logs, `node-${machine}.log`), "utf8");
  const until = (what: string, condition: () => boolean): Promise<void> => changes.until(condition, () => what);

  async function connect(machine: number): Promise<MqttJs> {
    const client = await eventually(() => MqttJs.connected(machines.endpointOf(machine), 5, { keepalive: 0 }));
    client.client.on("error", () => {
      // A node is killed while clients are connected.
    });
    clients.push(client);
    return client;
  }

  async function subscribe<Client extends Consumer>(client: Client, machine: number): Promise<Client> {
    clients.push(client);
    const attempt = async (): Promise<Client | null> => {
      client.connect(machines.endpointOf(machine));
      await until(`node ${machine} responds`, () => client.isSubscribed || !client.connected);
      return client.isSubscribed ? client : null;
    };
    return changes.attempts(attempt, () => `${client.name} subscribes on node ${machine}`);
  }

  /** Returns the reason code of the PUBACK. Retries while the node rejects the message, as after a disk stall. */
  async function publish({ client }: MqttJs, topic: string, payload: string | Buffer): Promise<number> {
    let reasonCode = 0;
    const note = (packet: Packet): void => void (packet.cmd === "puback" && (reasonCode = packet.reasonCode ?? 0));
    client.on("packetreceive", note);
    await eventually(() => client.publishAsync(topic, payload, { qos: 1 }));
    client.off("packetreceive", note);
    return reasonCode;
  }

  /** Publishes through all given nodes concurrently. The messages are long enough to fill several blocks. */
  async function publishEvents(nodes: readonly number[], countPerNode: number): Promise<void> {
    const publishOn = async (machine: number): Promise<void> => {
      const publisher = await connect(machine);
      const payloads = Array.from({ length: countPerNode }, () => `${events++}`.padEnd(1000));
      for (const payload of payloads) await publish(publisher, `events/${machine}`, payload);
    };
    await Promise.all(nodes.map(publishOn));
  }

  function request(machine: number, line: string, body?: object): Promise<Response> {
    const [method = "", path = ""] = line.split(" ");
    const json = body === undefined ? {} : { "content-type": "application/json" };
    const headers = { authorization: `Bearer ${apiKey.key}`, ...json };
    return fetch(`http://${apiAddresses[machine]}/api/v1${path}`, {
      method,
      headers,
      body: JSON.stringify(body) ?? null,
    });
  }

  /** Returns the body of a response, which must be the same on all nodes. */
  async function sameOnAllNodes(line: string): Promise<Record<string, unknown>> {
    const [first = "", ...others] = await Promise.all(
      machines.numbers.map(async (node) => (await request(node, line)).text()),
    );
    for (const text of others) assert.equal(text, first);
    return JSON.parse(first) as Record<string, unknown>;
  }

  function reader(name: string, isPersistent: boolean): StreamReader {
    return new StreamReader(name, stream, { stream: "events", isPersistent, onChange });
  }

  async function assertReadsAll(client: StreamReader): Promise<void> {
    await until(`${client.name} reads ${events} messages`, () => client.next >= events);
    assert.deepEqual(stream.faults, []);
    assert.equal(new Set(stream.messages.map(({ number }) => number)).size, events);
  }

  async function assertHasLargeMessage(machine: number): Promise<void> {
    const client = await connect(machine);
    await client.client.subscribeAsync("$stream/large@earliest");
    assert.ok((await client.receive(1, 120_000))[0]?.payload.equals(largePayload));
  }

  /** Publishes jobs through node 1 until each worker has received one. */
  async function employ(workers: readonly QueueWorker[]): Promise<void> {
    const { client } = await connect(1);
    const attempt = async (): Promise<true | null> => {
      const payloads = Array.from({ length: 20 }, () => `${jobs++}`);
      await Promise.all(payloads.map((payload) => eventually(() => client.publishAsync("jobs", payload, { qos: 1 }))));
      return workers.every(({ received }) => received > 0) || null;
    };
    await changes.attempts(attempt, () => `each worker gets a job (${workers.map(({ received }) => received).join()})`);
  }

  async function assertJobsAreCompleted(workers: readonly QueueWorker[]): Promise<void> {
    for (const worker of workers) worker.finish();
    const numbers = Array.from({ length: jobs }, (_, number) => number);
    await until("all jobs are completed", () => numbers.every((number) => queue.isCompleted("jobs", number)));
    assert.deepEqual(queue.conflicts(), []);
  }

  const worker = (name: string, machine: number): Promise<QueueWorker> =>
    subscribe(new QueueWorker(name, queue, { queue: "jobs", onChange }), machine);

  test("live readers on all nodes get the messages of all nodes in one order, with the same offsets", async () => {
    const readers = await Promise.all(machines.numbers.map((node) => subscribe(reader(`live-${node}`, false), node)));
    await publishEvents(machines.numbers, 25);
    for (const each of readers) await assertReadsAll(each);
  });

  test("a stream that is created through one node takes publishes on all, and all nodes report the same", async () => {
    const all = await Promise.all(machines.numbers.map(connect));
    await eventually(async () => assert.ok((await request(stateless, "PUT /streams/api", { filter: "api" })).ok));
    assert.deepEqual(await Promise.all(all.map((each) => publish(each, "api", "x"))), [0, 0, 0, 0]);
    assert.equal((await sameOnAllNodes("GET /streams/api"))["messages"], 4);
    assert.equal((await sameOnAllNodes("GET /streams/api/messages?limit=3"))["next"], "3-4");
    await Promise.all(all.map(({ client }) => client.subscribeAsync("$stream/api")));
    await eventually(async () => assert.equal((await sameOnAllNodes("GET /streams/api/readers"))["total"], 4));
    assert.ok((await request(2, "DELETE /streams/api?confirm=true")).ok);
    assert.equal((await sameOnAllNodes("GET /streams/api"))["status"], 404);
  });

  test("concurrent requests to different nodes cannot exceed a tenant's quota together", async () => {
    const settings = { filter: "#", maxBytes: 600 };
    await Promise.all(machines.numbers.map((node) => request(node, `PUT /streams/s${node}?tenant=acme`, settings)));
    assert.equal(((await sameOnAllNodes("GET /streams?tenant=acme"))["items"] as unknown[]).length, 1);
  });

  test("members on all nodes keep each key in order, and a purge through one node applies on all", async () => {
    const keyed = new KeyedWorkload(4, onChange);
    const awaitConnected = (all: readonly Consumer[], isDone: () => boolean): Promise<void> => {
      clients.push(...all);
      return eventually(() => {
        for (const [index, client] of all.entries()) client.connect(machines.endpointOf(index % 4));
        assert.ok(isDone(), keyed.progress);
      });
    };
    const work = (): Promise<void> => {
      keyed.drain();
      return awaitConnected(keyed.clients, () => keyed.isDrained);
    };
    await work();
    const purge = `DELETE /streams/${keyedPurge.name}/messages?filter=${keyedPurge.filter}`;
    await eventually(async () => assert.ok((await request(stateless, purge)).ok));
    keyed.purged();
    await work();
    const pairs = machines.numbers.map((node) => keyed.replays(`node-${node}`));
    const replays = [...pairs.map(([whole]) => whole), ...pairs.map(([, compacted]) => compacted)];
    await awaitConnected(replays, () => replays.every(({ history }) => history !== null));
    assert.deepEqual(
      pairs.flatMap((pair) => keyed.faultsOf(pair)),
      [],
    );
    await eventually(async () =>
      assert.match(JSON.stringify(await sameOnAllNodes("GET /streams/keyed/groups")), /"lag":0/),
    );
  });

  test("a message of 2 MB passes through the log and reaches a stateless node", async () => {
    await publish(await connect(stateless), "large", largePayload);
    await assertHasLargeMessage(stateless);
  });

  test("a persistent reader resumes at its first unacknowledged message on each node", async () => {
    const mover = reader("mover", true);
    for (const [step, machine] of [0, stateless, 1, 2].entries()) {
      mover.acknowledgesTo = (step + 1) * 10;
      await subscribe(mover, machine);
      await until("the reader gets all messages", () => mover.expected === events);
      assert.equal(mover.resumedAt, step * 10);
      mover.disconnect();
      await until("the node closes the connection", () => !mover.connected);
    }
    assert.deepEqual(stream.faults, []);
  });

  test("workers on all nodes get jobs, and each job goes to one worker", async () => {
    const workers = await Promise.all(machines.numbers.map((node) => worker(`worker-${node}`, node)));
    await employ(workers);
    await assertJobsAreCompleted(workers);
  });

  test("workers on all nodes get the jobs of each key in order, without the purged key", async () => {
    const settings = { filter: "keyed/#", orderBy: "levels:1" };
    await eventually(async () => assert.ok((await request(stateless, "PUT /queues/keyed", settings)).ok));
    const publisher = await connect(1);
    for (let job = 0; job < 30; job++) await publish(publisher, `keyed/${job % 3}`, `${job}`);
    await eventually(async () =>
      assert.ok((await request(stateless, "DELETE /queues/keyed/messages?filter=keyed/2")).ok),
    );
    const received: number[] = [];
    const work = async (node: number): Promise<void> => {
      const { client } = await connect(node);
      client.on("message", (_, payload) => {
        received.push(Number(payload.toString()));
        onChange();
      });
      await client.subscribeAsync("$queue/keyed", { qos: 1 });
    };
    await Promise.all(machines.numbers.map(work));
    await until("all jobs arrive", () => received.length >= 20);
    const expected = [0, 1].flatMap((key) => Array.from({ length: 10 }, (_, index) => 3 * index + key));
    assert.deepEqual(
      received.toSorted((one, other) => (one % 3) - (other % 3)),
      expected,
    );
  });

  test("after a node is killed, its jobs are redelivered and readers continue without a gap", async () => {
    const live = await subscribe(reader("stateless", false), stateless);
    const persistent = await subscribe(reader("survivor", true), victim);
    const holder = await worker("holder", victim);
    await employ([holder]);
    await publishEvents([victim], 10);
    await machines.end(victim, "node");
    await until("the connections end", () => !persistent.connected && !holder.connected);
    await publishEvents([1, stateless], 10);
    await assertJobsAreCompleted([await worker("successor", stateless)]);
    await assertReadsAll(live);
    await assertReadsAll(await subscribe(persistent, 2));
  });

  test("a node that joins by snapshot has the same messages and offsets", async () => {
    rmSync(machines.dataOf(victim), { recursive: true });
    const etcd = machines.site.machines[1] as MachineAddresses;
    const { header } = (await askEtcd(etcd, "kv/range", { key: "YQ==" })) as { header: { revision: string } };
    // A storage node that has acknowledged a later message does not need the log up to this revision.
    await publishEvents([1, 2], 1);
    await eventually(async () => {
      const response = await askEtcd(etcd, "kv/compaction", { revision: header.revision });
      assert.match(JSON.stringify(response), /"header"|has been compacted/);
    });
    victimStreams = {
      changed: { filter: "new" },
      own: { filter: "own" },
      events: { filter: "events/#", max_messages: 10 },
    };
    machines.run(victim, "node");
    await machines.listens(victim);
    assert.match(logOf(victim), /copying a snapshot/);
    await publishEvents([victim], 40);
    await assertReadsAll(await subscribe(reader("copy", false), victim));
    await assertHasLargeMessage(victim);
  });

  test("a node that returns with a lower limit reports drift, and deletes messages only after an edit", async () => {
    assert.match(logOf(victim), /configuration drift: stream has lower limits.*events/);
    const state = async (): Promise<unknown[]> => {
      const body = (await (await request(1, "GET /streams/events")).json()) as Record<string, unknown>;
      return [body["messages"], body["driftingNodes"]];
    };
    await eventually(async () => assert.deepEqual(await state(), [events, [machines.site.machines[victim]?.node]]));
    assert.ok((await request(victim, "POST /reload")).ok);
    assert.deepEqual(await state(), [events, [machines.site.machines[victim]?.node]]);
    const file = join(machines.logs, `node-${victim}.yaml`);
    writeFileSync(file, readFileSync(file, "utf8").replace('"max_messages":10}', '"max_messages":11}'));
    assert.ok((await request(victim, "POST /reload")).ok);
    await eventually(async () => assert.deepEqual(await state(), [11, []]));
  });

  test("the settings of the node that started last apply on all nodes, also after its failover", async () => {
    assert.match(logOf(victim), /configured differently on other nodes.*changed/);
    const persistent = await subscribe(reader("witness", true), victim);
    await machines.end(victim, "node");
    await until("the connection ends", () => !persistent.connected);
    // The session is available again once another node, which has the old settings, has taken over the slot.
    await subscribe(persistent, 1);
    await publishEvents([1, 2, stateless], 1);
    const publisher = await connect(1);
    assert.equal(await publish(publisher, "new", ""), 0);
    assert.equal(await publish(publisher, "old", ""), noMatchingSubscribers);
  });

  test("a stream that only a removed node has configured takes no more messages", async () => {
    const publisher = await connect(2);
    assert.equal(await publish(publisher, "own", ""), 0);
    const words = ["cluster", "leave", machines.site.machines[victim]?.node ?? ""];
    const api = ["--key", apiKey.key, "--url", `http://${apiAddresses[1]}`];
    const { exitCode, errors } = await run(process.execPath, [akasaMain, ...words, ...api], { within: 120_000 })
      .finished;
    assert.equal(exitCode, 0, errors);
    await eventually(async () => assert.equal(await publish(publisher, "own", ""), noMatchingSubscribers));
    assert.equal(await publish(publisher, "events/2", "0"), 0);
    await eventually(async () => assert.ok((await request(2, "PUT /streams/own", { filter: "own" })).ok));
    assert.equal(await publish(publisher, "own", ""), 0);
  });

  test("no node logs an error about streams or queues, not even when it stops", async () => {
    for (const machine of [stateless, 2]) await machines.end(machine, "node", "SIGTERM");
    checkLogs(machines);
  });
});

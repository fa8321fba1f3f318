import assert from "node:assert/strict";
import { chownSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { IClientOptions } from "mqtt";
import { akasaMain } from "../../kit/akasa-main.ts";
import { etcdArguments } from "../../kit/etcd.ts";
import { freePorts, type RealClient, run, SkipTest, temporaryFolder, transportUnderTest } from "../../kit/mod.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";

/** Milliseconds after which a program that still runs is stuck. */
const within = 240_000;

/** A client whose messages wait for it. */
const kept: IClientOptions = { clientId: "kept", clean: false, properties: { sessionExpiryInterval: 3600 } };

/** Three machines: each has a member of etcd, and the first two a node. */
class Machines {
  readonly mqtt: readonly number[];
  readonly #folder = temporaryFolder("recovery");
  readonly #ports: readonly number[];
  readonly #started: RealClient[] = [];

  constructor(ports: readonly number[]) {
    this.#ports = ports;
    this.mqtt = ports.slice(8);
  }

  etcd(machine: number, ...more: readonly string[]): RealClient {
    const address = (port: number): string => `http://127.0.0.1:${this.#ports[port]}`;
    const peers = [0, 1, 2].map((member) => `m${member}=${address(member)}`).join();
    const folder = join(this.#folder, `etcd-${machine}`);
    const urls = { name: `m${machine}`, peers, client: address(3 + machine), peer: address(machine) };
    return this.#run(etcdArguments(folder, urls, more));
  }

  /** The configuration file of a node. */
  config(machine: number): string {
    const file = join(this.#folder, `${machine}.yaml`);
    const nodes = [6, 7].map((port) => `127.0.0.1:${this.#ports[port]}`);
    const etcd = [3, 4, 5].map((port) => `http://127.0.0.1:${this.#ports[port]}`);
    const config = {
      listeners: { mqtt: { addr: `127.0.0.1:${this.mqtt[machine]}` }, http: null },
      auth: { enable: false },
      durability: "quorum",
      data_dir: join(this.#folder, `data-${machine}`),
      cluster: { nodes, node: nodes[machine], etcd },
      ...transportUnderTest(),
    };
    writeFileSync(file, JSON.stringify(config));
    return file;
  }

  akasa(...words: readonly string[]): RealClient {
    return this.#run([process.execPath, akasaMain, ...words]);
  }

  /** Connects a client. Tries again while the sessions of another machine are being taken over. */
  async client(machine: number, options: IClientOptions = {}): Promise<MqttJs> {
    for (;;) {
      try {
        return await MqttJs.connected({ host: "127.0.0.1", port: this.mqtt[machine] ?? 0 }, 5, options);
      } catch (error) {
        assert.match(String(error), /closed before a CONNACK/);
      }
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#started.map((each) => each.stop("SIGKILL")));
  }

  #run([program = "", ...words]: readonly string[]): RealClient {
    const started = run(program, words, { within });
    this.#started.push(started);
    return started;
  }
}

test("the only remaining node of three recovers the cluster with all its data", async (context) => {
  // Other tests want nothing stored; here the file says what is.
  delete process.env["AKASA_DURABILITY"];
  await using machines = new Machines(await freePorts(10));
  let lost: RealClient[];
  try {
    lost = [machines.etcd(0), machines.etcd(2)];
  } catch (error) {
    if (!(error instanceof SkipTest)) throw error;
    context.skip(error.message);
    return;
  }
  let etcd = machines.etcd(1);
  const nodes = [0, 1].map((machine) => machines.akasa("start", "--config", machines.config(machine)));
  await Promise.all(nodes.map((node) => node.line(/listening/)));
  const client = await machines.client(0, kept);
  await client.client.subscribeAsync("q/#", { qos: 1 });
  await client.client.endAsync();
  const publisher = await machines.client(0);
  for (let index = 0; index < 10; index++) await publisher.client.publishAsync("q/a", `${index}`, { qos: 1 });
  // The second machine has what came before this.
  const witness = await machines.client(1);
  await witness.client.publishAsync("q/a", "10", { qos: 1, retain: true });

  await Promise.all([...nodes, ...lost, etcd].map((each) => each.stop("SIGKILL")));
  const recover = ["cluster", "recover", "--config", machines.config(1)];
  if (process.getuid?.() === 0) {
    const { data_dir } = JSON.parse(readFileSync(machines.config(1), "utf8")) as { data_dir: string };
    chownSync(join(data_dir, "FORMAT"), 1883, 1883);
    assert.match((await machines.akasa(...recover).finished).errors, /owned by user 1883/);
    chownSync(join(data_dir, "FORMAT"), 0, 0);
  }
  const early = await machines.akasa(...recover).finished;
  assert.match(early.errors, /etcd is unreachable or has no quorum.*--force-new-cluster/);
  etcd = machines.etcd(1, "--force-new-cluster");
  const asked = await machines.akasa(...recover).finished;
  const name = /add --confirm (\S+)/.exec(asked.output)?.[1] ?? assert.fail(asked.output + asked.errors);
  const done = await machines.akasa(...recover, "--confirm", name).finished;
  // To look is no change: otherwise nobody could tell which machine has the latest data.
  const lastChange = /last changed at \S+/;
  assert.equal(lastChange.exec(done.output)?.[0], lastChange.exec(asked.output)?.[0] ?? "no word of it");
  assert.match(done.output, /Done/, done.errors);

  await machines.akasa("start", "--config", machines.config(1)).line(/listening/);
  const back = await machines.client(1, kept);
  const texts = (await back.receive(11)).map(({ text }) => text);
  assert.deepEqual(
    texts,
    Array.from({ length: 11 }, (_, index) => `${index}`),
  );
});

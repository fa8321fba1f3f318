// A cluster with automatic TLS, from its first order to its restore from a complete backup.
import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { needEtcd } from "../../kit/etcd.ts";
import { freePortRow } from "../../kit/free-ports.ts";
import { freePorts, Pebble } from "../../kit/mod.ts";
import { eventually } from "./cluster-processes.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { nextCertificate } from "../listeners/presented-certificate.ts";
import { scenario } from "../kit/scenario.ts";
import { UserFolder } from "../kit/user-folder.ts";

const host = "127.0.0.1";
const domains = ["a.example.test", "b.example.test"];

scenario(
  "one node orders the certificate for all, and a restored cluster has it, its users, its bans and its messages",
  async () => {
    needEtcd();
    await using pebble = await Pebble.start();
    // Each name leads to another node, so the order succeeds only if both nodes respond.
    await pebble.changeDns("add-a", { host: domains[1], addresses: ["127.0.0.2"] });
    using folder = new UserFolder();
    const nodes = [`${host}:${await freePortRow(3)}`, `${host}:${await freePortRow(3)}`];
    const [firstPort = 0, secondPort = 0] = await freePorts(2);
    const ports = [firstPort, secondPort];
    const challengeAddress = (node: number): string => `127.0.0.${node + 1}:${pebble.ports.http}`;
    for (const [node, port] of ports.entries()) {
      const config = {
        listeners: { mqtt: { addr: `${host}:0` }, mqtts: { addr: `${host}:${port}` } },
        acme: { ...pebble.settings(...domains), addr: challengeAddress(node) },
        managed_files: true,
        auth: { enable: true },
        durability: "quorum",
        shards: 1,
        data_dir: `data-${node}`,
        cluster: { nodes, node: nodes[node], trusted_network: true, lease_seconds: 20, drain_timeout_seconds: 0 },
      };
      writeFileSync(join(folder.path, `${node}.yaml`), JSON.stringify(config));
    }
    const trust = { servername: "a.example.test", ca: pebble.rootPem };
    const serials = (): Promise<string[]> =>
      Promise.all(ports.map(async (port) => (await nextCertificate({ port, ...trust })).serialNumber));
    /** Runs the nodes during `body`, and returns how many certificates they have obtained. */
    const withNodes = async (files: readonly string[], body: () => Promise<void>): Promise<number> => {
      const programs = files.map((file) => folder.spawn(["start", "--config", file]));
      try {
        await Promise.all(programs.map((program) => program.line(/listening listener=mqtts/)));
        await body();
      } finally {
        await Promise.all(programs.map((program) => program.stop()));
      }
      const logs = await Promise.all(programs.map(async ({ finished }) => (await finished).output));
      return logs.join("").match(/certificate obtained/g)?.length ?? 0;
    };

    let [password, serial] = ["", ""];
    const connect = (port: number, clientId: string): Promise<MqttJs> => {
      const session = { clientId, clean: false, properties: { sessionExpiryInterval: 3600 } };
      return MqttJs.connected({ host, port }, 5, {
        protocol: "mqtts",
        ...trust,
        username: "pump",
        password,
        ...session,
      });
    };
    const firstOrders = await withNodes(["0.yaml", "1.yaml"], async () => {
      const [one = "", other] = await serials();
      assert.equal(other, (serial = one));
      password = await folder.akasa("users", "add", "pump", "--generate", "--data-dir", "data-0");
      await folder.akasa("bans", "add", "client", "rogue", "--data-dir", "data-0");
      await using sleeper = await eventually(() => connect(secondPort, "sleeper"));
      await sleeper.client.subscribeAsync("t", { qos: 1 });
      await sleeper.client.endAsync();
      await using device = await eventually(() => connect(firstPort, "device"));
      await device.client.publishAsync("t", "queued", { qos: 1 });
      await folder.akasa("backup", "--complete", "akasa.backup", "--data-dir", "data-0");
    });
    assert.equal(firstOrders, 1);
    for (const name of ["0.yaml", "1.yaml", "data-0", "data-1"]) rmSync(join(folder.path, name), { recursive: true });

    const second = [
      `cluster.node=${nodes[1]}`,
      `listeners.mqtts.addr=${host}:${secondPort}`,
      `acme.addr=${challengeAddress(1)}`,
    ];
    await Promise.all([
      folder.akasa("restore", "akasa.backup", "first"),
      folder.akasa("restore", "akasa.backup", "second", "--join", ...second.flatMap((pair) => ["--set", pair])),
    ]);
    const laterOrders = await withNodes(["first/akasa.yaml", "second/akasa.yaml"], async () => {
      assert.deepEqual(await serials(), [serial, serial]);
      await using sleeper = await eventually(() => connect(secondPort, "sleeper"));
      assert.equal((await sleeper.next()).text, "queued");
      await assert.rejects(connect(secondPort, "rogue"), /Banned/i);
    });
    assert.equal(laterOrders, 0);
  },
  { within: 400_000 },
);

// What operators and load balancers see while etcd members are damaged.
import assert from "node:assert/strict";
import { existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { makeApiKey } from "../../../src/admin/http/mod.ts";
import { akasaMain } from "../../kit/akasa-main.ts";
import { ClusterMachines, loopbackMachines } from "../../kit/cluster-machines.ts";
import { askEtcd, damageMember, memberFolderIn } from "../../kit/etcd.ts";
import { freePorts, run, temporaryFolder } from "../../kit/mod.ts";
import { eventually } from "./cluster-processes.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";

scenario(
  "a damaged etcd member is reported, and is replaced only while the other members have a quorum",
  async () => {
    const folder = temporaryFolder("etcd-health");
    const site = await loopbackMachines(3);
    const http = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
    const { key, line } = makeApiKey("test", "admin");
    await using machines = await ClusterMachines.start(site, {
      folder,
      logs: join(folder, "logs"),
      ownEtcd: true,
      leaseSeconds: 60,
      startSeconds: 180,
      settingsOf: (node) => {
        const keys_file = join(folder, `${node}`, "keys");
        writeFileSync(keys_file, line);
        return {
          listeners: { mqtt: { addr: site.machines[node]?.mqtt ?? "" }, http: { addr: http[node] ?? "", keys_file } },
        };
      },
    });
    const cluster = async (node: number, ...args: string[]): Promise<string> => {
      const argv = [akasaMain, "cluster", ...args, "--key", key, "--url", `http://${http[node]}`];
      const { output, errors } = await run(process.execPath, argv).finished;
      return output + errors;
    };
    const statusMatches = (pattern: RegExp): Promise<void> =>
      eventually(async () => assert.match(await cluster(0, "status"), pattern));
    const readinessMatches = (node: number, pattern: RegExp): Promise<void> =>
      eventually(async () => {
        const response = await fetch(`http://${http[node]}/health/ready`);
        assert.match(`${response.status} ${await response.text()}`, pattern);
      });
    const memberOf = (node: number): string => memberFolderIn(machines.dataOf(node));
    const copiesOf = (node: number): string[] => globSync(`${memberOf(node)}.damaged-*`);
    await statusMatches(/survives 1 more failure[^]*(?:healthy +3\.\d+\.\d+[^]*){3}/);
    await using bystander = await eventually(() => MqttJs.connected(machines.endpointOf(2), 5, { keepalive: 0 }));
    await bystander.client.subscribeAsync("news", { qos: 1 });

    const alarm = (action: string): Promise<void> =>
      eventually(async () => {
        const request = { action, alarm: "CORRUPT", memberID: "1" };
        assert.match(
          JSON.stringify(await askEtcd(site.machines[0] ?? { etcd: "" }, "maintenance/alarm", request)),
          /header/,
        );
      });
    await alarm("ACTIVATE");
    await readinessMatches(0, /^503 .*CORRUPT alarm/);
    await statusMatches(/ alarm [^]*CORRUPT alarm blocks all writes/);
    await alarm("DEACTIVATE");
    await readinessMatches(0, /^200/);

    // The node has used up its replacements, so the member stays damaged.
    await machines.end(1, "node", "SIGTERM");
    damageMember(machines.dataOf(1));
    for (const copy of [1, 2, 3]) mkdirSync(`${memberOf(1)}.damaged-${copy}`);
    machines.run(1, "node");
    await readinessMatches(1, /^503 .*damaged, and has been replaced 3 times/);
    await readinessMatches(0, /^200/);
    await statusMatches(/survives no further failure[^]* down [^]*stop no other storage node/);
    assert.match(await cluster(0, "drain"), /would lose the quorum/);
    assert.match(await cluster(0, "drain", "--force"), /has no clients/);
    await cluster(0, "drain", "--cancel");

    for (const copy of copiesOf(1)) rmSync(copy, { recursive: true });
    await readinessMatches(1, /^200/);
    await statusMatches(/survives 1 more failure/);
    assert.deepEqual(
      copiesOf(1).map((copy) => existsSync(join(copy, "member/snap/db"))),
      [true],
    );
    await using publisher = await eventually(() => MqttJs.connected(machines.endpointOf(1), 5, { keepalive: 0 }));
    await publisher.client.publishAsync("news", "replaced", { qos: 1 });
    assert.equal((await bystander.next()).text, "replaced");

    for (const node of [1, 2]) damageMember(machines.dataOf(node));
    await Promise.all([1, 2].map((node) => machines.end(node, "etcd")));
    const log = (): string => readFileSync(join(machines.logs, "node-2.log"), "utf8");
    await eventually(() => assert.match(log(), /have no quorum: keep all data directories/));
    await statusMatches(/quorum +lost[^]*akasa cluster recover/);
    assert.deepEqual(copiesOf(2), []);
    assert.doesNotMatch(log(), /delete/);
  },
  { within: 400_000 },
);

// Upgrades clusters of releases that cannot run beside this release, taken from the repository's history.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { akasaMain } from "../../kit/akasa-main.ts";
import { ClusterMachines, loopbackMachines } from "../../kit/cluster-machines.ts";
import { run, temporaryFolder } from "../../kit/mod.ts";
import { mainOfRelease } from "../../kit/earlier-release.ts";
import { eventually } from "./cluster-processes.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";

// Akasa 0.2.0 runs Debian's etcd 3.4.
process.env["TEST_ETCD"] = "debian";

const persistent = { clientId: "device", clean: false, properties: { sessionExpiryInterval: 3600 } };

async function upgradeFrom(commit: string, version: string): Promise<void> {
  const old = { main: mainOfRelease(commit) };
  const folder = temporaryFolder("stopped-upgrade");
  await using machines = await ClusterMachines.start(await loopbackMachines(3), {
    folder,
    logs: join(folder, "logs"),
    ownEtcd: true,
    leaseSeconds: 10,
    startSeconds: 180,
    // The checkout has no native addon.
    settings: { transport: "node" },
    firstStart: () => old,
  });
  const connect = (node: number, change: object = {}): Promise<MqttJs> =>
    eventually(() => MqttJs.connected(machines.endpointOf(node), 5, { keepalive: 0, ...change }));
  const publish = async (node: number, text: string): Promise<void> => {
    await using publisher = await connect(node);
    await publisher.client.publishAsync("events", text, { qos: 2 });
  };
  const logs = (node: number, pattern: RegExp): Promise<void> =>
    eventually(() => assert.match(readFileSync(join(machines.logs, `node-${node}.log`), "utf8"), pattern));
  const { client } = await connect(1, persistent);
  await client.subscribeAsync("events", { qos: 2 });
  await client.endAsync();
  await publish(0, "before");
  if (version === "0.2.0") {
    const argv = [
      process.execPath,
      akasaMain,
      "cluster",
      "upgrade-etcd",
      "--config",
      join(machines.logs, "node-0.yaml"),
    ];
    const { errors } = await run("/usr/bin/env", ["-u", "AKASA_DURABILITY", ...argv], { within: 120_000 }).finished;
    assert.match(errors, /nothing was changed/);
  }

  await machines.end(0, "node", "SIGTERM");
  machines.run(0, "node");
  await logs(0, new RegExp(`cannot run beside .*Akasa ${version}.*stop all nodes to upgrade`));
  // The waiting node can get this message only from the old nodes or from their log.
  await publish(2, "refused");
  await Promise.all(machines.numbers.map((node) => machines.end(node, "node", "SIGTERM")));

  for (const node of [0, 1]) machines.run(node, "node");
  await Promise.all([0, 1].map((node) => machines.listens(node)));
  // The last node was forgotten. Only 0.2.0 can tell from the cluster's versions that it is too old.
  machines.run(2, "node", old);
  await (version === "0.2.0"
    ? logs(2, /uses log version \d+.*upgrade this node/)
    : logs(0, /release of Akasa is too old/));
  await publish(0, "forgotten");
  await machines.end(2, "node", "SIGTERM");
  machines.run(2, "node");
  await machines.listens(2);
  await publish(2, "after");
  await using device = await connect(2, persistent);
  assert.deepEqual(
    (await device.receive(4)).map(({ text }) => text),
    ["before", "refused", "forgotten", "after"],
  );
}

for (const [commit, version] of Object.entries({ "690a1324": "0.2.0", "4927181d": "0.3.0", "91d72f66": "0.7.0" })) {
  scenario(
    `a cluster of ${version} never runs beside this release, and is upgraded while its nodes are stopped`,
    () => upgradeFrom(commit, version),
    { within: 400_000 },
  );
}

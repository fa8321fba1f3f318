import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type ApiSchemas, makeApiKey } from "../../../src/admin/http/mod.ts";
import type { ConfigSettings } from "../../../src/foundation/config/mod.ts";
import { ClusterMachines, loopbackMachines } from "../../kit/cluster-machines.ts";
import { freePorts, temporaryFolder } from "../../kit/mod.ts";
import { FlowSink } from "../flows/flow-sink.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";
import { eventually } from "./cluster-processes.ts";

async function notifyThroughFailover(): Promise<void> {
  const [folder, ports, { key, line }] = [temporaryFolder("notify"), await freePorts(3), makeApiKey("ann", "admin")];
  await using sink = await FlowSink.start();
  const pathOf = (machine: number, name: string): string => join(folder, `files-${machine}`, name);
  const flow = { from: ["$events/problem_started", "$events/problem_ended"], to: sink.targetOf("notify") };
  // More causes than a node shares with the others.
  const denied = Array.from({ length: 60 }, (_, index) => `t${index}`);
  for (const machine of ports.keys()) {
    mkdirSync(pathOf(machine, "flows/connections"), { recursive: true });
    writeFileSync(pathOf(machine, "flows/connections/sink.yaml"), sink.connection);
    writeFileSync(pathOf(machine, "flows/notify.yaml"), JSON.stringify(flow));
    writeFileSync(pathOf(machine, "keys"), line);
    writeFileSync(pathOf(machine, "acl"), `${denied.map((topic) => `deny all ${topic}\n`).join("")}allow all #\n`);
  }
  const site = await loopbackMachines(3);
  const settingsOf = (machine: number): ConfigSettings => ({
    listeners: {
      mqtt: { addr: site.machines[machine]?.mqtt ?? "" },
      http: { addr: `127.0.0.1:${ports[machine]}`, keys_file: pathOf(machine, "keys") },
    },
    flows_dir: pathOf(machine, "flows"),
    acl: { file: pathOf(machine, "acl") },
    max_topic_levels: 1,
  });
  const options = { folder, logs: join(folder, "logs"), leaseSeconds: 60, startSeconds: 180, settingsOf };
  await using machines = await ClusterMachines.start(site, options);
  const request = (machine: number, path: string, method = "GET"): Promise<Response> =>
    fetch(`http://127.0.0.1:${ports[machine]}/api/v1/${path}`, { method, headers: { authorization: `Bearer ${key}` } });
  const lossesOf = async (machine: number): Promise<ApiSchemas["Loss"][]> =>
    ((await (await request(machine, "losses")).json()) as { items: ApiSchemas["Loss"][] }).items;
  const lose = async (machine: number, topic: string): Promise<void> => {
    await using device = await eventually(() => MqttJs.connected(machines.endpointOf(machine), 4, { keepalive: 0 }));
    await device.client.publishAsync(topic, "1", { qos: 1 });
  };
  const untilSent = (running: readonly number[], problem: string): Promise<string[]> =>
    eventually(async () => {
      for (const machine of running) await request(machine, "status");
      const events = sink.distinctOf("notify").map((text) => JSON.parse(text) as Record<string, string>);
      assert.ok(events.some((event) => event["problem"] === problem));
      return events.flatMap((event) => (event["problem"] === "publishDenied" ? (event["event"] ?? "") : []));
    });
  for (const machine of ports.keys()) await lose(machine, "a/b");
  await untilSent([0, 1, 2], "publishDenied");
  // The first slot, which sends the events, is on the first node.
  await machines.end(0, "node");
  assert.deepEqual(await untilSent([1, 2], "nodeDown"), ["problem_started"]);

  await eventually(async () => assert.equal((await lossesOf(1))[0]?.count, 3));
  const [loss] = await lossesOf(1);
  assert.equal((await request(1, `losses/${loss?.id}/accept`, "POST")).status, 204);
  machines.run(0, "node", {});
  await machines.listens(0);
  await eventually(async () => assert.equal((await lossesOf(0))[0]?.accepted?.by, "ann"));
  await lose(0, "a/b");
  assert.doesNotMatch(await (await fetch(`http://127.0.0.1:${ports[0]}/health`)).text(), /publishDenied/);

  for (const topic of denied) await lose(2, topic);
  await eventually(async () => {
    const starts = (await untilSent([0, 1, 2], "publishDenied")).filter((event) => event === "problem_started");
    assert.equal(starts.length, 1 + denied.length);
  });
  await eventually(async () => {
    const { alerts } = (await (await request(1, "status")).json()) as ApiSchemas["Status"];
    const messages = alerts.flatMap(({ kind, message }) => (kind === "publishDenied" ? message : []));
    assert.match(messages.join(), /publishes to t59;/);
    const more = /: (\d+) more, which/.exec(messages.join())?.[1];
    assert.equal(messages.length - 1 + Number(more), denied.length);
  });
}

scenario("a cluster sends a problem once through a failover, and replicates its acceptance", notifyThroughFailover, {
  within: 400_000,
});

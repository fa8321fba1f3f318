import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ConfigSettings } from "../../../src/foundation/config/mod.ts";
import { ClusterMachines, loopbackMachines } from "../../kit/cluster-machines.ts";
import { temporaryFolder } from "../../kit/mod.ts";
import { checkLogs } from "./history/crashes.ts";
import { eventually } from "./cluster-processes.ts";
import { FlowSink } from "../flows/flow-sink.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";

const flows = ["a", "b", "c"];

/** So long that a busy machine evicts no node. The other nodes notice a killed process immediately. */
const leaseSeconds = 60;

scenario(
  "flows keep their positions in a stream when they move, fail over and return",
  async () => {
    const folder = temporaryFolder("cluster-flow-streams");
    await using sink = await FlowSink.start();
    const directoryOf = (machine: number): string => join(folder, `flows-${machine}`);
    for (const directory of [0, 1, 2].map(directoryOf)) {
      mkdirSync(join(directory, "connections"), { recursive: true });
      writeFileSync(join(directory, "connections/sink.yaml"), sink.connection);
      for (const flow of flows) {
        const keys = { from: ["$stream/events@earliest"], to: sink.targetOf(flow), batch: { messages: 5 } };
        writeFileSync(join(directory, `${flow}.yaml`), JSON.stringify(keys));
      }
    }
    const settingsOf = (machine: number): ConfigSettings => ({
      flows_dir: directoryOf(machine),
      streams: { events: { filter: "events" } },
    });
    const options = { folder, logs: join(folder, "logs"), leaseSeconds, startSeconds: 180, settingsOf };
    await using machines = await ClusterMachines.start(await loopbackMachines(3), options);
    const logOf = (machine: number): string => readFileSync(join(machines.logs, `node-${machine}.log`), "utf8");

    let published = 0;
    const publish = async (): Promise<void> => {
      await using publisher = await eventually(() => MqttJs.connected(machines.endpointOf(2), 5, { keepalive: 0 }));
      for (const end = published + 30; published < end; published++) {
        const payload = String(published);
        await eventually(() => publisher.client.publishAsync("events", payload, { qos: 1 }));
      }
    };
    // A flow that has rewound would write the same messages with new ids.
    const assertWritten = (): Promise<void> =>
      eventually(() => {
        const expected = Array.from({ length: published }, (_, number) => String(number));
        for (const flow of flows) assert.deepEqual(sink.distinctOf(flow), expected, flow);
      });

    await publish();
    for (const machine of machines.numbers) await eventually(() => assert.match(logOf(machine), /flow reads from/));
    await assertWritten();

    for (const flow of flows) sink.statuses.set(flow, 503);
    await publish();
    await machines.end(1, "node");
    sink.statuses.clear();
    await publish();
    await assertWritten();

    machines.run(1, "node");
    await machines.listens(1);
    await publish();
    await assertWritten();

    // The first slot fails over to a node without flow files.
    for (const machine of [1, 2]) for (const flow of flows) rmSync(join(directoryOf(machine), `${flow}.yaml`));
    await machines.end(0, "node");
    await publish();
    await eventually(() => assert.match(logOf(1) + logOf(2), /flow file is missing on this node/));
    machines.run(0, "node");
    await machines.listens(0);
    await publish();
    await assertWritten();
    checkLogs(machines);
  },
  { within: 400_000 },
);

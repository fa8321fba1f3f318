// The features of an embedded broker with a store. That broker runs in the process of the benchmark.
import { join } from "node:path";
import { createBroker, type EmbeddedBroker } from "../../src/mod.ts";
import { type FeatureJob, inWindow, reading } from "./site.ts";

async function take<Item>(items: AsyncIterable<Item>, count: number, use?: (item: Item) => unknown): Promise<void> {
  let left = count;
  for await (const item of items) {
    await use?.(item);
    if (--left === 0) return;
  }
}

export function embeddedJobs(): readonly FeatureJob[] {
  let broker: EmbeddedBroker;
  const publish = (count: number, prefix: string, retain = false): Promise<void> =>
    inWindow(count, (at) => broker.publish({ topic: `${prefix}/${at}`, payload: reading, qos: 1, retain }));
  const jobs: readonly FeatureJob[] = [
    {
      name: "start",
      run({ folder }) {
        broker = createBroker({
          listeners: { mqtt: { addr: "127.0.0.1:0" } },
          durability: "local",
          data_dir: join(folder, "embedded"),
          streams: { history: { filter: "plant/#" } },
          queues: { jobs: { filter: "jobs/#" } },
        });
        return broker.start();
      },
    },
    { name: "retain", run: (_, size) => publish(size, "state", true) },
    {
      name: "fetch retained messages",
      run: (_, size) =>
        new Promise<void>((done) => {
          let left = size;
          void broker.subscribe("state/#", () => void (--left === 0 && done()));
        }),
    },
    { name: "append to a stream", run: (_, size) => publish(size, "plant") },
    { name: "readStream", run: (_, size) => take(broker.readStream("history", { from: "earliest" }), size) },
    {
      name: "consumeQueue, one job at a time",
      prepare: (_, size) => publish(size / 10, "jobs"),
      run: (_, size) => take(broker.consumeQueue("jobs"), size / 10, (job) => job.ack()),
      finish: () => broker.stop(),
    },
  ];
  return jobs.map((job) => ({ ...job, isEmbedded: true }));
}

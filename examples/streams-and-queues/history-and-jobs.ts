// Reads a stream and works on a queue inside the application: node history-and-jobs.ts [data directory]
import { createBroker } from "akasa";

await using broker = createBroker({
  listeners: { mqtt: { addr: "127.0.0.1:0" } },
  durability: "local",
  data_dir: process.argv[2] ?? "akasa-data",
  streams: { telemetry: { filter: "plant/#", max_messages: 1000 } },
  queues: { jobs: { filter: "jobs/#", min_worker_qos: 1 } },
});
await broker.start();

await broker.publish({ topic: "plant/7/temperature", payload: "21.5", qos: 1 });
await broker.publish({ topic: "jobs/print", payload: "report.pdf", qos: 1 });

// Without the `break`, both loops wait for new messages until the broker stops.
for await (const { offset, topic, payload } of broker.readStream("telemetry", { from: "last:1" })) {
  console.log(`offset ${offset}: ${topic} ${payload.toString()}`);
  break;
}

for await (const job of broker.consumeQueue("jobs")) {
  console.log(`attempt ${job.attempt}: ${job.topic} ${job.payload.toString()}`);
  await job.ack();
  break;
}

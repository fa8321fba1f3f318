import assert from "node:assert/strict";
import { once } from "node:events";
import { workQueue } from "../../../src/mod.ts";
import { RawClient, type TestBroker } from "../../kit/mod.ts";
import { durableBrokers, publishAll, subscribed, userProperty } from "../../kit/streams-under-test.ts";
import { akasa } from "../kit/akasa-process.ts";
import { scenario } from "../kit/scenario.ts";

async function withJobs(texts: readonly string[], ack_timeout_seconds = 60): Promise<TestBroker> {
  const jobs = { filter: "jobs/#", order_by: "topic", retry_delay_seconds: 0, min_worker_qos: 1, ack_timeout_seconds };
  const broker = await durableBrokers({ queues: { jobs } })();
  await publishAll(
    await RawClient.connected(broker, 5),
    texts.map((text) => ["jobs/a", text]),
  );
  return broker;
}

async function nextJob(broker: TestBroker): Promise<string> {
  const message = await (await subscribed(broker, "$queue/jobs")).receive();
  return `${message.payload.toString()}#${userProperty(message, "akasa-attempt")}`;
}

function work(broker: TestBroker, ...rest: string[]): ReturnType<typeof akasa> {
  return akasa("queues", "work", "jobs", "-h", broker.host, "-p", String(broker.port), ...rest);
}

scenario("workQueue repeats a job after an error and a lost connection, and stops between two jobs", async () => {
  await using broker = await withJobs(["one", "two"]);
  const stop = new AbortController();
  const seen: string[] = [];
  await workQueue(
    "jobs",
    async ({ payload, attempt, signal }) => {
      seen.push(`${payload.toString()}#${attempt}`);
      if (attempt === 1) throw new Error("the database is down");
      if (attempt === 2) await Promise.all([once(signal, "abort"), RawClient.connected(broker, 5, { clientId: "w" })]);
      else stop.abort();
    },
    { url: `mqtt://${broker.host}:${broker.port}`, connection: { clientId: "w" }, signal: stop.signal },
  );
  assert.deepEqual([...seen, await nextJob(broker)], ["one#1", "one#2", "one#3", "two#1"]);
});

scenario("workQueue keeps a job that runs longer than the timeout", async () => {
  await using broker = await withJobs(["long"], 3);
  const stop = new AbortController();
  let redelivered = "";
  const handler = async (): Promise<void> => {
    stop.abort();
    const stuck = await subscribed(broker, "$queue/jobs/jobs/b");
    stuck.publish("jobs/b", "stuck");
    await stuck.next("publish");
    redelivered = await nextJob(broker);
  };
  await workQueue("jobs", handler, { url: `mqtt://${broker.host}:${broker.port}`, signal: stop.signal });
  assert.equal(redelivered, "stuck#2");
});

scenario("akasa queues work passes the payload on standard input, retries a failure, and reconnects", async () => {
  await using broker = await withJobs(["$(one)", "hang"]);
  const script =
    'job=$(cat); echo "$JOB_TOPIC $job $JOB_ATTEMPT"; case $job$JOB_ATTEMPT in hang1) sleep 50;; *1) exit 3;; esac';
  await using worker = work(broker, "-i", "w", "--", "sh", "-c", script);
  for (const line of [/^jobs\/a \$\(one\) 1$/, /\(one\) 2$/, /hang 1$/]) await worker.line(line);
  await RawClient.connected(broker, 5, { clientId: "w" });
  await worker.line(/hang 2$/);
});

scenario("akasa queues work exits if its program is missing, and leaves the job in the queue", async () => {
  await using broker = await withJobs(["one"]);
  const { exitCode, errors } = await work(broker, "--", "./no-such-program").finished;
  assert.match(errors, /cannot run the command/);
  assert.deepEqual([exitCode, await nextJob(broker)], [1, "one#2"]);
});

// `akasa sub` and `akasa pub` acknowledge only the messages that they have printed.
import assert from "node:assert/strict";
import { akasaMain } from "../../kit/akasa-main.ts";
import { RawClient, run } from "../../kit/mod.ts";
import { akasa } from "../kit/akasa-process.ts";
import { persistent } from "../kit/persistent.ts";
import { type RunningBroker, startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

const payloads = Array.from({ length: 100 }, (_, index) => `${index}`);

async function publishAll(broker: RunningBroker): Promise<void> {
  await Promise.all(payloads.map((payload) => broker.broker.publish({ topic: `jobs/${payload}`, payload, qos: 2 })));
}

async function startQueue(): Promise<RunningBroker> {
  const broker = await startRunningBroker({ durability: "local", queues: { jobs: { filter: "jobs/#" } } });
  await publishAll(broker);
  return broker;
}

async function expectJobs(broker: RunningBroker, expected: readonly string[]): Promise<void> {
  const rest = await akasa("sub", "-p", `${broker.port}`, "-t", "$queue/jobs", "-C", `${expected.length}`).finished;
  assert.deepEqual(new Set(rest.output.trim().split("\n")), new Set(expected));
}

for (const words of [["-q", "1"], ["-q", "2", "-V", "3.1.1"], []]) {
  scenario(`akasa sub ${[...words, "-C", "2"].join(" ")} leaves the other jobs in the queue`, async () => {
    await using broker = await startQueue();
    const first = await akasa("sub", "-p", `${broker.port}`, "-t", "$queue/jobs", "-C", "2", ...words).finished;
    assert.deepEqual([first.exitCode, first.output], [0, "0\n1\n"]);
    await expectJobs(broker, payloads.slice(2));
  });
}

scenario("akasa sub leaves the jobs that it hides in the queue", async () => {
  await using broker = await startQueue();
  await akasa("sub", "-p", `${broker.port}`, "-t", "$queue/jobs", "-C", "1", "-T", "jobs/0").finished;
  await expectJobs(broker, payloads.toSpliced(1, 1));
});

scenario("akasa sub -C 1 takes only the job that it prints from the backlog of a shared group", async () => {
  await using broker = await startRunningBroker({ durability: "local" });
  const worker = await RawClient.connected(broker, 5, persistent(5, "worker"));
  await worker.subscribe("$share/pool/jobs/#", { qos: 1 });
  await worker.disconnect();
  await publishAll(broker);
  const look = await akasa("sub", "-p", `${broker.port}`, "-t", "$share/pool/jobs/#", "-C", "1", "-T", "jobs/0")
    .finished;
  assert.equal(look.output, "1\n");
  const back = await RawClient.connected(broker, 5, persistent(5, "worker"));
  for (const payload of payloads.toSpliced(1, 1)) assert.equal((await back.receive()).topic, `jobs/${payload}`);
});

for (const words of [["$share/pool/jobs/#"], ["$queue/jobs", "-q", "0", "-C", "1"]]) {
  scenario(`akasa sub -t ${words.join(" ")} refuses -T, which would consume the hidden jobs`, async () => {
    await using broker = await startQueue();
    const { exitCode, errors } = await akasa("sub", "-p", `${broker.port}`, "-T", "jobs/0", "-t", ...words).finished;
    assert.equal(exitCode, 64);
    assert.match(errors, /would be lost to other workers/);
  });
}

scenario("akasa sub deletes no job if its output cannot be written", async () => {
  await using broker = await startQueue();
  const toFullDisk = ["-c", 'exec "$@" >/dev/full', "sh", process.execPath, akasaMain];
  const worker = run("sh", [...toFullDisk, "sub", "-p", `${broker.port}`, "-t", "$queue/jobs"], { within: 60_000 });
  assert.equal((await worker.finished).exitCode, 1);
  await expectJobs(broker, payloads);
});

for (const qos of [1, 2] as const) {
  scenario(`commands that resume a session print each of its QoS ${qos} messages once`, async () => {
    await using broker = await startRunningBroker();
    const away = await RawClient.connected(broker, 5, persistent(5, "away"));
    await away.subscribe("jobs/#", { qos });
    await away.disconnect();
    await publishAll(broker);
    const session = ["-p", `${broker.port}`, "-c", "-i", "away", "-q", `${qos}`, "-V", qos === 1 ? "5" : "3.1.1"];
    assert.equal((await akasa("pub", ...session, "-t", "other", "-n").finished).exitCode, 0);
    let output = "";
    for (const count of ["2", "98"])
      output += (await akasa("sub", ...session, "-t", "jobs/#", "-C", count).finished).output;
    assert.deepEqual(output.trim().split("\n"), payloads);
  });
}

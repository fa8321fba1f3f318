import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { startTestApi, type TestApi } from "../../kit/api-under-test.ts";
import { packets, prop, RawClient, temporaryFolder } from "../../kit/mod.ts";
import { numbers, persistent, publishAll, userProperty } from "../../kit/streams-under-test.ts";
import { loginOf, tenantFiles } from "../../kit/tenants-under-test.ts";
import { akasa } from "../kit/akasa-process.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { scenario } from "../kit/scenario.ts";

const { auth } = await tenantFiles();
const streams = { log: { filter: "log/#", max_messages: 150 }, "acme/log": { filter: "log/#" } };
const queues = { jobs: { filter: "jobs/#", max_attempts: 2 } };

function start(data_dir: string, shards: number): Promise<TestApi> {
  return startTestApi({ durability: "local", data_dir, shards, auth, streams, queues });
}

async function subscribe(api: TestApi, filter: string, options = {}): Promise<RawClient> {
  const client = await RawClient.connected(api.admin, 5, options);
  assert.deepEqual((await client.subscribe(filter, { qos: 1 })).reasonCodes, [1]);
  return client;
}

/** Receives messages, and describes each with its payload and the given properties. */
async function receive(client: RawClient, count: number, ...properties: string[]): Promise<string[]> {
  const found: string[] = [];
  while (found.length < count) {
    const message = await client.receive();
    const values = properties.map((name) => userProperty(message, `akasa-${name}`));
    found.push([message.payload.toString().trim(), ...values].join(" "));
  }
  return found;
}

async function historyOf(api: TestApi): Promise<string[]> {
  const [log, acme, made] = [
    await subscribe(api, "$stream/log@earliest"),
    await subscribe(api, "$stream/log@earliest", loginOf("acme")),
    await subscribe(api, "$stream/made@earliest"),
  ];
  return [
    ...(await receive(log, 150, "offset", "timestamp")),
    ...(await receive(acme, 1, "offset", "timestamp")),
    ...(await receive(made, 2, "offset", "timestamp")),
  ];
}

/** Leaves a reader at offset 120, and one job in each state: done, dead, failed once and in flight, and waiting. */
async function populate(api: TestApi): Promise<void> {
  await api.request("/streams/made", { method: "PUT", body: { filter: "log/#", maxMessages: 2 } });
  const publisher = await RawClient.connected(api.admin, 5);
  const entries = numbers(0, 200).map((text) => ["log/a", text.padEnd(1000)] as const);
  const reader = await subscribe(api, "$stream/log", persistent("reader"));
  await publishAll(publisher, entries.slice(0, 120));
  await receive(reader, 120);
  await reader.disconnect();
  await publishAll(publisher, entries.slice(120));
  await (await RawClient.connected(api.admin, 5, loginOf("acme"))).publishAcked("log/a", "of acme");
  const worker = await subscribe(api, "$queue/jobs", { properties: [[prop.receiveMaximum, 1]] });
  for (const [job, ...reasonCodes] of [
    ["done", 0],
    ["dead", 0x80, 0x80],
    ["failed", 0x80],
  ] as const) {
    await publisher.publishAcked("jobs/a", job);
    for (const reasonCode of reasonCodes) {
      worker.send(packets.puback((await worker.next("publish")).packetId, { reasonCode }));
    }
  }
  await worker.next("publish");
  await eventually(async () => assert.match(JSON.stringify(await api.json("/streams/log/readers")), /"offset":120/));
  await publisher.publishAcked("jobs/a", "waiting");
}

async function assertRestored(api: TestApi, history: readonly string[], deadLetters: unknown): Promise<void> {
  assert.deepEqual(await historyOf(api), history);
  const reader = await RawClient.connected(api.admin, 5, persistent("reader"));
  await (await RawClient.connected(api.admin, 5)).publishAcked("log/a", "200");
  assert.deepEqual(
    await receive(reader, 81, "offset"),
    numbers(120, 201).map((text) => `${text} ${text}`),
  );
  const { source, maxMessages, nextOffset } = await api.json("/streams/made");
  assert.deepEqual([source, maxMessages, nextOffset], ["api", 2, 201]);
  assert.deepEqual(await api.json("/queues/jobs/dead-letters"), deadLetters);
  const worker = await subscribe(api, "$queue/jobs");
  assert.deepEqual(await receive(worker, 2, "offset", "attempt"), ["failed 2 2", "waiting 3 1"]);
  await api.request("/queues/jobs/dead-letters/retry", { method: "POST" });
  assert.deepEqual(await receive(worker, 1, "offset", "attempt"), ["dead 1 1"]);
}

async function outputOf(words: readonly string[], input?: string): Promise<string> {
  const command = akasa(...words);
  if (input !== undefined) command.endInput(input);
  const { exitCode, output, errors } = await command.finished;
  assert.deepEqual([exitCode, errors], [0, ""]);
  return output;
}

scenario("streams and queues survive a backup and an export, with another number of shards", async () => {
  const folder = temporaryFolder("stream-archive");
  const [file, restored, copied] = [join(folder, "backup"), join(folder, "restored"), join(folder, "copied")];
  let history: string[];
  let deadLetters: unknown;
  {
    await using api = await start(join(folder, "data"), 2);
    await populate(api);
    history = await historyOf(api);
    deadLetters = await api.json("/queues/jobs/dead-letters");
    await outputOf(["backup", file, "--url", api.admin.url, "--key", api.keys.admin]);
  }
  assert.match(
    await outputOf(["import", restored], readFileSync(file, "utf8")),
    /3 streams with 153 messages, 1 queues with 2 messages and 1 dead letters/,
  );
  const summary = await outputOf(["inspect", restored, "--verify"]);
  assert.match(summary, /^stream +log: 150 messages, .*first offset 50, next offset 200, 1 stored readers; 0 corrupt/m);
  assert.match(summary, /^stream +acme\/log: 1 messages/m);
  assert.match(summary, /^queue +jobs: 2 messages, .*1 dead letters/m);
  await outputOf(["import", copied], await outputOf(["export", restored]));
  await using api = await start(copied, 1);
  await assertRestored(api, history, deadLetters);
});

// Every source has a queue and dead letters.
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { Admin, Producer } from "@platformatic/kafka";
import { Kafka } from "../../kit/kafka.ts";
import { RawClient, temporaryFolder } from "../../kit/mod.ts";
import { TestAuthority } from "../../kit/test-certificates.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

for (const kind of ["MQTT", "HTTP"]) {
  it(`a rejected message from ${kind} is a dead letter, which is published after a restart and a retry`, async () => {
    await using remote = await startRunningBroker({});
    const [flows_dir, data_dir] = [temporaryFolder("flow-sources"), temporaryFolder("flow-sources")];
    mkdirSync(join(flows_dir, "connections"));
    const mqtt = { url: `mqtt://${remote.host}:${remote.port}` };
    writeFileSync(join(flows_dir, "connections/remote.yaml"), JSON.stringify({ mqtt }));
    const source = kind === "HTTP" ? { http: true } : { connection: "remote", topics: ["up"] };
    const start = (topic: string) => {
      writeFileSync(join(flows_dir, "in.yaml"), JSON.stringify({ source, to: { topic } }));
      return startRunningBroker({ flows_dir, data_dir, durability: "local" });
    };
    const payload = Buffer.from('{"device":"a"}');
    {
      await using local = await start("payload.typo");
      if (kind === "HTTP") {
        const report = await local.broker.call("sendToFlow", { flow: "in", payload, contentType: "" });
        assert.equal(report?.outcome, "refused");
      } else {
        await eventually(async () => {
          assert.notEqual((await remote.broker.publish({ topic: "up", payload, qos: 1 })).outcome, "unmatched");
        });
      }
      await eventually(async () => assert.equal((await local.broker.call("flows", null))[0]?.deadLetters, 1));
    }
    await using local = await start("payload.device");
    const client = await RawClient.connected(local, 5);
    await client.subscribe("a", { qos: 1 });
    await local.broker.call("removeDeadLetters", { flow: "in", count: 10, retry: true });
    assert.equal(String((await client.receive()).payload), String(payload));
  });
}

scenario("a rejected Kafka record is a dead letter, whose retry has the time of the record", async () => {
  using authority = new TestAuthority();
  await using kafka = await Kafka.start(authority);
  await kafka.createTopic("up", 1);
  const producer = new Producer({ clientId: "test", bootstrapBrokers: [kafka.broker] });
  await producer.send({ messages: [{ topic: "up", value: Buffer.from("[1]"), timestamp: 1_700_000_000_123n }] });
  await producer.close();
  const flows_dir = temporaryFolder("flow-sources");
  mkdirSync(join(flows_dir, "connections"));
  writeFileSync(join(flows_dir, "connections/k.yaml"), JSON.stringify({ kafka: { brokers: [kafka.broker] } }));
  const write = (payload: string): void => {
    const flow = { source: { connection: "k", topics: ["up"] }, steps: [{ for_each: "payload" }], to: { payload } };
    writeFileSync(join(flows_dir, "in.yaml"), JSON.stringify(flow));
  };
  write("item.typo");
  await using local = await startRunningBroker({ flows_dir });
  const status = async () => (await local.broker.call("flows", null))[0];
  await eventually(async () => assert.equal((await status())?.dead, 1));
  const client = await RawClient.connected(local, 5);
  await client.subscribe("up", { qos: 1 });
  write("string(at)");
  await eventually(async () =>
    assert.partialDeepStrictEqual(await status(), { state: "running", dead: 0, deadLetters: 1 }),
  );
  await local.broker.call("removeDeadLetters", { flow: "in", count: 10, retry: true });
  const { payload, properties } = await client.receive();
  assert.equal(String(payload), "2023-11-14T22:13:20.123Z");
  assert.doesNotMatch(JSON.stringify(properties), /akasa-retry/);
});

scenario("the Kafka records that are deleted while a flow is stopped count once, also in a new partition", async () => {
  using authority = new TestAuthority();
  await using kafka = await Kafka.start(authority);
  await kafka.createTopic("up", 2);
  const client = { clientId: "test", bootstrapBrokers: [kafka.broker], retries: 100, retryDelay: 100 };
  const admin = new Admin(client);
  await using _ = { [Symbol.asyncDispose]: () => admin.close() };
  /** Appends ten records to a partition, and deletes its records before `offset`. */
  const fill = async (partition: number, offset: bigint): Promise<void> => {
    const producer = new Producer(client);
    await producer.send({ messages: Array(10).fill({ topic: "up", partition, value: Buffer.from("1") }) });
    await producer.close();
    await admin.deleteRecords({ topics: [{ name: "up", partitions: [{ partition, offset }] }] });
  };
  const flows_dir = temporaryFolder("flow-sources");
  mkdirSync(join(flows_dir, "connections"));
  writeFileSync(join(flows_dir, "connections/k.yaml"), JSON.stringify({ kafka: { brokers: [kafka.broker] } }));
  writeFileSync(join(flows_dir, "in.yaml"), JSON.stringify({ source: { connection: "k", topics: ["up"] }, to: {} }));
  const run = async (expected: { readonly written: number; readonly dropped: number }): Promise<void> => {
    await using local = await startRunningBroker({ flows_dir });
    await eventually(async () => assert.partialDeepStrictEqual((await local.broker.call("flows", null))[0], expected));
  };
  await fill(1, 4n);
  await run({ written: 6, dropped: 0 });
  await admin.createPartitions({ topics: [{ name: "up", count: 4, assignments: null }] });
  await eventually(async () => {
    const { topics } = await admin.metadata({ topics: ["up"], forceUpdate: true });
    assert.equal(topics.get("up")?.partitionsCount, 4);
  });
  for (const [partition, offset] of [10n, 13n, 10n, 1n].entries()) await fill(partition, offset);
  await run({ written: 7 + 9, dropped: 10 + 3 + 10 + 1 });
  await fill(2, 10n);
  await run({ written: 10, dropped: 0 });
});

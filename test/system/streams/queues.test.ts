import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { packets, prop, RawClient, temporaryFolder, type TestBroker } from "../../kit/mod.ts";
import {
  durableBrokers,
  numbers,
  payloads,
  persistent,
  publishAll,
  subscribed,
  userProperty,
} from "../../kit/streams-under-test.ts";
import { eventually } from "../cluster/cluster-processes.ts";

const queues = { jobs: { filter: "jobs/#" } };

async function submit(broker: TestBroker, texts: readonly string[], topic = "jobs/a"): Promise<RawClient> {
  const publisher = await RawClient.connected(broker, 5);
  await publishAll(
    publisher,
    texts.map((text) => [topic, text]),
  );
  return publisher;
}

function worker(broker: TestBroker, receiveMaximum = 1, filter = "$queue/jobs"): Promise<RawClient> {
  return subscribed(broker, filter, { properties: [[prop.receiveMaximum, receiveMaximum]] });
}

/** Receives a job without acknowledging it. Returns its payload and attempt, and its packet identifier. */
async function take(client: RawClient): Promise<{ job: string; packetId: number }> {
  const message = await client.next("publish");
  return { job: `${message.payload.toString()}#${userProperty(message, "akasa-attempt")}`, packetId: message.packetId };
}

describe("a queue", () => {
  it("keeps messages over a restart for an MQTT 3.1.1 worker that joins later", async () => {
    const start = durableBrokers({ queues });
    {
      await using broker = await start();
      await submit(broker, numbers(0, 300));
    }
    await using broker = await start();
    const client = await RawClient.connected(broker, 4);
    assert.deepEqual((await client.subscribe("$queue/jobs", { qos: 2 })).reasonCodes, [1]);
    assert.deepEqual(await payloads(client, 300), numbers(0, 300));
  });

  for (const isStored of [false, true])
    it(`serves a worker whose ${isStored ? "stored" : "in-memory"} session queue is never empty`, async () => {
      await using broker = await durableBrokers({ queues })();
      const client = await subscribed(broker, "$queue/jobs", {
        clientId: "busy",
        properties: [
          [prop.receiveMaximum, 2],
          [prop.sessionExpiryInterval, isStored ? 60 : 0],
        ],
      });
      await client.subscribe("readings", { qos: 1 });
      await submit(broker, numbers(0, 20), "readings");
      const publisher = await submit(broker, ["job", "job", "job"]);
      const texts: string[] = [];
      while (texts.filter((text) => text === "job").length < 3) {
        assert.ok(texts.length < 500, "the jobs starve");
        await publishAll(publisher, [["readings", String(20 + texts.length)]]);
        texts.push(...(await payloads(client, 1)));
      }
      texts.push(...(await payloads(client, 23)));
      assert.deepEqual(
        texts.filter((text) => text !== "job"),
        numbers(0, texts.length - 3),
      );
    });

  it("gives each message to one worker, within its Receive Maximum", async () => {
    await using broker = await durableBrokers({ queues })();
    const workers = [await worker(broker, 2), await worker(broker, 2), await worker(broker, 2)];
    await submit(broker, numbers(0, 20));
    const held = await Promise.all(workers.map(async (each) => [(await take(each)).job, (await take(each)).job]));
    for (const each of workers) await each.expectNothing();
    assert.deepEqual(
      held.flat().toSorted(),
      numbers(0, 6).map((text) => `${text}#1`),
    );
    assert.deepEqual(await payloads(await worker(broker, 5), 14), numbers(6, 20));
  });

  it("redelivers to another worker after a disconnect, and not to the persistent session that left", async () => {
    await using broker = await durableBrokers({ queues })();
    await submit(broker, ["job"]);
    const first = await subscribed(broker, "$queue/jobs", persistent("first"));
    assert.equal((await take(first)).job, "job#1");
    const second = await worker(broker);
    await first.cut();
    assert.equal((await take(second)).job, "job#2");
    const resumed = await RawClient.connected(broker, 5, persistent("first"));
    await submit(broker, ["next"]);
    assert.equal((await take(resumed)).job, "next#1");
  });

  it("redelivers to another worker after a negative PUBACK", async () => {
    await using broker = await durableBrokers({ queues })();
    await submit(broker, ["job"]);
    const first = await worker(broker);
    const { packetId } = await take(first);
    const second = await worker(broker);
    first.send(packets.puback(packetId, { reasonCode: 0x80 }));
    assert.equal((await take(second)).job, "job#2");
  });

  it("keeps rejected jobs for a busy worker, and gives new jobs to the worker that rejected them", async () => {
    await using broker = await durableBrokers({
      queues: { jobs: { filter: "jobs/#", max_attempts: 2, retry_delay_seconds: 0 } },
    })();
    const publisher = await submit(broker, ["slow"]);
    const busy = await worker(broker);
    const slow = await take(busy);
    const rejecting = await worker(broker, 300);
    await publishAll(
      publisher,
      numbers(0, 300).map((text) => ["jobs/a", text]),
    );
    for (const text of numbers(0, 300)) {
      const { job, packetId } = await take(rejecting);
      assert.equal(job, `${text}#1`);
      rejecting.send(packets.puback(packetId, { reasonCode: 0x80 }));
    }
    await rejecting.expectNothing();
    await publisher.publishAcked("jobs/a", "new");
    assert.equal((await take(rejecting)).job, "new#1");
    busy.send(packets.puback(slow.packetId));
    assert.equal((await take(busy)).job, "0#2");
  });

  it("redelivers to the same worker if the other workers have not subscribed to the topic", async () => {
    await using broker = await durableBrokers({ queues })();
    await worker(broker, 1, "$queue/jobs/jobs/other");
    const client = await worker(broker);
    await submit(broker, ["job"]);
    client.send(packets.puback((await take(client)).packetId, { reasonCode: 0x80 }));
    assert.equal((await take(client)).job, "job#2");
  });

  it("treats two subscriptions of one connection as one worker when it redelivers", async () => {
    await using broker = await durableBrokers({ queues })();
    const client = await worker(broker, 5);
    await client.subscribe("$queue/jobs/jobs/a", { qos: 1 });
    await submit(broker, ["job"]);
    const { packetId } = await take(client);
    const other = await worker(broker);
    client.send(packets.puback(packetId, { reasonCode: 0x80 }));
    assert.equal((await take(other)).job, "job#2");
  });

  it("does not make dead letters of the jobs that are queued after a job that crashes its worker", async () => {
    await using broker = await durableBrokers({
      queues: { jobs: { filter: "jobs/#", max_attempts: 2, retry_delay_seconds: 0 } },
    })();
    const publisher = await submit(broker, ["poison", "a", "b"]);
    const crashing = await worker(broker, 3);
    for (const job of ["poison#1", "a#1", "b#1"]) assert.equal((await take(crashing)).job, job);
    await crashing.cut();
    const second = await worker(broker, 3);
    assert.equal((await take(second)).job, "poison#2");
    await publisher.publishAcked("jobs/a", "new");
    assert.equal((await take(second)).job, "new#1");
    await second.cut();
    assert.deepEqual((await payloads(await worker(broker, 3), 3)).toSorted(), ["a", "b", "new"]);
  });

  it("does not count prefetched jobs when a worker disconnects after one job", async () => {
    await using broker = await durableBrokers({ queues: { jobs: { filter: "jobs/#", max_attempts: 1 } } })();
    await submit(broker, numbers(0, 4));
    for (let left = 4; left > 0; left--) {
      const client = await worker(broker, 10);
      const { packetId } = await take(client);
      for (let more = left - 1; more > 0; more--) assert.match((await take(client)).job, /#1$/);
      client.send(packets.puback(packetId));
      await client.disconnect();
    }
  });

  it("counts only the first job when a worker disconnects without finishing any", async () => {
    await using broker = await durableBrokers({ queues: { jobs: { filter: "jobs/#", retry_delay_seconds: 0 } } })();
    await submit(broker, ["a", "b"]);
    for (const expected of [
      ["a#1", "b#1"],
      ["a#2", "b#1"],
    ]) {
      const client = await worker(broker, 10);
      assert.deepEqual([(await take(client)).job, (await take(client)).job].toSorted(), expected);
      await client.disconnect();
    }
  });

  it("deletes a dead letter that is acknowledged after its last timeout", async () => {
    await using broker = await durableBrokers({
      queues: { jobs: { filter: "jobs/#", max_attempts: 2, ack_timeout_seconds: 1, max_messages: 2 } },
    })();
    const publisher = await submit(broker, ["job"]);
    const client = await worker(broker, 10);
    const { packetId } = await take(client);
    assert.equal((await take(client)).job, "job#2");
    // The first timeout of a later job follows the last timeout of this job.
    await publisher.publishAcked("jobs/a", "later");
    for (const job of ["later#1", "later#2"]) assert.equal((await take(client)).job, job);
    assert.equal((await publisher.publishAcked("jobs/a", "next")).reasonCode, 0x97);
    client.send(packets.puback(packetId));
    await eventually(async () => assert.equal((await publisher.publishAcked("jobs/a", "next")).reasonCode, 0));
  });

  it("takes turns with the streams and queues on the same connection", async () => {
    const streams = { one: { filter: "one" }, two: { filter: "two" } };
    await using broker = await durableBrokers({ streams, queues: { ...queues, mail: { filter: "mail" } } })();
    const topics = ["jobs/a", "mail", "one", "two"];
    for (const topic of topics) await submit(broker, numbers(0, 40), topic);
    const client = await worker(broker, 1, "$stream/one@earliest");
    const first = await client.next("publish");
    for (const filter of ["$stream/two@earliest", "$queue/jobs", "$queue/mail"])
      await client.subscribe(filter, { qos: 1 });
    client.send(packets.puback(first.packetId));
    const received: string[] = [];
    while (received.length < 159) received.push((await client.receive()).topic);
    assert.deepEqual([...new Set(received.slice(0, 39))].toSorted(), topics);
  });

  it("redelivers after the timeout as a new PUBLISH, and keeps the old packet identifier reserved", async () => {
    await using broker = await durableBrokers({ queues: { jobs: { filter: "jobs/#", ack_timeout_seconds: 1 } } })();
    await submit(broker, ["job"]);
    const client = await worker(broker, 2);
    const first = await take(client);
    const second = await client.next("publish");
    assert.deepEqual([userProperty(second, "akasa-attempt"), second.dup], ["2", false]);
    assert.notEqual(second.packetId, first.packetId);
    await submit(broker, ["next"]);
    await client.expectNothing();
    client.send(packets.puback(first.packetId));
    assert.equal((await take(client)).job, "next#1");
  });

  it("stops redelivering after max_attempts, and counts the dead letter towards its limit", async () => {
    await using broker = await durableBrokers({
      queues: { jobs: { filter: "jobs/#", max_attempts: 2, max_messages: 2 } },
    })();
    const publisher = await submit(broker, ["bad"]);
    const client = await worker(broker);
    for (const attempt of [1, 2]) {
      const { job, packetId } = await take(client);
      assert.equal(job, `bad#${attempt}`);
      client.send(packets.puback(packetId, { reasonCode: 0x99 }));
    }
    await publishAll(publisher, [["jobs/a", "good"]]);
    assert.equal((await take(client)).job, "good#1");
    assert.equal((await publisher.publishAcked("jobs/a", "more")).reasonCode, 0x97);
  });

  it("does not count a delivery that a restart of the broker has ended", async () => {
    const start = durableBrokers({ queues: { jobs: { filter: "jobs/#", max_attempts: 1 } } });
    const broker = await start();
    await submit(broker, ["job"]);
    // The client is not registered with the broker under test, which would close it before the broker stops.
    const client = await worker({ ...broker, adopt: () => {} });
    await take(client);
    await broker.stop();
    client.close();
    await using restarted = await start();
    assert.equal((await take(await worker(restarted))).job, "job#1");
  });

  it("keeps the messages that a worker may not receive, cannot receive or has not asked for", async () => {
    const file = join(temporaryFolder("acl"), "acl");
    writeFileSync(file, "deny receive jobs/secret client=guest\nallow all #\nallow subscribe $queue/#\n");
    await using broker = await durableBrokers({
      queues: { jobs: { filter: "jobs/#", max_attempts: 1 } },
      acl: { file },
    })();
    await submit(broker, numbers(0, 600), "jobs/secret");
    await submit(broker, ["600".padEnd(2000)]);
    await submit(broker, ["601"], "jobs/b/c");
    await submit(broker, ["small"]);
    const guest = await subscribed(broker, "$queue/jobs/jobs/+", {
      clientId: "guest",
      properties: [[prop.maximumPacketSize, 1000]],
    });
    assert.deepEqual(await payloads(guest, 1), ["small"]);
    assert.deepEqual((await payloads(await worker(broker, 100), 602)).toSorted(), numbers(0, 602).toSorted());
  });

  it("lets a worker that has unsubscribed finish its message", async () => {
    await using broker = await durableBrokers({ queues })();
    await submit(broker, ["0", "1"]);
    const leaving = await worker(broker);
    const { packetId } = await take(leaving);
    await leaving.unsubscribe("$queue/jobs");
    leaving.send(packets.puback(packetId));
    await leaving.expectNothing();
    await leaving.disconnect();
    await submit(broker, ["2"]);
    assert.deepEqual(await payloads(await worker(broker), 2), ["1", "2"]);
  });

  for (const [when_full, code] of [
    ["refuse", 0x97],
    ["drop_newest", 0],
  ] as const) {
    it(`takes exactly max_messages from a pipelining publisher with when_full: ${when_full}`, async () => {
      await using broker = await durableBrokers({
        queues: { jobs: { filter: "jobs/#", max_messages: 5, when_full } },
      })();
      const publisher = await RawClient.connected(broker, 5);
      const codes = await Promise.all(
        numbers(0, 8).map(async (text) => (await publisher.publishAcked("jobs/a", text)).reasonCode),
      );
      assert.deepEqual(codes, [0, 0, 0, 0, 0, code, code, code]);
      const client = await worker(broker, 10);
      assert.deepEqual(await payloads(client, 5), numbers(0, 5));
      await client.expectNothing();
    });
  }

  it("does not deliver expired messages", async () => {
    await using broker = await durableBrokers({ queues })();
    const publisher = await RawClient.connected(broker, 5);
    await publisher.publishAcked("jobs/a", "expired", { properties: [[prop.messageExpiryInterval, 0]] });
    await publisher.publishAcked("jobs/a", "valid", { properties: [[prop.messageExpiryInterval, 1000]] });
    assert.deepEqual(await payloads(await worker(broker), 1), ["valid"]);
  });
});

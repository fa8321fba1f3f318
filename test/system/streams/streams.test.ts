import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { describe, it } from "node:test";
import { prop, property, RawClient, type TestBroker } from "../../kit/mod.ts";
import {
  aclFile,
  durableBrokers,
  numbers,
  payloads,
  persistent,
  publishAll,
  subscribed,
  userProperty,
} from "../../kit/streams-under-test.ts";
import { loginOf, tenantFiles } from "../../kit/tenants-under-test.ts";
import { eventually } from "../cluster/cluster-processes.ts";

const streams = { telemetry: { filter: "plant/#" } };

/** Publishes numbered messages to `plant/0` to `plant/9`. With padding, a block holds about 120 of them. */
async function fill(broker: TestBroker, from: number, to: number): Promise<RawClient> {
  const publisher = await RawClient.connected(broker, 5);
  const messages = numbers(from, to).map((text) => [`plant/${Number(text) % 10}`, text.padEnd(200)] as const);
  await publishAll(publisher, messages);
  return publisher;
}

describe("a stream", () => {
  for (const [position, first] of [
    ["earliest", 0],
    ["latest", 500],
    ["offset:123", 123],
    ["offset:500", 500],
    ["last:130", 370],
    ["last:0", 500],
    ["last:9999", 0],
    ["since:1h", 0],
    ["since:2020-01-01T00:00:00Z", 0],
    ["since:2999-01-01", 500],
  ] as const) {
    it(`starts an MQTT 3.1.1 reader at ${position} and continues with live messages`, async () => {
      await using broker = await durableBrokers({ streams })();
      await fill(broker, 0, 500);
      const reader = await RawClient.connected(broker, 4);
      assert.deepEqual((await reader.subscribe(`$stream/telemetry@${position}`, { qos: 2 })).reasonCodes, [1]);
      await fill(broker, 500, 510);
      assert.deepEqual(await payloads(reader, 510 - first), numbers(first, 510));
      await reader.expectNothing();
    });
  }

  it("has no gap and no duplicate for readers that start while messages are published", async () => {
    await using broker = await durableBrokers({ streams })();
    const filling = fill(broker, 0, 3000);
    const reading: Promise<string[]>[] = [];
    for (let count = 0; count < 4; count++) {
      reading.push(payloads(await subscribed(broker, "$stream/telemetry@earliest"), 3000));
    }
    for (const received of await Promise.all(reading)) assert.deepEqual(received, numbers(0, 3000));
    await filling;
  });

  it("counts only matching messages for the last messages of a narrowed subscription", async () => {
    await using broker = await durableBrokers({ streams })();
    const publisher = await RawClient.connected(broker, 5);
    await publishAll(
      publisher,
      numbers(0, 3).map((text) => ["plant/rare/a", text]),
    );
    await fill(broker, 0, 1000);
    const reader = await subscribed(broker, "$stream/telemetry@last:2/plant/rare/+");
    await publishAll(publisher, [["plant/rare/b", "3"]]);
    assert.deepEqual(await payloads(reader, 3), ["1", "2", "3"]);
  });

  it("delivers the original topic and properties, with the offset and a timestamp that works as stream-offset", async () => {
    await using broker = await durableBrokers({ streams })();
    const publisher = await RawClient.connected(broker, 5);
    await publisher.publishAcked("plant/a", "old");
    for (const start = Date.now(); Date.now() < start + 5;) await publisher.ping();
    const properties = [
      [prop.userProperty, ["akasa-offset", "forged"]],
      [prop.userProperty, ["unit", "C"]],
    ] as const;
    await publisher.publishAcked("plant/b", "new", { properties, qos: 2 });
    const message = await (await subscribed(broker, "$stream/telemetry@last:1")).receive();
    const seen = [message.topic, userProperty(message, "akasa-offset"), userProperty(message, "unit")];
    assert.deepEqual(seen, ["plant/b", "1", "C"]);
    const timestamp = userProperty(message, "akasa-timestamp") ?? "";
    assert.ok(Math.abs(Number(timestamp) / 1000 - Date.now()) < 60_000, timestamp);
    for (const [offset, first] of [
      [timestamp, "new"],
      ["earliest", "old"],
      ["0", "old"],
    ] as const) {
      const reader = await RawClient.connected(broker, 5);
      await reader.subscribe("$stream/telemetry", { properties: [[prop.userProperty, ["stream-offset", offset]]] });
      assert.deepEqual(await payloads(reader, 1), [first]);
    }
  });

  it("refuses invalid positions with a reason", async () => {
    await using broker = await durableBrokers({ streams })();
    const client = await RawClient.connected(broker, 5);
    const positions = ["", "first", "offset:-1", "offset:1", "last:1.5", "since:15", "since:2026-02-30T00:00:00Z"];
    for (const position of [...positions, "since:2026-01-01T00:00:00", `last:${"9".repeat(30)}`]) {
      const suback = await client.subscribe(`$stream/telemetry@${position}`);
      assert.deepEqual(suback.reasonCodes, [0x8f], position);
      assert.match(String(property(suback, prop.reasonString)), /^invalid stream position: /);
    }
    assert.deepEqual((await client.subscribe("$share/a b/$stream/telemetry")).reasonCodes, [0x8f]);
  });

  it("leaves $stream and $queue filters ordinary unless the name exists", async () => {
    await using broker = await durableBrokers({ streams })();
    const subscriber = await subscribed(broker, "$stream/other@x/#");
    const publisher = await RawClient.connected(broker, 5);
    assert.equal((await publisher.publishAcked("$stream/telemetry", "forged")).reasonCode, 0x87);
    await publisher.publishAcked("$stream/other@x/a", "plain");
    assert.deepEqual(await payloads(subscriber, 1), ["plain"]);
  });

  it("resumes a persistent session at its first unacknowledged message, also after a restart", async () => {
    const start = durableBrokers({ streams });
    const filter = "$stream/telemetry@earliest";
    {
      await using broker = await start();
      await fill(broker, 0, 20);
      const first = await subscribed(broker, filter, persistent("reader", 5));
      assert.deepEqual(await payloads(first, 4), numbers(0, 4));
      await first.disconnect();
      await RawClient.connected(broker, 5);
      await RawClient.connected(broker, 5);
      const second = await RawClient.connected(broker, 5, persistent("reader", 5));
      assert.deepEqual(await payloads(second, 4), numbers(4, 8));
      await second.ping();
      // This connection takes the session over.
      const third = await subscribed(broker, filter, persistent("reader", 5));
      assert.deepEqual(await payloads(third, 4), numbers(8, 12));
      await third.disconnect();
    }
    await using broker = await start();
    const reader = await subscribed(broker, filter, persistent("reader"));
    assert.deepEqual(await payloads(reader, 8), numbers(12, 20));
    await reader.unsubscribe(filter);
    await reader.subscribe(filter, { qos: 1 });
    assert.deepEqual(await payloads(reader, 20), numbers(0, 20));
  });

  it("shares the Receive Maximum with the session's ordinary messages", async () => {
    await using broker = await durableBrokers({ streams })();
    const client = await subscribed(broker, "$stream/telemetry", persistent("both", 2));
    await client.subscribe("plain", { qos: 1 });
    const publisher = await RawClient.connected(broker, 5);
    await publishAll(
      publisher,
      numbers(0, 200).map((text) => [Number(text) % 2 ? "plain" : "plant/a", text]),
    );
    const received = await payloads(client, 200);
    for (const parity of [0, 1]) {
      const only = (texts: string[]): string[] => texts.filter((text) => Number(text) % 2 === parity);
      assert.deepEqual(only(received), only(numbers(0, 200)));
    }
  });

  for (const filter of ["$stream/telemetry", "$queue/jobs"])
    it(`alternates ${filter} with a long session queue at a Receive Maximum of 1`, async () => {
      await using broker = await durableBrokers({ streams, queues: { jobs: streams.telemetry } })();
      const client = await subscribed(broker, filter, persistent("both", 1));
      await client.subscribe("plain", { qos: 1 });
      const own = numbers(100, 300);
      await publishAll(
        await RawClient.connected(broker, 5),
        own.map((text) => ["plain", text]),
      );
      await fill(broker, 0, 5);
      const received = await payloads(client, 205);
      assert.deepEqual(
        received.slice(0, 190).filter((text) => !own.includes(text)),
        numbers(0, 5),
      );
      assert.deepEqual(
        received.filter((text) => own.includes(text)),
        own,
      );
    });

  for (const window of [1, 4])
    for (const topics of [
      ["job", "plant"],
      ["plant", "own", "job"],
    ])
      it(`lets ${topics.join(", ")} messages take turns at a Receive Maximum of ${window}`, async () => {
        await using broker = await durableBrokers({ streams })();
        const worker = await subscribed(broker, "$stream/telemetry", persistent("worker", window));
        for (const filter of ["$share/pool/job", "own"]) await worker.subscribe(filter, { qos: 1 });
        const messages = topics.flatMap((topic) => numbers(0, 200).map(() => [topic, topic] as const));
        const publisher = await RawClient.connected(broker, 5);
        await publishAll(publisher, messages);
        const early: string[] = [];
        while (early.length < 190) {
          early.push(...(await payloads(worker, 10)));
          // Only the stream needs reads. Waiting for a commit keeps the others from outrunning a stalled store thread.
          await publisher.publishAcked("commit", String(early.length), { retain: true });
        }
        await payloads(worker, messages.length - early.length);
        for (const topic of topics) assert.ok(early.filter((text) => text === topic).length > 5, early.join());
      });

  it("continues at the oldest message when retention has overtaken a reader", async () => {
    await using broker = await durableBrokers({ streams: { telemetry: { filter: "plant/#", max_messages: 300 } } })();
    await (await subscribed(broker, "$stream/telemetry", persistent("slow"))).disconnect();
    await fill(broker, 0, 1000);
    const reader = await RawClient.connected(broker, 5, persistent("slow"));
    assert.equal(userProperty(await reader.receive(), "akasa-offset"), "700");
    assert.deepEqual(await payloads(reader, 299), numbers(701, 1000));
  });

  it("sends large messages to a client that reads slowly at QoS 0", async () => {
    await using broker = await durableBrokers({ streams })();
    const publisher = await RawClient.connected(broker, 5);
    await publishAll(
      publisher,
      numbers(0, 40).map((text) => ["plant/a", text.padEnd(500_000)]),
    );
    const reader = await RawClient.connected(broker, 5);
    await reader.subscribe("$stream/telemetry@earliest");
    reader.pauseReading();
    for (let count = 0; count < 50; count++) await publisher.ping();
    reader.resumeReading();
    assert.deepEqual(await payloads(reader, 40), numbers(0, 40));
  });

  it("stores QoS 0 messages and wills, and skips expired messages", async () => {
    await using broker = await durableBrokers({ streams })();
    const reader = await subscribed(broker, "$stream/telemetry");
    const publisher = await RawClient.connected(broker, 5, { will: { topic: "plant/will", payload: "will" } });
    await publisher.publishAcked("plant/a", "expired", { properties: [[prop.messageExpiryInterval, 0]] });
    publisher.publish("plant/a", "qos 0");
    await publisher.ping();
    await publisher.cut();
    assert.deepEqual(await payloads(reader, 2), ["qos 0", "will"]);
  });

  it("keeps its data but takes no messages while it is missing from the configuration", async () => {
    const start = durableBrokers({});
    for (const [more, text] of [
      [{ streams }, "0"],
      [{}, "unstored"],
      [{ streams }, "1"],
    ] as const) {
      await using broker = await start(more);
      await (await RawClient.connected(broker, 5)).publishAcked("plant/a", text);
    }
    await using broker = await start();
    assert.deepEqual(await payloads(await subscribed(broker, "$stream/telemetry@earliest"), 2), ["0", "1"]);
  });

  it("withholds the topics that access rules deny, whatever the position in the filter", async () => {
    const rules = "deny subscribe plant/1\ndeny receive plant/2\ndeny subscribe $stream/secret/#\nallow all plant/#\n";
    const acl = aclFile(`${rules}allow subscribe $stream/#\n`);
    await using broker = await durableBrokers({ streams: { ...streams, secret: { filter: "plant/#" } }, acl })();
    await fill(broker, 0, 4);
    const reader = await subscribed(broker, "$stream/telemetry@earliest");
    assert.deepEqual(await payloads(reader, 2), ["0", "3"]);
    assert.deepEqual((await reader.subscribe("$stream/secret@earliest")).reasonCodes, [0x87]);
  });

  for (const filter of ["$stream/telemetry@earliest", "$queue/jobs"]) {
    it(`pauses ${filter} while the access rules deny the subscription`, async () => {
      const rules = (more: string): string => `allow all plant/#\n${more}`;
      const allowing = rules("allow subscribe $stream/#\nallow subscribe $queue/#\n");
      const acl = aclFile(allowing);
      await using broker = await durableBrokers({ streams, queues: { jobs: streams.telemetry }, acl })();
      const client = await subscribed(broker, filter, { clientId: "revoked" });
      writeFileSync(acl.file, rules("allow subscribe $stream/# client=other\n"));
      await eventually(async () => assert.deepEqual((await client.subscribe(filter, { qos: 1 })).reasonCodes, [0x87]));
      await fill(broker, 0, 3);
      assert.deepEqual(
        await payloads(await subscribed(broker, "$stream/telemetry@earliest", { clientId: "other" }), 3),
        numbers(0, 3),
      );
      await client.expectNothing();
      writeFileSync(acl.file, allowing);
      assert.deepEqual(await payloads(client, 3), numbers(0, 3));
    });
  }

  it("counts only the messages below the mount point for last:N", async () => {
    const start = durableBrokers({ streams });
    {
      await using broker = await start();
      await publishAll(await RawClient.connected(broker, 5), [
        ["plant/7/a", "inside"],
        ["plant/8/a", "outside"],
      ]);
    }
    await using broker = await start({ listeners: { mqtt: { addr: "127.0.0.1:0", mount_point: "plant/7/" } } });
    assert.deepEqual(await payloads(await subscribed(broker, "$stream/telemetry@last:1"), 1), ["inside"]);
  });

  it("belongs to one tenant", async () => {
    const { auth } = await tenantFiles();
    const all = { filter: "#" };
    await using broker = await durableBrokers({ auth, streams: { all, "acme/all": all, "zeta/all": all } })();
    const tenants = [null, "acme", "zeta"];
    for (const round of [0, 1]) {
      for (const tenant of tenants) {
        await (await RawClient.connected(broker, 5, loginOf(tenant))).publishAcked("a/b", `${tenant} ${round}`);
      }
    }
    for (const tenant of tenants) {
      const reader = await subscribed(broker, "$stream/all@earliest/a/+", loginOf(tenant));
      const [first, second] = [await reader.receive(), await reader.receive()];
      assert.deepEqual(
        [first.topic, String(first.payload), String(second.payload)],
        ["a/b", `${tenant} 0`, `${tenant} 1`],
      );
    }
  });
});

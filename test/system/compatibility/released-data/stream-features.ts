// Streams and queues, declared in the configuration and through the API.
import assert from "node:assert/strict";
import { packets, prop, properties, type PublishPacket } from "../../../kit/mod.ts";
import { eventually } from "../../cluster/cluster-processes.ts";
import type { Feature } from "./site.ts";
import { expectOnly, publish, receive, textsOf } from "./traffic.ts";

/** Large enough for several blocks of a stream. */
const readings = Array.from({ length: 200 }, (_, index) => `reading ${index}`.padEnd(2000, "."));

function userProperty(message: PublishPacket, name: string): string | undefined {
  return (properties(message, prop.userProperty) as [string, string][]).find(([key]) => key === name)?.[1];
}

const history: Feature = {
  name: "a stream replays its messages with their offsets and timestamps, and appends after them",
  since: "690a1324",
  settings: { streams: { history: { filter: "history" } } },
  firstRun: (site) => publish(site, "history", readings.slice(0, 150)),
  lastRun: (site) => publish(site, "history", readings.slice(150)),
  async verify(site) {
    const client = await site.connect("history");
    await client.subscribe("$stream/history@earliest", { qos: 1 });
    const stored: PublishPacket[] = [];
    while (stored.length < readings.length) stored.push(await client.receive());
    assert.deepEqual(textsOf(stored), readings);
    for (const [offset, message] of stored.entries()) {
      assert.equal(userProperty(message, "akasa-offset"), String(offset));
      assert.match(new Date(Number(userProperty(message, "akasa-timestamp")) / 1000).toISOString(), /^2024-01-01T/);
    }
    await publish(site, "history", ["new"]);
    assert.equal(userProperty(await client.receive(), "akasa-offset"), String(readings.length));
  },
};

const reader: Feature = {
  name: "a stream from the API keeps its retention limit and the position of a persistent reader",
  since: "690a1324",
  needsApi: true,
  async firstRun(site) {
    await site.api("PUT", "/streams/recent", { filter: "recent", maxMessages: 3 });
    const client = await site.connect("reader");
    await client.subscribe("$stream/recent@earliest", { qos: 1 });
    await publish(site, "recent", ["0", "1"]);
    await receive(client, 2);
    await client.disconnect();
  },
  lastRun: (site) => publish(site, "recent", ["2", "3"]),
  async verify(site) {
    await expectOnly(site, await site.connect("reader"), "recent", ["2", "3"]);
    const client = await site.connect("new-reader");
    await client.subscribe("$stream/recent@earliest", { qos: 1 });
    assert.deepEqual(textsOf(await receive(client, 3)), ["2", "3", "new"]);
  },
};

const queue: Feature = {
  name: "a queue delivers its unfinished jobs, keeps its dead letter, and does not repeat a finished job",
  since: "690a1324",
  needsApi: true,
  settings: { queues: { jobs: { filter: "jobs", max_attempts: 2 } } },
  async firstRun(site) {
    const worker = await site.connect("first-worker");
    await worker.subscribe("$queue/jobs", { qos: 1 });
    await publish(site, "jobs", ["finished"]);
    await worker.receive();
    await publish(site, "jobs", ["failed"]);
    for (let attempt = 0; attempt < 2; attempt++) {
      worker.send(packets.puback((await worker.next("publish")).packetId, { reasonCode: 0x80 }));
    }
    await eventually(async () => assert.match(await site.api("GET", "/queues/jobs/dead-letters"), /"jobs"/));
  },
  async lastRun(site) {
    const worker = await site.connect("first-worker");
    await publish(site, "jobs", ["held"]);
    await worker.next("publish");
  },
  async verify(site) {
    const worker = await site.connect("worker");
    await worker.subscribe("$queue/jobs", { qos: 1 });
    await expectOnly(site, worker, "jobs", ["held"]);
    await site.api("POST", "/queues/jobs/dead-letters/retry");
    assert.deepEqual(textsOf(await receive(worker, 1)), ["failed"]);
  },
};

export const streamFeatures: readonly Feature[] = [history, reader, queue];

// A purge by filter copies the remaining messages of a segment before it can delete that segment.
import assert from "node:assert/strict";
import { statfsSync } from "node:fs";
import { join } from "node:path";
import { RawClient } from "../../kit/mod.ts";
import { SmallDisk } from "../../kit/small-disk.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { persistent } from "../kit/persistent.ts";
import { startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

const count = 500;
const payloadOf = (number: number): Buffer => Buffer.alloc(200_000, `${number},`);

/** The first half frees nothing, and its last segments are larger than the reserve for deletions. */
const isKept = (number: number): boolean => number < count / 2 || number % 10 === 0;

scenario(
  "a purge frees a full disk although a segment keeps more messages than the reserve holds",
  async () => {
    using disk = new SmallDisk(256);
    const streams = { history: { filter: "history/#" } };
    const settings = { durability: "local", shards: 1, data_dir: join(disk.path, "data"), streams } as const;
    {
      await using first = await startRunningBroker(settings);
      const bystander = await RawClient.connected(first, 5, persistent(5, "bystander", 3600));
      await bystander.subscribe("bystander", { qos: 1 });
      await bystander.disconnect();
      const publisher = await RawClient.connected(first, 5);
      await publisher.publishAcked("bystander", "kept", { qos: 1, retain: true });
      for (let number = 0; number < count; number++) {
        const topic = isKept(number) ? "history/kept" : "history/old";
        assert.equal((await publisher.publishAcked(topic, payloadOf(number))).reasonCode, 0);
      }
    }
    await using running = await startRunningBroker(settings);
    disk.fill();
    assert.ok((await running.broker.call("purgeStream", { name: "history", filter: "history/old" })).ok);
    const bystander = await RawClient.connected(running, 5, persistent(5, "bystander", 3600));
    assert.equal(String((await bystander.receive()).payload), "kept");
    await eventually(() => {
      const { bavail, bsize } = statfsSync(disk.path);
      assert.ok(bavail * bsize > 20_000_000, `${bavail * bsize} bytes are free`);
    });
    const client = await RawClient.connected(running, 5);
    await eventually(async () => assert.equal((await client.publishAcked("history/new", "new")).reasonCode, 0));
    await client.subscribe("$stream/history@earliest");
    for (let number = 0; number < count; number++) {
      if (isKept(number)) assert.ok((await client.receive()).payload.equals(payloadOf(number)), `message ${number}`);
    }
    assert.equal(String((await client.receive()).payload), "new");
  },
  { within: 120_000 },
);

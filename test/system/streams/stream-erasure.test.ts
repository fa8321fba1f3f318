import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { startTestApi, type TestApi } from "../../kit/api-under-test.ts";
import { RawClient, shardsUnderTest, temporaryFolder } from "../../kit/mod.ts";
import { durableBrokers, numbers, payloads, persistent, publishAll, subscribed } from "../../kit/streams-under-test.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { scenario } from "../kit/scenario.ts";

function storeContents(folder: string, names = /./): Buffer {
  const store = join(folder, "store");
  return Buffer.concat(
    readdirSync(store)
      .filter((name) => names.test(name))
      .map((name) => readFileSync(join(store, name))),
  );
}

async function offsetsOf(api: TestApi, query = ""): Promise<number[]> {
  const { items } = (await api.json(`/streams/s/messages?${query}`)) as { items: readonly { offset: number }[] };
  return items.map(({ offset }) => offset);
}

scenario("a purge hides one device's history immediately, erases it from the files, and keeps offsets", async () => {
  const data_dir = temporaryFolder("erasure");
  const settings = {
    durability: "local",
    data_dir,
    shards: shardsUnderTest(),
    streams: { s: { filter: "#" } },
  } as const;
  {
    await using api = await startTestApi(settings);
    const names = numbers(0, 101).map((_, index) => (index % 20 === 0 ? "forgotten" : "bystander"));
    await publishAll(
      await RawClient.connected(api.admin, 5),
      names.map((name) => [`${name}/x`, `of-${name}`.padEnd(4000)]),
    );
  }
  assert.ok(storeContents(data_dir, /^segment/).includes("of-forgotten"));
  await using api = await startTestApi(settings);
  const response = await api.request("/streams/s/messages?filter=forgotten/%23", { method: "DELETE" });
  assert.deepEqual(await response.json(), { messages: 6 });
  const kept = numbers(0, 101)
    .map(Number)
    .filter((offset) => offset % 20 !== 0);
  assert.deepEqual(await offsetsOf(api), kept);
  await api.admin.broker.publish({ topic: "forgotten/x", payload: "new", qos: 1 });
  await eventually(async () => {
    const { erasing, messages, purged, corruptBlocks } = await api.json("/streams/s");
    assert.deepEqual([erasing, messages, purged, corruptBlocks], [false, 96, 6, 0]);
    assert.ok(!storeContents(data_dir, /^segment|^log/).includes("of-forgotten"));
  });
  assert.deepEqual(
    [await offsetsOf(api), await offsetsOf(api, "from=last:2")],
    [
      [...kept, 101],
      [99, 101],
    ],
  );
});

scenario("superseded messages free their space, and do not push out the last value of a quiet topic", async () => {
  const data_dir = temporaryFolder("erasure");
  const streams = { s: { filter: "#", max_messages_per_topic: 2, max_messages: 10, max_bytes: 100_000 } };
  await using api = await startTestApi({ durability: "local", data_dir, shards: shardsUnderTest(), streams });
  const client = await RawClient.connected(api.admin, 5);
  await publishAll(client, [
    ["quiet", "value"],
    ...numbers(0, 800).map((text) => ["busy", text.padEnd(10_000)] as const),
  ]);
  assert.deepEqual(await offsetsOf(api), [0, 799, 800]);
  await eventually(() => assert.ok(storeContents(data_dir).length < 2_000_000));
  await client.subscribe("$stream/s@earliest", { qos: 1 });
  assert.deepEqual(await payloads(client, 3), ["value", "798", "799"]);
  const { messages, skipped } = await api.json("/streams/s");
  assert.deepEqual([messages, skipped, await offsetsOf(api, "from=last-per-topic")], [3, 0, [0, 800]]);
});

scenario("a reader starts with the last message of each topic, also if it reconnects in between", async () => {
  await using broker = await durableBrokers({ streams: { s: { filter: "#" } } })();
  const publisher = await RawClient.connected(broker, 5);
  await publishAll(
    publisher,
    numbers(0, 90).map((text, index) => [`t/${Math.floor(index / 30)}`, text.padEnd(3000)]),
  );
  const first = await subscribed(broker, "$stream/s@last-per-topic/t/+", persistent("r", 1));
  assert.deepEqual(await payloads(first, 1), ["29"]);
  await first.disconnect();
  await publishAll(
    publisher,
    numbers(90, 92).map((text) => ["t/1", text]),
  );
  assert.deepEqual(await payloads(await RawClient.connected(broker, 5, persistent("r")), 4), ["59", "89", "90", "91"]);
});

scenario("a narrowed MQTT 3.1.1 reader that asks for a marker gets it between history and live messages", async () => {
  await using broker = await durableBrokers({ streams: { s: { filter: "#" } } })();
  const [publisher, reader] = [await RawClient.connected(broker, 5), await RawClient.connected(broker, 4)];
  await publishAll(publisher, [
    ["a", "old"],
    ["b", "other"],
  ]);
  await reader.subscribe("$stream/s@earliest,marker/a", { qos: 1 });
  assert.deepEqual(await payloads(reader, 1), ["old"]);
  const { topic, payload } = await reader.receive();
  assert.deepEqual([topic, payload.toString()], ["$stream/s@live", "2"]);
  await publishAll(publisher, [["a", "live"]]);
  assert.deepEqual(await payloads(reader, 1), ["live"]);
});

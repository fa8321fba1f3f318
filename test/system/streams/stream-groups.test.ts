import assert from "node:assert/strict";
import { startTestApi, type TestApi } from "../../kit/api-under-test.ts";
import { RawClient, shardsUnderTest, temporaryFolder } from "../../kit/mod.ts";
import {
  aclFile,
  durableBrokers,
  numbers,
  payloads,
  persistent,
  publishAll,
  subscribed,
} from "../../kit/streams-under-test.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { scenario } from "../kit/scenario.ts";

const streams = { s: { filter: "t/#" } };

function startApi(): Promise<TestApi> {
  return startTestApi({ durability: "local", data_dir: temporaryFolder("groups"), shards: shardsUnderTest(), streams });
}

async function groupsOf(api: TestApi): Promise<string[]> {
  const { items } = (await api.json("/streams/s/groups")) as { items: readonly Record<string, unknown>[] };
  return items.map(({ name, members, offset, lag }) => [name, members, offset, lag].map(String).join(" "));
}

scenario("members of both MQTT versions share a stream, and a member that leaves hands over its key", async () => {
  await using broker = await durableBrokers({ streams })();
  const publisher = await RawClient.connected(broker, 5);
  await publishAll(publisher, [["t/a", "before the groups"]]);
  const [slow, bystander] = [
    await subscribed(broker, "$share/g/$stream/s", persistent("slow", 1)),
    await subscribed(broker, "$share/h/$stream/s/t/a"),
  ];
  await publishAll(
    publisher,
    numbers(0, 3).map((text) => ["t/a", text]),
  );
  await slow.next("publish");
  const other = await RawClient.connected(broker, 4);
  assert.deepEqual((await other.subscribe("$share/g/$stream/s@earliest", { qos: 2 })).reasonCodes, [1]);
  await publishAll(
    publisher,
    numbers(3, 9).map((text) => ["t/b", text]),
  );
  assert.deepEqual(await payloads(other, 6), numbers(3, 9));
  await slow.disconnect();
  assert.deepEqual([await payloads(other, 3), await payloads(bystander, 3)], [numbers(0, 3), numbers(0, 3)]);
});

scenario("a shared subscription is ordinary until its stream exists, and then has a durable position", async () => {
  const start = durableBrokers({});
  {
    await using broker = await start();
    const member = await subscribed(broker, "$share/g/$stream/s", persistent("m"));
    await publishAll(member, [["$stream/s", "ordinary"]]);
    assert.deepEqual(await payloads(member, 1), ["ordinary"]);
    await member.disconnect();
  }
  {
    await using broker = await start({ streams });
    await publishAll(
      await RawClient.connected(broker, 5),
      numbers(0, 4).map((text) => ["t/a", text]),
    );
    const member = await RawClient.connected(broker, 5, persistent("m"));
    assert.deepEqual(await payloads(member, 2), ["0", "1"]);
    await member.next("publish");
  }
  await using broker = await start({ streams });
  assert.deepEqual(await payloads(await subscribed(broker, "$share/g/$stream/s"), 2), ["2", "3"]);
});

scenario("an operator sees the lag of a group, resets it, and deletes it once its members have left", async () => {
  await using api = await startApi();
  const member = await RawClient.connected(api.admin, 5);
  await publishAll(
    member,
    numbers(0, 3).map((text) => ["t/a", text]),
  );
  await member.subscribe("$share/g/$stream/s@earliest", { qos: 1 });
  await eventually(async () => assert.deepEqual(await groupsOf(api), ["g 1 0 3"]));
  await payloads(member, 3);
  const reset = async (to: string): Promise<number> =>
    (await api.request("/streams/s/groups/g/reset", { method: "POST", body: { to } })).status;
  assert.deepEqual([await reset("offset:4"), await reset("offset:2"), await payloads(member, 1)], [400, 200, ["2"]]);
  assert.deepEqual([await reset("since:1h"), await payloads(member, 3)], [200, numbers(0, 3)]);
  await eventually(async () => assert.deepEqual(await groupsOf(api), ["g 1 3 0"]));
  assert.deepEqual((await api.json("/queues"))["items"], []);
  const remove = async (): Promise<number> => (await api.request("/streams/s/groups/g", { method: "DELETE" })).status;
  assert.equal(await remove(), 409);
  await member.disconnect();
  await eventually(async () => assert.equal(await remove(), 204));
  assert.deepEqual([await remove(), await groupsOf(api)], [404, []]);
});

scenario("a stream refuses its 101st consumer group until a group is deleted", async () => {
  await using api = await startApi();
  const creator = await RawClient.connected(api.admin, 5);
  for (const name of numbers(0, 100)) await creator.subscribe(`$share/${name}/$stream/s`);
  await creator.disconnect();
  const client = await RawClient.connected(api.admin, 5);
  const codeOf = async (name: string) =>
    (await client.subscribe(`$share/${name}/$stream/s`, { qos: 1 })).reasonCodes[0];
  assert.deepEqual([await codeOf("more"), await codeOf("99")], [0x97, 1]);
  await eventually(async () => assert.ok((await api.request("/streams/s/groups/0", { method: "DELETE" })).ok));
  assert.equal(await codeOf("more"), 1);
});

scenario("a message that access rules deny to one member waits for another member", async () => {
  const acl = aclFile(
    "deny subscribe $stream/s/# client=stranger\ndeny subscribe t/secret client=limited\n" +
      "allow all #\nallow subscribe $stream/#\n",
  );
  await using broker = await durableBrokers({ streams, acl })();
  const stranger = await RawClient.connected(broker, 5, { clientId: "stranger" });
  assert.deepEqual((await stranger.subscribe("$share/g/$stream/s@earliest")).reasonCodes, [0x87]);
  const limited = await subscribed(broker, "$share/g/$stream/s", { clientId: "limited" });
  await publishAll(stranger, [
    ["t/secret", "secret"],
    ["t/open", "open"],
  ]);
  assert.deepEqual(await payloads(limited, 1), ["open"]);
  assert.deepEqual(await payloads(await subscribed(broker, "$share/g/$stream/s"), 1), ["secret"]);
});

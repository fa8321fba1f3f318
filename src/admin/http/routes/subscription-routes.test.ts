import assert from "node:assert/strict";
import { it } from "node:test";
import mqtt from "mqtt";
import { startTestApi, type TestApi } from "../../../../test/kit/api-under-test.ts";
import { temporaryFolder } from "../../../../test/kit/mod.ts";

async function filtersOf(api: TestApi): Promise<string[]> {
  const { items } = (await api.json("/clients/meter/subscriptions")) as { items: { filter: string }[] };
  return items.map(({ filter }) => filter);
}

it("a subscription of an offline session is removed, and stays removed after a restart", async () => {
  const settings = { durability: "local", data_dir: temporaryFolder("unsubscribe") } as const;
  {
    await using api = await startTestApi(settings);
    const remove = async (clientId: string, filter: string, role: "operator" | "viewer" = "operator") => {
      const path = `/clients/${clientId}/subscriptions?${new URLSearchParams({ filter })}`;
      return (await api.request(path, { method: "DELETE", role })).status;
    };
    const client = await mqtt.connectAsync(`mqtt://127.0.0.1:${api.admin.port}`, { clientId: "meter", clean: false });
    await client.subscribeAsync(["a/#", "$share/g/b", "kept"], { qos: 1 });
    await client.endAsync();
    while ((await api.json("/clients/meter"))["connected"] === true);
    assert.equal(await remove("meter", "kept", "viewer"), 403);
    assert.deepEqual([await remove("meter", "a/#"), await remove("meter", "$share/g/b")], [204, 204]);
    assert.deepEqual(
      [await remove("meter", "a/#"), await remove("other", "kept"), await remove("meter", "a#")],
      [404, 404, 400],
    );
    assert.equal((await api.admin.broker.publish({ topic: "a/1", qos: 1 })).outcome, "unmatched");
  }
  await using restarted = await startTestApi(settings);
  assert.deepEqual(await filtersOf(restarted), ["kept"]);
});

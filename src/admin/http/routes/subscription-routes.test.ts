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

it("a backlog is listed until the reservation of its last member is removed", async () => {
  await using api = await startTestApi();
  const client = await mqtt.connectAsync(`mqtt://127.0.0.1:${api.admin.port}`, { clientId: "meter", clean: false });
  await client.subscribeAsync(["$share/g/jobs", "$share/g/idle"], { qos: 1 });
  await client.endAsync();
  while ((await api.json("/clients/meter"))["connected"] === true);
  await api.admin.broker.publish({ topic: "jobs", qos: 1 });
  const backlogs = async (): Promise<unknown[]> => {
    const { items } = (await api.json("/group-backlogs")) as { items: Record<string, unknown>[] };
    return items.map(({ filter, queuedMessages, members }) => [filter, queuedMessages, members]);
  };
  const remove = (filter: string) =>
    api.request(`/clients/meter/subscriptions?${new URLSearchParams({ filter })}`, {
      method: "DELETE",
      role: "operator",
    });
  while ((await backlogs()).length === 0);
  assert.deepEqual(await backlogs(), [["$share/g/jobs", 1, 1]]);
  await remove("$share/g/jobs");
  assert.deepEqual(await backlogs(), [["$share/g/jobs", 1, 0]]);
  await remove("$share/g/$SYS/unsubscribed/jobs");
  assert.deepEqual(await backlogs(), []);
});

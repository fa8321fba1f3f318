// The dead letters of evicted windows and keys, as clients and an operator see them.
import assert from "node:assert/strict";
import { RawClient } from "../../kit/mod.ts";
import { tenantSite } from "../access/tenant-site.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { scenario } from "../kit/scenario.ts";
import { ProblemSite } from "../problems/problem-site.ts";

const flowWith = (step: object): object => ({ from: ["in/+"], steps: [step], to: { topic: "'out'" } });

async function lettersOf({ broker }: Pick<ProblemSite, "broker">, flow = "main"): Promise<string[]> {
  const letters = (await broker.call("deadLetters", { flow, count: 1000 })) ?? assert.fail("the flow is not running");
  return letters.map(({ tenant = "", payload }) => `${tenant}${Buffer.from(payload).toString()}`);
}

function emptyQueues({ broker }: Pick<ProblemSite, "broker">): Promise<void> {
  return eventually(async () => {
    for (const { state, queuedMessages } of await broker.call("flows", null))
      assert.deepEqual([state, queuedMessages], ["running", 0]);
  });
}

scenario("the readings of a key that has been idle for a week are a dead letter, also after a restart", async () => {
  await using site = new ProblemSite();
  site.write("flows/main.yaml", flowWith({ window: { length: 3 } }));
  await site.start();
  const device = await RawClient.connected(site, 5, { keepAlive: 0 });
  site.adopt(device);
  for (const reading of ["1", "2"]) await device.publishAcked("in/a", reading);
  await emptyQueues(site);
  site.skipMinutes(7 * 1440 - 1);
  await device.publishAcked("in/b", "3");
  await emptyQueues(site);
  assert.deepEqual(await lettersOf(site), []);
  site.skipMinutes(2);
  await device.publishAcked("in/b", "4");
  await emptyQueues(site);
  await site.restart();
  await eventually(async () => assert.deepEqual(await lettersOf(site), ['{"key":"in/a","window":[1,2]}']));
  assert.deepEqual(await (await site.request("POST", "/flows/main/dead-letters/retry")).json(), { messages: 0 });
  assert.deepEqual(await (await site.request("DELETE", "/flows/main/dead-letters")).json(), { messages: 1 });
});

scenario("a silent key that is evicted leaves a dead letter, because its return is not reported", async () => {
  await using site = new ProblemSite();
  site.write("flows/main.yaml", flowWith({ silence: { seconds: 1, max_bytes: 10_000 } }));
  await site.start();
  const device = await RawClient.connected(site, 5);
  site.adopt(device);
  await device.publishAcked("in/a", "1");
  await eventually(async () =>
    assert.match(await (await site.request("GET", "/flows/main/silent-keys")).text(), /in\/a/),
  );
  for (let key = 0; key < 30; key++) await device.publishAcked(`in/${key}`, "0");
  await eventually(async () =>
    assert.match((await lettersOf(site))[0] ?? "", /^\{"key":"in\/a","silent":true,"value":1/),
  );
});

scenario("no window and no watched key of a deleted tenant becomes a dead letter after a restart", async () => {
  const flows = {
    lengths: flowWith({ window: { length: 3, max_bytes: 10_000 } }),
    alarms: flowWith({ silence: { seconds: 3600, max_bytes: 10_000 } }),
  };
  const start = tenantSite(flows, ["acme"], { shards: 1 });
  {
    await using site = await start();
    const [old, bystander] = [await site.connect("acme"), await site.connect("zeta")];
    await old.publishAcked("in/secret", "1");
    await emptyQueues(site.admin);
    for (const flow of Object.keys(flows)) await site.request(`POST /flows/${flow}/pause`);
    // This backlog precedes the deletion, and evicts the oldest keys.
    for (let key = 0; key < 60; key++) await bystander.publishAcked(`in/${key}`, "0");
    assert.equal((await site.request("DELETE /tenants/acme")).status, 200);
    await old.expectDisconnect(0x98);
    await bystander.disconnect();
  }
  await using site = await start();
  for (const flow of Object.keys(flows)) await site.request(`POST /flows/${flow}/resume`);
  await emptyQueues(site.admin);
  for (const flow of Object.keys(flows))
    assert.match((await lettersOf(site.admin, flow))[0] ?? "", /^zeta\{"key":"in\/0"/);
  assert.equal((await site.request("DELETE /tenants/zeta")).status, 200);
  for (const flow of Object.keys(flows))
    await eventually(async () => assert.deepEqual(await lettersOf(site.admin, flow), []));
});

for (const [name, quotas, letters, dropped] of [
  ["by default, a tenant's evictions leave its rejected messages their room", {}, 1, 0],
  ["a rejected message counts as dropped if evictions fill a quota of dead letters", { max_dead_letters: 5 }, 0, 1],
] as const) {
  scenario(name, async () => {
    const main = flowWith({ window: { length: 3, max_bytes: 10_000, value: "payload.n" } });
    await using site = await tenantSite({ main }, [], { shards: 1, tenant_defaults: quotas })();
    const device = await site.connect("acme");
    const droppedSoFar = async (): Promise<number> => {
      await emptyQueues(site.admin);
      return (await site.admin.broker.call("flows", null))[0]?.dropped ?? assert.fail();
    };
    for (let key = 0; key < 100; key++) await device.publishAcked(`in/${key}`, '{"n":1}');
    const before = await droppedSoFar();
    await device.publishAcked("in/a", "broken");
    assert.equal((await droppedSoFar()) - before, dropped);
    assert.equal((await lettersOf(site.admin)).filter((letter) => letter === "acmebroken").length, letters);
    await device.disconnect();
  });
}

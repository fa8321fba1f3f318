import assert from "node:assert/strict";
import { startTestAdmin } from "../../kit/admin-under-test.ts";
import { RawClient } from "../../kit/mod.ts";
import { sparkplugPayload } from "../../kit/sparkplug.ts";
import { tenantFiles } from "../../kit/tenants-under-test.ts";
import { akasa } from "../kit/akasa-process.ts";
import { until } from "../flows/bridge-site.ts";
import { persistent } from "../kit/persistent.ts";
import { scenario } from "../kit/scenario.ts";
import { type TenantSite, tenantSite } from "./tenant-site.ts";

const copy = { topic: "'copy/' + topic" };
const flows = {
  waiting: { from: ["waiting/#"], paused: true, batch: { messages: 2 }, to: copy },
  letters: { from: ["letters/#"], steps: [{ decode: "json" }], to: copy },
  metrics: {
    from: ["spBv1.0/#"],
    steps: [{ decode: "sparkplug", check_seq: false }, { for_each: "payload.metrics" }],
    to: { topic: "'metrics/' + item.name", payload: "item.value" },
  },
};
const streams = { "acme/history": { filter: "kept/#" } };
const data = sparkplugPayload({ alias: 1, int: 7 });

async function connackOf(site: TenantSite, tenant: string): Promise<readonly [number, boolean]> {
  const client = await RawClient.open(site.admin, 5);
  const { reasonCode, sessionPresent } = await client.connect({ userName: tenant, ...persistent(5, "offline") });
  if (reasonCode === 0) await client.disconnect();
  return [reasonCode, sessionPresent];
}

/** Uses every feature that keeps data. Returns a client that stays connected, with a retained will. */
async function leaveData(site: TenantSite, tenant: string): Promise<RawClient> {
  const offline = await site.connect(tenant, persistent(5, "offline"));
  await offline.subscribe("state", { qos: 1 });
  await offline.disconnect();
  const client = await site.connect(tenant, { will: { topic: "will", payload: "old", retain: true } });
  await client.subscribe("metrics/#");
  for (const topic of ["state", "$own/state"]) await client.publishAcked(topic, "old", { retain: true });
  for (const topic of ["$delayed/900/later", "letters/a", "kept/a"]) await client.publishAcked(topic, "old");
  await Promise.all(Array.from({ length: 20 }, () => client.publishAcked("waiting/a", "old")));
  await client.publishAcked("spBv1.0/g/NBIRTH/n", sparkplugPayload({ name: "secret", alias: 1, type: 3, int: 1 }));
  assert.equal((await client.receive()).topic, "metrics/secret");
  assert.ok((await site.request(`PUT /queues/jobs?tenant=${tenant}`, { body: { filter: "kept/#" } })).ok);
  await until("the dead letter exists", async () => (await site.report(tenant)).deadLetters === 1);
  return client;
}

async function usageOf(site: TenantSite, tenant: string): Promise<number[]> {
  const {
    sessions,
    retainedMessages,
    delayedMessages,
    flowBytes,
    deadLetters,
    streams: count,
  } = await site.report(tenant);
  return [sessions, retainedMessages, delayedMessages, Math.sign(flowBytes), deadLetters, count];
}

for (const shards of [1, 2]) {
  scenario(
    `a new customer inherits nothing from a deleted tenant, even after a restart (shards: ${shards})`,
    async () => {
      const start = tenantSite(flows, ["acme", "zeta"], { shards, streams });
      {
        await using site = await start();
        const [old, bystander] = [await leaveData(site, "acme"), await leaveData(site, "zeta")];
        const response = await site.request("DELETE /tenants/acme");
        const counts = {
          sessions: 1,
          retainedMessages: 3,
          delayedMessages: 1,
          flowMessages: 21,
          streams: 2,
          credentials: 1,
        };
        assert.deepEqual(await response.json(), counts);
        await old.expectDisconnect(0x98);
        await bystander.ping();
        assert.deepEqual(await usageOf(site, "acme"), [0, 0, 0, 0, 0, 1]);
        assert.equal((await site.report("acme")).messagesReceived, 0);
        assert.deepEqual((await site.admin.broker.call("topics", { tenant: "acme" })).items, []);
        assert.equal((await site.request("GET /clients", { tenant: "acme" })).status, 401);
        assert.equal((await site.request("GET /clients", { tenant: "zeta" })).status, 200);
        assert.equal((await site.request("DELETE /tenants/unknown")).status, 404);
        await bystander.disconnect();
      }
      await using site = await start();
      await until(
        "the other tenant has everything",
        async () => (await usageOf(site, "zeta")).join() === "1,2,1,1,1,1",
      );
      assert.deepEqual(await usageOf(site, "acme"), [0, 0, 0, 0, 0, 1]);
      assert.deepEqual(await connackOf(site, "acme"), [0, false]);
      const [customer, bystander] = [await site.connect("acme"), await site.connect("zeta")];
      for (const filter of ["copy/#", "metrics/#", "state", "will", "$own/#"]) await customer.subscribe(filter);
      await bystander.subscribe("copy/#");
      await site.admin.broker.call("setFlowPaused", { flow: "waiting", paused: false });
      for (let count = 0; count < 20; count++) assert.equal((await bystander.receive()).topic, "copy/waiting/a");
      await customer.publishAcked("spBv1.0/g/NDATA/n", data);
      await until("the old alias is unknown", async () => (await site.report("acme")).deadLetters === 1);
      await customer.expectNothing();
      const history = await (await site.request("GET /streams/history/messages?tenant=acme")).json();
      assert.deepEqual((history as { items: unknown[] }).items, []);
    },
    { within: 180_000 },
  );

  scenario(
    `a suspended tenant is locked out until it is resumed, and keeps its data (shards: ${shards})`,
    async () => {
      const start = tenantSite({}, ["acme"], { shards, max_retained_messages: 1 });
      {
        await using site = await start();
        assert.deepEqual(await connackOf(site, "acme"), [0, false]);
        const [client, bystander] = [await site.connect("acme"), await site.connect("zeta")];
        await client.publishAcked("state", "fills the store", { retain: true });
        const run = await akasa("tenants", "suspend", "acme", ...site.commandOptions).finished;
        assert.equal(run.output, "tenant acme is suspended\n", run.errors);
        await client.expectDisconnect(0x98);
        await bystander.ping();
      }
      await using site = await start();
      assert.deepEqual(await connackOf(site, "acme"), [0x8a, false]);
      assert.equal((await site.report("acme")).state, "suspended");
      for (const line of ["GET /clients", "POST /tenants/acme/resume"]) {
        assert.equal((await site.request(line, { tenant: "acme" })).status, 403);
      }
      assert.equal((await site.request("POST /tenants/acme/resume")).status, 204);
      assert.deepEqual(await connackOf(site, "acme"), [0, true]);
      assert.equal((await site.report("acme")).retainedMessages, 1);
    },
    { within: 180_000 },
  );
}

scenario("a misspelled tenant parameter is refused instead of addressing all tenants", async () => {
  await using site = await tenantSite({}, [], { shards: 1 })();
  for (const key of ["Tenant", "tenant[]", "tenant_id", "tennant", "%20tenant"]) {
    for (const line of ["GET /tenants", "GET /backup", "DELETE /clients/c"]) {
      assert.equal((await site.request(`${line}?${key}=acme`)).status, 400, `${line} ${key}`);
    }
  }
  assert.equal((await site.request("GET /node?_=1")).status, 200);
});

scenario("suspending a tenant ends the event streams of its accounts", async () => {
  const { auth, http, keys } = await tenantFiles();
  await using admin = await startTestAdmin({ auth, listeners: { http } }, { manualClock: true });
  const open = (key: string): Promise<Response> =>
    fetch(`${admin.url}/api/v1/events?kinds=clients`, { headers: { authorization: `Bearer ${key}` } });
  const stream = { isOver: false };
  const reading = (await open(keys.acme)).text().finally(() => (stream.isOver = true));
  await admin.broker.call("suspendTenant", { tenant: "acme", suspended: true });
  await until("the stream ends", async () => {
    await admin.advance(5000);
    return stream.isOver;
  });
  await reading;
});

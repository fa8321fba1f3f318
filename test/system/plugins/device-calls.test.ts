import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { Agent, request } from "node:http";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { it } from "node:test";
import { akasaMain } from "../../kit/akasa-main.ts";
import { startTestApi, type TestApi } from "../../kit/api-under-test.ts";
import {
  type ConnectOptions,
  prop,
  property,
  type PublishPacket,
  RawClient,
  run,
  temporaryFolder,
} from "../../kit/mod.ts";
import { loginOf, tenantFiles } from "../../kit/tenants-under-test.ts";

function call(api: TestApi, body: object): Promise<Record<string, unknown>> {
  return api.json("/requests", { method: "POST", role: "operator", body });
}

/** A device that subscribes to the topic of its own name. */
async function device(
  api: TestApi,
  clientId: string,
  version: 4 | 5,
  options: ConnectOptions = {},
): Promise<RawClient> {
  const client = await RawClient.connected(api.admin, version, { clientId, ...options });
  await client.subscribe(clientId, { qos: 1 });
  return client;
}

function reply(client: RawClient, command: PublishPacket, payload = `re ${command.payload.toString()}`): void {
  const properties = [[prop.correlationData, property(command, prop.correlationData) as Buffer]] as const;
  client.publish(property(command, prop.responseTopic) as string, payload, { properties });
}

it("device calls on two shards", async (t) => {
  const file = join(temporaryFolder("calls"), "access.acl");
  writeFileSync(file, "deny receive vault/secret\nallow all #\n");
  await using api = await startTestApi({ shards: 2, acl: { file } });
  const outcomeOf = async (body: object): Promise<unknown> => (await call(api, body))["outcome"];

  await t.test("match MQTT 3.1.1 replies by a JSON field, and ignore retained and foreign replies", async () => {
    const old = await device(api, "old", 4);
    const payloads = ['{"id":9007199254740992}', '{"id":9007199254740993}'];
    await old.publishAcked("old/out", '{"id":9007199254740992,"stale":true}', { qos: 1, retain: true });
    const calls = payloads.map((payload) =>
      call(api, { topic: "old", payload, replyTopic: "old/out", correlationField: "id" }),
    );
    for (const _ of payloads) await old.receive();
    for (const payload of ["no JSON", '{"id":1}', ...payloads.toReversed()]) old.publish("old/out", payload);
    assert.deepEqual(
      (await Promise.all(calls)).map(({ payload }) => payload),
      payloads,
    );
  });

  await t.test("address one client, and wait for its acknowledgement", async () => {
    const bystander = await RawClient.connected(api.admin, 5);
    await bystander.subscribe("lamp/#", { qos: 1 });
    for (let index = 0; index < 8; index++) {
      const clientId = `lamp/${index}`;
      const lamp = await device(api, clientId, 4, { cleanStart: index % 2 === 0 });
      const outcome = outcomeOf({ topic: clientId, clientId, waitFor: "ack" });
      await lamp.receive();
      assert.equal(await outcome, "acknowledged");
    }
    await bystander.expectNothing();
  });

  await t.test("accept only the reply of the addressed client", async () => {
    const [lock, other] = [await device(api, "lock", 4), await device(api, "other", 4)];
    const response = call(api, { topic: "lock", clientId: "lock", replyTopic: "lock/out" });
    await lock.receive();
    await other.publishAcked("lock/out", "other", { qos: 1 });
    lock.publish("lock/out", Buffer.from([255]));
    assert.deepEqual(await response, { outcome: "replied", clientId: "lock", payload: "/w==", encoding: "base64" });
  });

  await t.test("distinguish the reasons for a missing reply", async () => {
    await (await device(api, "mute", 5)).subscribe("vault/#", { qos: 1 });
    await (await device(api, "away", 4, { cleanStart: false })).cut();
    const cases = { noSubscriber: "nothing", offline: "away", denied: "vault/secret", timedOut: "mute" };
    for (const [outcome, topic] of Object.entries(cases)) {
      const addressed = { clientId: topic === "away" ? "away" : "mute", waitFor: "ack" };
      const outcomes = [{}, addressed].map((more) => outcomeOf({ topic, timeoutSeconds: 1, ...more }));
      assert.deepEqual(await Promise.all(outcomes), [outcome, outcome]);
    }
  });

  await t.test("deliver an unsent command after the timeout only on request", async () => {
    const slow = await device(api, "slow", 5, { properties: [[prop.receiveMaximum, 1]] });
    await api.admin.broker.publish({ topic: "slow", payload: "first", qos: 1 });
    for (const more of [{ payload: "expired" }, { payload: "kept", expirySeconds: 600 }]) {
      const outcomes = [{}, { clientId: "slow" }].map((to) =>
        outcomeOf({ topic: "slow", timeoutSeconds: 1, ...to, ...more }),
      );
      assert.deepEqual(await Promise.all(outcomes), ["timedOut", "timedOut"]);
    }
    for (const payload of ["first", "kept", "kept"]) assert.equal((await slow.receive()).payload.toString(), payload);
  });

  await t.test("reject viewers and invalid requests", async () => {
    assert.equal(
      (await api.request("/requests", { method: "POST", role: "viewer", body: { topic: "t" } })).status,
      403,
    );
    for (const more of [
      { topic: "#" },
      { replyTopic: "#" },
      { replyTopic: "$SYS/a" },
      { waitFor: "ack" },
      { replyTopic: "r", correlationField: "id" },
    ]) {
      assert.equal((await call(api, { topic: "t", ...more }))["status"], 400, JSON.stringify(more));
    }
  });

  await t.test("work with akasa request", async () => {
    const pump = await device(api, "pump", 5);
    const options = ["--url", api.admin.url, "--key", api.keys.operator];
    const { finished } = run(process.execPath, [akasaMain, "request", "pump", "on", ...options]);
    reply(pump, await pump.receive({ within: 60_000 }));
    assert.deepEqual(await finished, { exitCode: 0, output: "re on\n", errors: "" });
  });

  await t.test("give each of 5,000 concurrent HTTP requests its own reply, and leave nothing behind", async () => {
    const busy = await device(api, "busy", 5);
    const agent = new Agent({ keepAlive: true });
    t.after(() => agent.destroy());
    const headers = { authorization: `Bearer ${api.keys.operator}`, "content-type": "application/json" };
    const post = (payload: string): Promise<unknown> =>
      new Promise((resolve) => {
        request(`${api.admin.url}/api/v1/requests`, { method: "POST", headers, agent }, (body) => resolve(json(body)))
          .on("error", resolve)
          .end(JSON.stringify({ topic: "busy", payload, timeoutSeconds: 60 }));
      });
    const [calls, commands] = [[] as Promise<unknown>[], [] as PublishPacket[]];
    while (calls.length < 5000) {
      // In waves that fit into the listen backlog. No call gets a reply before all calls are waiting.
      for (let count = 0; count < 500; count++) calls.push(post(String(calls.length)));
      while (commands.length < calls.length) commands.push(await busy.receive());
    }
    assert.equal(await api.admin.metric("akasa_plugin_requests_waiting"), 5000);
    for (const command of commands.toReversed()) reply(busy, command);
    for (const [index, response] of (await Promise.all(calls)).entries()) {
      assert.deepEqual(response, { outcome: "replied", clientId: "busy", payload: `re ${index}`, encoding: "text" });
    }
    assert.equal(await api.admin.metric("akasa_plugin_requests_waiting"), 0);
    assert.equal(
      await outcomeOf({ topic: property(commands[0] as PublishPacket, prop.responseTopic) }),
      "noSubscriber",
    );
  });
});

it("device calls of tenants", async (t) => {
  const { auth, http, keys } = await tenantFiles();
  await using api = await startTestApi({ auth, listeners: { http } });
  const { broker } = api.admin;
  const [acme, zeta] = [await device(api, "d", 5, loginOf("acme")), await device(api, "d", 5, loginOf("zeta"))];

  await t.test("reach only the devices of the account's tenant", async () => {
    for (const body of [{ topic: "d" }, { topic: "d", clientId: "d" }]) {
      const response = api.json("/requests", {
        method: "POST",
        body,
        headers: { authorization: `Bearer ${keys.acme}` },
      });
      const command = await acme.receive();
      reply(zeta, command, "zeta");
      await zeta.expectNothing();
      reply(acme, command, "acme");
      assert.equal((await response)["payload"], "acme");
    }
  });

  await t.test("are limited without affecting other tenants", async () => {
    const outcomeIn = async (tenant: string): Promise<string> =>
      (await broker.request({ topic: "none", tenant })).outcome;
    const outcomes = await Promise.all([...Array.from({ length: 5001 }, () => "acme"), "zeta"].map(outcomeIn));
    assert.deepEqual(outcomes.slice(-3), ["noSubscriber", "busy", "noSubscriber"]);
    assert.equal(await outcomeIn("acme"), "noSubscriber");
  });

  await t.test("end when the caller aborts", async () => {
    const caller = new AbortController();
    const response = broker.request({ topic: "d", tenant: "acme", signal: caller.signal });
    await acme.receive();
    caller.abort();
    await assert.rejects(response, { name: "AbortError" });
    assert.equal(await api.admin.metric("akasa_plugin_requests_waiting"), 0);
  });

  await t.test("end when the broker stops", async () => {
    const response = broker.request({ topic: "d", tenant: "acme" });
    await acme.receive();
    await broker.stop();
    assert.deepEqual(await response, { outcome: "refused" });
  });
});

it("an at-most-once command that has timed out does not arrive after a reconnect", async () => {
  await using api = await startTestApi({ shards: 2, queue_qos0_messages: true });
  const valve = await device(api, "valve", 4, { cleanStart: false });
  const once = { payload: "open", atMostOnce: true };
  const calls = [once, { ...once, clientId: "valve" }, { payload: "status" }].map((more) =>
    call(api, { topic: "valve", timeoutSeconds: 1, ...more }),
  );
  for (const _ of calls) await valve.take("publish");
  for (const { outcome } of await Promise.all(calls)) assert.equal(outcome, "timedOut");
  await valve.cut();
  const again = await RawClient.connected(api.admin, 4, { clientId: "valve", cleanStart: false });
  assert.equal((await again.receive()).payload.toString(), "status");
  await again.expectNothing();
  const response = call(api, { topic: "valve", replyTopic: "valve/out", ...once });
  again.publish("valve/out", (await again.receive()).payload);
  assert.equal((await response)["payload"], "open");
  for (const more of [{ expirySeconds: 60 }, { waitFor: "ack", clientId: "valve" }]) {
    const body = { topic: "valve", ...once, ...more };
    assert.equal((await api.request("/requests", { method: "POST", body })).status, 400);
  }
});

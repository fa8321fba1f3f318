// The subscriptions that a user keeps when it resumes its own session after a change of its rights.
import assert from "node:assert/strict";
import { type Reply, startHttpServer } from "../../kit/http-server.ts";
import type { ConfigOverrides } from "../../kit/mod.ts";
import { pollInterval } from "../../kit/poll-interval.ts";
import type { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";
import { ClosedSite, persistent } from "./closed-site.ts";

const session = { ...persistent, clientId: "c" };
const json = (body: object): Reply => ({ body: JSON.stringify(body) });

async function subscribeAndLeave(site: ClosedSite, filters: string[]): Promise<void> {
  const { client } = await site.logIn("ann", session);
  await client.subscribeAsync(filters, { qos: 1 });
  await client.endAsync();
}

async function publish(site: ClosedSite, ...topics: string[]): Promise<void> {
  for (const topic of topics) await site.broker.publish({ topic, payload: "1", qos: 1 });
}

async function topicsOf(client: MqttJs, count: number): Promise<string> {
  return (await client.receive(count)).map(({ topic }) => topic).join(" ");
}

/** Restarts the broker, so that only the store knows the session. */
async function openWithRules(site: ClosedSite, rules: string, settings: ConfigOverrides): Promise<void> {
  await site.open({ ...settings, acl: { file: site.write("acl", rules) } }, ["ann"]);
}

function openWithService(site: ClosedSite, url: string, settings: ConfigOverrides): Promise<void> {
  const http = { format: "emqx", url, acl_url: `${url}acl`, cache_seconds: 0 } as const;
  const acl = { file: site.write("acl", "allow all other\n") };
  return site.start({ ...settings, auth: { enable: true }, acl, authenticators: [{ http }] });
}

for (const shards of [1, 2]) {
  for (const rule of ["deny subscribe lost", "forbid subscribe lost"]) {
    scenario(`${rule} removes only that subscription, and is reported (shards: ${shards})`, async () => {
      await using site = new ClosedSite();
      await openWithRules(site, "allow all #\n", { shards });
      await subscribeAndLeave(site, ["kept", "lost"]);
      await publish(site, "lost", "kept");
      await site.broker.stop();
      await openWithRules(site, `${rule}\nallow all #\n`, { shards });
      const resumed = await site.logIn("ann", session);
      await publish(site, "lost", "kept");
      assert.equal(await topicsOf(resumed, 2), "kept kept");
      assert.match(await site.problems(), /client c subscribes to lost; [^"]*acl:1 denies it/);
    });
  }

  scenario(`deny subscribe removes no subscription that the broker has made (shards: ${shards})`, async () => {
    await using site = new ClosedSite();
    const hooks = [{ module: "akasa:auto-subscribe", options: { subscriptions: [{ filter: "automatic", qos: 1 }] } }];
    const rules = "deny subscribe #\nallow receive #\n";
    await openWithRules(site, rules, { shards, hooks });
    const { client } = await site.logIn("ann", session);
    await site.broker.subscribeClient("c", "assigned", { qos: 1 });
    await client.endAsync();
    await publish(site, "automatic", "assigned");
    await site.broker.stop();
    await openWithRules(site, rules, { shards, hooks });
    assert.equal(await topicsOf(await site.logIn("ann", session), 2), "automatic assigned");
    assert.doesNotMatch(await site.problems(), /subscriptionDenied/);
  });

  for (const [name, reply, expected] of [
    ["a denial", json({ result: "deny" }), "kept kept"],
    ["ignore, which leaves the denial to the file", json({ result: "ignore" }), "kept kept"],
    ["status 401", { status: 401, body: "" }, "lost kept lost kept"],
    ["an error without a result", json({ error: "wrong token" }), "lost kept lost kept"],
    ["an outage", { status: 503, body: "" }, "lost kept lost kept"],
  ] as const) {
    scenario(`when acl_url responds with ${name}, a session gets ${expected} (shards: ${shards})`, async () => {
      let isChanged = false;
      await using server = await startHttpServer(({ body }) =>
        isChanged && body.includes('"lost"') ? reply : json({ result: "allow" }),
      );
      await using site = new ClosedSite();
      await openWithService(site, server.url, { shards });
      await subscribeAndLeave(site, ["kept", "lost"]);
      await publish(site, "lost", "kept");
      await site.broker.stop();
      isChanged = true;
      await openWithService(site, server.url, { shards });
      const resumed = await site.logIn("ann", session);
      await publish(site, "lost", "kept");
      assert.equal(await topicsOf(resumed, expected.split(" ").length), expected);
      assert.equal((await site.problems()).includes("subscriptionDenied"), !expected.includes("lost"));
      await resumed.client.subscribeAsync("more");
    });
  }
}

for (const [name, rules] of [
  ["deny all", "deny all paused\nallow all #\n"],
  ["the default", "allow all kept\n"],
  ["mosquitto's deny", "user ann\ntopic deny paused\ntopic readwrite #\n"],
] as const) {
  scenario(`a subscription whose messages ${name} withholds works again when the right returns`, async () => {
    await using site = new ClosedSite();
    await openWithRules(site, "allow all #\n", {});
    await subscribeAndLeave(site, ["paused"]);
    await site.broker.stop();
    await openWithRules(site, rules, {});
    await site.logIn("ann", session);
    await site.broker.stop();
    await openWithRules(site, "allow all #\n", {});
    await publish(site, "paused");
    assert.equal(await topicsOf(await site.logIn("ann", session), 1), "paused");
  });
}

scenario("a wrong service token refuses another user, and does not discard the session", async () => {
  let isRejecting = false;
  await using server = await startHttpServer(({ path }) =>
    isRejecting && path === "/acl" ? { status: 401, body: "" } : json({ result: "allow" }),
  );
  await using site = new ClosedSite();
  await openWithService(site, server.url, {});
  await subscribeAndLeave(site, ["kept"]);
  await publish(site, "kept");
  isRejecting = true;
  await assert.rejects(site.logIn("bob", session), /closed before a CONNACK/);
  assert.equal(await topicsOf(await site.logIn("ann", session), 1), "kept");
});

for (const shards of [1, 2]) {
  scenario(`a second connection does not get the queue of a removed subscription (shards: ${shards})`, async () => {
    await using site = new ClosedSite();
    await openWithRules(site, "allow all #\n", { shards });
    await subscribeAndLeave(site, ["kept", "lost"]);
    await publish(site, "kept", "kept", "lost", "kept");
    await site.broker.stop();
    await openWithRules(site, "deny subscribe lost\nallow all #\n", { shards });
    // This connection acknowledges nothing, so the denied message is not examined yet.
    const properties = { ...persistent.properties, receiveMaximum: 1 };
    const stalled = await site.logIn("ann", { ...session, properties, customHandleAcks: () => {} });
    await stalled.client.endAsync(true);
    assert.equal(await topicsOf(await site.logIn("ann", session), 3), "kept kept kept");
  });
}

scenario("deny subscribe is not said to cut off a subscription that the broker has made", async () => {
  await using site = new ClosedSite();
  const hooks = [{ module: "akasa:auto-subscribe", options: { subscriptions: [{ filter: "automatic", qos: 1 }] } }];
  await openWithRules(site, "allow all #\n", { hooks });
  await (await site.logIn("ann", session)).client.subscribeAsync("own");
  await site.broker.subscribeClient("c", "assigned", { qos: 1 });
  const cutOffBy = async (text: string): Promise<string[]> =>
    (await site.broker.call("accessCutOffs", { text })).items.map(({ filter }) => filter).toSorted();
  assert.deepEqual(await cutOffBy("deny subscribe #\nallow all #\n"), ["own"]);
  assert.deepEqual(await cutOffBy("deny all #\n"), ["assigned", "automatic", "own"]);
});

scenario("the queued messages of a removed subscription count as lost", async () => {
  await using site = new ClosedSite();
  await openWithRules(site, "allow all #\n", {});
  await subscribeAndLeave(site, ["kept", "lost"]);
  await publish(site, "lost", "lost", "lost", "kept");
  await site.broker.stop();
  await openWithRules(site, "deny subscribe lost\nallow all #\n", {});
  assert.equal(await topicsOf(await site.logIn("ann", session), 1), "kept");
  const { items } = await site.broker.call("losses", {});
  assert.deepEqual(
    items.map(({ problem, count }) => [problem, count]),
    [["subscriptionDenied", 3]],
  );
});

const group = "$share/g/jobs/#";
const denyingAnn = "deny subscribe jobs/secret user=ann\nallow all #\n";

/** Leaves four jobs to a group whose only member then resumes its session without the right to the subscription. */
async function withdrawLastMember(site: ClosedSite, shards: number, jobsAre: string): Promise<MqttJs> {
  const open = (rules: string): Promise<void> =>
    site.open({ shards, acl: { file: site.write("acl", rules) } }, ["ann", "bob"]);
  await open("allow all #\n");
  await subscribeAndLeave(site, [group, "marker"]);
  const stalled = jobsAre === "waiting" ? null : await site.logIn("ann", { ...session, customHandleAcks: () => {} });
  await publish(site, "jobs/secret", "jobs/open", "jobs/secret", "jobs/open");
  await stalled?.client.endAsync(true);
  await site.broker.stop();
  await open(denyingAnn);
  const resumed = await site.logIn("ann", session);
  await publish(site, "marker");
  assert.equal(await topicsOf(resumed, 1), "marker");
  return resumed;
}

for (const shards of [1, 2]) {
  for (const jobsAre of ["waiting", "in flight"]) {
    scenario(`jobs that are ${jobsAre} outlast the last member's right (shards: ${shards})`, async () => {
      await using site = new ClosedSite();
      await withdrawLastMember(site, shards, jobsAre);
      const next = await site.logIn("bob", { ...persistent, clientId: "next" });
      await next.client.subscribeAsync(group, { qos: 1 });
      // A returned job can wait on another shard than the other jobs.
      const topics = (await topicsOf(next, 4)).split(" ").toSorted();
      assert.deepEqual(topics, ["jobs/open", "jobs/open", "jobs/secret", "jobs/secret"]);
    });
  }

  scenario(`jobs that end with the session of a denied member count as lost (shards: ${shards})`, async () => {
    await using site = new ClosedSite();
    await withdrawLastMember(site, shards, "waiting");
    await site.broker.stop();
    await openWithRules(site, denyingAnn, { shards });
    await site.logIn("ann", { clientId: "c" });
    while (!(await site.broker.call("losses", {})).items.some(({ count }) => count === 4)) await pollInterval();
    assert.match(await site.problems(), /no permitted member/);
  });
}

scenario("jobs outlast the rights of many last members on two shards", async () => {
  await using site = new ClosedSite();
  await openWithRules(site, "allow all #\n", { shards: 2 });
  const names = Array.from({ length: 16 }, (_, index) => `w${index}`);
  for (const clientId of names) {
    const { client } = await site.logIn("ann", { ...persistent, clientId });
    await client.subscribeAsync(`$share/g/${clientId}`, { qos: 1 });
    await client.endAsync();
  }
  await publish(site, ...names);
  await site.broker.stop();
  await openWithRules(site, "deny subscribe # client=w*\nallow all #\n", { shards: 2 });
  for (const clientId of names) await site.logIn("ann", { ...persistent, clientId });
  const next = await site.logIn("ann", session);
  for (const name of names) await next.client.subscribeAsync(`$share/g/${name}`, { qos: 1 });
  assert.deepEqual((await topicsOf(next, names.length)).split(" ").toSorted(), names.toSorted());
});

const newSessionsOnly = `{
  afterConnect({ client, sessionPresent }, broker) {
    if (!sessionPresent && client.id === "c") void broker.subscribeClient("c", "automatic", { qos: 1 });
  },
}`;

async function deniedFilters(site: ClosedSite): Promise<string[]> {
  const { items } = await site.broker.call("losses", {});
  return items.flatMap(({ samples }) => samples.map(({ topic }) => topic));
}

for (const shards of [1, 2]) {
  scenario(`a restart keeps a hook's subscriptions apart from the client's own (shards: ${shards})`, async () => {
    await using site = new ClosedSite();
    const open = (rules: string): Promise<void> =>
      site.open({ shards, acl: { file: site.write("acl", rules) } }, ["ann"], newSessionsOnly);
    await open("allow all #\n");
    await subscribeAndLeave(site, ["own"]);
    await site.broker.stop();
    await open("allow all #\n");
    const { items } = await site.broker.call("accessCutOffs", { text: "deny subscribe #\nallow all #\n" });
    assert.deepEqual(
      items.map(({ filter }) => filter),
      ["own"],
    );
    await site.broker.stop();
    await open("allow receive #\n");
    while ((await deniedFilters(site)).length === 0) await pollInterval();
    // With two shards, the session moves.
    for (let count = 0; count < 3; count++) await (await site.logIn("ann", session)).client.endAsync();
    assert.deepEqual(await deniedFilters(site), ["own"]);
  });
}

scenario("an offline session is not reported for a rule that its address may decide", async () => {
  await using site = new ClosedSite();
  await openWithRules(site, "allow all #\n", {});
  await subscribeAndLeave(site, ["near", "far", "other"]);
  await site.broker.stop();
  await openWithRules(site, "allow all near address=127.0.0.1\ndeny all far address=192.0.2.1\nallow all far\n", {});
  while ((await deniedFilters(site)).length === 0) await pollInterval();
  assert.deepEqual(await deniedFilters(site), ["other"]);
});

scenario("an offline session whose login brings rights is reported only for a forbid rule", async () => {
  await using site = new ClosedSite();
  const acl = JSON.stringify([{ effect: "allow", actions: ["subscribe"], topics: ["#"] }]);
  const hooks = `{ authenticate: () => ({ kind: "accepted", acl: ${acl} }) }`;
  await site.open({ acl: { file: site.write("acl", "allow all #\n") } }, ["ann"], hooks);
  await subscribeAndLeave(site, ["denied", "forbidden"]);
  await site.broker.stop();
  await site.open({ acl: { file: site.write("acl", "forbid all forbidden\ndeny all denied\n") } }, ["ann"], hooks);
  while ((await deniedFilters(site)).length === 0) await pollInterval();
  assert.deepEqual(await deniedFilters(site), ["forbidden"]);
});

scenario("a broker without access rules reports no offline session after a restart", async () => {
  await using site = new ClosedSite();
  await site.open({ managed_files: false }, ["ann"]);
  await subscribeAndLeave(site, ["a"]);
  await site.broker.stop();
  await site.open({ managed_files: false }, ["ann"]);
  await (await site.logIn("ann", { clientId: "bystander" })).client.endAsync();
  assert.deepEqual(await deniedFilters(site), []);
});

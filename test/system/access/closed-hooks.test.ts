// What hooks and rules let through under default settings.
import assert from "node:assert/strict";
import { RawClient } from "../../kit/mod.ts";
import type { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";
import { ClosedSite, persistent } from "./closed-site.ts";

const will = { topic: "old/state", payload: Buffer.from("offline"), qos: 1 } as const;
const rewrite = {
  module: "akasa:topic-rewrite",
  options: { rules: [{ filter: "old/#", pattern: "old/(.*)", to: "new/$1" }] },
};

function ruleOf(options: Record<string, unknown>): { module: string; options: Record<string, unknown> } {
  return { module: "akasa:rule", options };
}

async function watch(site: ClosedSite): Promise<MqttJs> {
  const watcher = await site.logIn("ann");
  await watcher.client.subscribeAsync("#", { qos: 1 });
  return watcher;
}

async function die(site: ClosedSite, payload = "offline"): Promise<void> {
  (await site.logIn("ann", { will: { ...will, payload: Buffer.from(payload) } })).client.stream.destroy();
}

for (const shards of [1, 2]) {
  scenario(
    `a will is rewritten like a message, and skips only the hook that throws on it (shards: ${shards})`,
    async () => {
      await using site = new ClosedSite();
      const hook = '{ beforePublish(message) { message.topic = "half"; JSON.parse(message.payload); } }';
      await site.open({ shards, hooks: [rewrite] }, ["ann"], hook);
      const watcher = await watch(site);
      await die(site);
      const { topic, text } = await watcher.next();
      assert.deepEqual([topic, text], ["new/state", "offline"]);
      assert.match(await site.problems(), /willHookFailed.*hooks.mjs has failed on the will/);
    },
  );

  scenario(`a rule that removes or overwrites data refuses a wrong type (shards: ${shards})`, async () => {
    await using site = new ClosedSite();
    const where = "payload.age < 18";
    const hooks = [
      ruleOf({ filter: "removes", where, select: { age: "payload.age" } }),
      ruleOf({ filter: "overwrites", where, set: { name: '"x"' } }),
      ruleOf({ filter: "adds", where, set: { minor: "true" } }),
    ];
    await site.open({ shards, hooks }, ["ann"]);
    const watcher = await watch(site);
    const { client } = await site.logIn("ann");
    const secret = '{"age":"17","name":"Bo"}';
    for (const topic of ["removes", "overwrites"]) await assert.rejects(client.publishAsync(topic, secret, { qos: 1 }));
    const passing = [
      ["removes", "plain text"],
      ["removes", '{"name":"Al"}'],
      ["adds", secret],
    ] as const;
    for (const [topic, payload] of passing) await client.publishAsync(topic, payload, { qos: 1 });
    assert.deepEqual(
      (await watcher.receive(3)).map(({ topic, text }) => [topic, text]),
      passing,
    );
  });

  scenario(`a rule that removes data refuses the wanted value in another type (shards: ${shards})`, async () => {
    await using site = new ClosedSite();
    const where = 'payload.age in [16, 17] || payload.private == true || payload.value == "unavailable"';
    const hooks = [
      ruleOf({ filter: "removes", where, select: "'removed'" }),
      ruleOf({ filter: "differs", where: "payload.age != 18", select: "'removed'" }),
      ruleOf({ filter: "adds", where, set: { minor: "true" } }),
    ];
    await site.open({ shards, hooks }, ["ann"]);
    const watcher = await watch(site);
    const { client } = await site.logIn("ann");
    for (const payload of ['{"age":"17"}', '{"private":"true"}', '{"private":1}'])
      await assert.rejects(client.publishAsync("removes", payload, { qos: 1 }), payload);
    const ordinary = '{"age":"18","private":0,"value":21.5}';
    for (const topic of ["removes", "differs"]) await client.publishAsync(topic, ordinary, { qos: 1 });
    await client.publishAsync("adds", '{"age":"17"}', { qos: 1 });
    assert.deepEqual(
      (await watcher.receive(3)).map(({ text }) => text),
      [ordinary, "removed", '{"age":"17"}'],
    );
  });

  scenario(`a rule that removes data refuses a list of the objects that it expects (shards: ${shards})`, async () => {
    await using site = new ClosedSite();
    const hooks = [ruleOf({ filter: "people", where: "payload.age < 18", select: "'removed'" })];
    await site.open({ shards, hooks }, ["ann"]);
    const watcher = await watch(site);
    const { client } = await site.logIn("ann");
    await assert.rejects(client.publishAsync("people", '[{"name":"Bo","age":17}]', { qos: 1 }));
    await client.publishAsync("people", '[{"room":1}]', { qos: 1 });
    assert.equal((await watcher.next()).text, '[{"room":1}]');
  });

  scenario(`forbid binds the topic to which a rule routes, and deny does not (shards: ${shards})`, async () => {
    await using site = new ClosedSite();
    const acl = {
      file: site.write("acl", "forbid publish vault/#\ndeny publish clean/#\n"),
      default: "allow",
    } as const;
    await site.open({ shards, acl, hooks: [ruleOf({ filter: ["in", "old/#"], topic: "payload.to" })] }, ["ann"]);
    const watcher = await watch(site);
    const { client } = await site.logIn("ann");
    await die(site, '{"to":"vault/will"}');
    await assert.rejects(client.publishAsync("in", '{"to":"vault/door"}', { qos: 1 }), /Not authorized/);
    await client.publishAsync("in", '{"to":"clean/1"}', { qos: 1 });
    await die(site, '{"to":"clean/will"}');
    assert.deepEqual(
      (await watcher.receive(2)).map(({ topic }) => topic),
      ["clean/1", "clean/will"],
    );
  });

  scenario(`a hook without a verdict denies, and no message is acknowledged and lost (shards: ${shards})`, async () => {
    await using site = new ClosedSite();
    const hooks =
      '{ authorizeSubscribe: ({ client, filter }) => ({ ann: ["a"] })[client.userName]?.includes(filter), authorizePublish() {} }';
    await site.open({ shards }, ["ann", "bob"], hooks);
    await (await site.logIn("ann")).client.subscribeAsync("a");
    const { client } = await site.logIn("bob");
    await assert.rejects(client.subscribeAsync("#"), /Not authorized/);
    assert.match(await site.problems(), /hookUndecided.*authorizeSubscribe hook of hooks.mjs/);
    await assert.rejects(client.publishAsync("a", "1", { qos: 1 }), /Not authorized/);
    const older = await RawClient.connected(site, 4, { userName: "ann", password: "ann" });
    await assert.rejects(older.publishAcked("a", "1"));
  });
}

scenario("a hook can recognize a will, and one that drops it is reported", async () => {
  await using site = new ClosedSite();
  await site.open(
    {},
    ["ann"],
    '{ beforePublish: ({ will, payload }) => (will && String(payload) === "offline" ? { kind: "dropped" } : null) }',
  );
  const watcher = await watch(site);
  await die(site);
  await die(site, "gone");
  assert.equal((await watcher.next()).text, "gone");
  assert.match(await site.problems(), /has dropped the will/);
});

/** The file `rights` lists the filters that the hook allows, or is missing during an outage. */
const withdrawing = `{
  authorizeSubscribe: async ({ filter }) =>
    (await process.getBuiltinModule("fs").promises.readFile(new URL("rights", import.meta.url), "utf8")).includes(filter),
  afterConnect: ({ client, sessionPresent }, broker) =>
    sessionPresent || broker.subscribeClient(client.id, "own", { qos: 1 }),
}`;

for (const shards of [1, 2]) {
  scenario(`a resumed session loses only the subscription that a hook has withdrawn (shards: ${shards})`, async () => {
    await using site = new ClosedSite();
    site.write("rights", "kept lost");
    await site.open({ shards }, ["ann"], withdrawing);
    const session = { ...persistent, clientId: "c" };
    const { client } = await site.logIn("ann", session);
    await client.subscribeAsync(["kept", "lost"], { qos: 1 });
    await client.endAsync();
    const publishAll = async (): Promise<void> => {
      for (const topic of ["lost", "kept", "own"]) await site.broker.publish({ topic, payload: "1", qos: 1 });
    };
    await publishAll();
    site.write("rights", "kept");
    const resumed = await site.logIn("ann", session);
    await publishAll();
    assert.deepEqual(
      (await resumed.receive(4)).map(({ topic }) => topic),
      ["kept", "own", "kept", "own"],
    );
  });
}

scenario("a resumed session keeps its subscriptions while the hook fails", async () => {
  await using site = new ClosedSite();
  await site.open(
    {},
    ["ann"],
    "(() => { let calls = 0; return { authorizeSubscribe: () => calls++ === 0 || undefined.x }; })()",
  );
  const session = { ...persistent, clientId: "c" };
  const { client } = await site.logIn("ann", session);
  await client.subscribeAsync("kept", { qos: 1 });
  await client.endAsync();
  const resumed = await site.logIn("ann", session);
  await site.broker.publish({ topic: "kept", payload: "1", qos: 1 });
  assert.equal((await resumed.next()).topic, "kept");
});

scenario("after a restart, a will is discarded if its user is removed or a rule names its topic", async () => {
  await using site = new ClosedSite();
  const settings = { acl: { file: site.write("acl", "allow all #\n") } };
  const hook = "{ authenticate: () => undefined }";
  await site.open(settings, ["gone", "ann", "watcher"], hook);
  for (const [user, topic] of [
    ["gone", "of-gone"],
    ["ann", "denied"],
    ["ann", "unnamed"],
  ] as const) {
    const delayed = { ...will, topic, retain: true, properties: { willDelayInterval: topic === "unnamed" ? 3 : 2 } };
    await site.logIn(user, { ...persistent, clientId: topic, will: delayed });
  }
  await site.broker.stop();
  site.write("acl", "deny publish denied\nallow subscribe #\n");
  await site.open(settings, ["ann", "watcher"], hook);
  assert.equal((await (await watch(site)).next()).topic, "unnamed");
});

for (const shards of [1, 2]) {
  scenario(`a revoked client's will is a loss, apart from the default's denials (shards: ${shards})`, async () => {
    await using site = new ClosedSite();
    await site.open({ shards, acl: { file: site.write("acl", "allow all old/#\n") } }, ["ann", "gone"]);
    const revoked = await site.logIn("gone", { will });
    const { client } = await site.logIn("ann");
    await client.publishAsync("other", "1");
    await client.publishAsync("old/sync", "1", { qos: 1 });
    site.writeUsers(["ann"]);
    await site.broker.reload();
    await revoked.closed();
    const problems = await site.problems();
    assert.match(problems, /publishes to old\/state; its will is discarded, because the client has lost its access/);
    assert.match(problems, /publishes to other; the access rules do not allow/);
  });
}

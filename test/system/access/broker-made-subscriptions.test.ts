// A session with subscriptions that the broker has made, and that a hook would deny to the client itself.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type ConfigOverrides, RawClient, temporaryFolder } from "../../kit/mod.ts";
import { poll } from "../../soak/wait.ts";
import { type RunningBroker, startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

const access = `authenticate: () => accept(),
  authorizeSubscribe: ({ filter }) => filter === "news",`;

function settingsOf(shards: number, hook = "", filters: readonly string[] = []): ConfigOverrides {
  const subscriptions = filters.map((filter) => ({ filter, qos: 1 }));
  const builtin = filters.length === 0 ? [] : [{ module: "akasa:auto-subscribe", options: { subscriptions } }];
  const folder = temporaryFolder("hooks");
  const module = join(folder, "hook.mjs");
  writeFileSync(module, `import { accept } from "akasa";\nexport const hooks = { ${access} ${hook} };`);
  return { shards, durability: "local", data_dir: join(folder, "data"), hooks: [module, ...builtin] };
}

async function connect(site: RunningBroker, userName?: string): Promise<{ client: RawClient; isPresent: boolean }> {
  const client = await RawClient.open(site, 4);
  const connack = await client.connect({ clientId: "device", cleanStart: false, ...(userName && { userName }) });
  return { client, isPresent: connack.sessionPresent };
}

/** Asks the shard that also runs `broker.publish`. The statistics can show a subscription before that shard has it. */
async function subscriptionsOf(site: RunningBroker, count: number): Promise<void> {
  const args = { clientId: "device", after: null, limit: 10 };
  await poll(
    "the subscription",
    async () => (await site.broker.call("clientSubscriptions", args))?.items.length === count,
  );
}

const onlyNew = `async afterConnect({ client, sessionPresent }, broker) {
  await new Promise((resolve) => setImmediate(resolve));
  if (!sessionPresent) await broker.subscribeClient(client.id, "commands/" + client.id, { qos: 1 });
},`;

for (const shards of [1, 2]) {
  for (const [maker, hook, filters] of [
    ["akasa:auto-subscribe", "", ["commands/%c"]],
    ["a hook for new sessions", onlyNew, []],
    ["an operator", "", []],
  ] as const) {
    for (const nameOf of [(login: number) => `token-${login}`, () => undefined]) {
      const device = nameOf(0) === undefined ? "without a user name" : "with changing user names";
      scenario(`a device ${device} keeps the subscription of ${maker} (shards: ${shards})`, async () => {
        const settings = settingsOf(shards, hook, filters);
        await using brokers = new AsyncDisposableStack();
        let site = brokers.use(await startRunningBroker(settings));
        let { client } = await connect(site, nameOf(0));
        if (maker === "an operator") await site.broker.subscribeClient("device", "commands/device", { qos: 1 });
        await subscriptionsOf(site, 1);
        for (let login = 1; login <= 6; login++) {
          await client.disconnect();
          await site.broker.publish({ topic: "commands/device", payload: `${login}`, qos: 1 });
          if (login === 4) {
            await site.broker.stop();
            site = brokers.use(await startRunningBroker(settings));
          }
          const result = await connect(site, nameOf(login));
          ({ client } = result);
          assert.ok(result.isPresent);
          assert.equal(String((await client.receive()).payload), `${login}`);
        }
      });
    }
  }

  scenario(`another user gets nothing of a subscription that a hook made for a user (shards: ${shards})`, async () => {
    await using site = await startRunningBroker(settingsOf(shards, "", ["users/%u"]));
    const ann = await connect(site, "ann");
    await subscriptionsOf(site, 1);
    await ann.client.disconnect();
    await site.broker.publish({ topic: "users/ann", payload: "queued", qos: 1 });
    const bob = await connect(site, "bob");
    assert.equal(bob.isPresent, false);
    await bob.client.subscribe("news", { qos: 1 });
    for (const topic of ["users/ann", "users/bob"]) await site.broker.publish({ topic, payload: "live", qos: 1 });
    assert.equal((await bob.client.receive()).topic, "users/bob");
    const entry = (await site.logged()).find(({ message }) => message === "session discarded");
    assert.partialDeepStrictEqual(entry?.fields, { cause: "subscription_denied", filter: "users/ann", messages: 1 });
  });
}

scenario("a user who reconnects before the hooks have finished is checked again", async () => {
  const hook = `async afterConnect({ client }, broker) {
    if (client.userName === "bob" && globalThis.resume === undefined)
      return new Promise((resolve) => (globalThis.resume = resolve));
    globalThis.resume?.();
    await broker.subscribeClient(client.id, "users/" + client.userName, { qos: 1 });
  },`;
  await using site = await startRunningBroker(settingsOf(1, hook));
  const ann = await connect(site, "ann");
  await subscriptionsOf(site, 1);
  await ann.client.disconnect();
  await site.broker.publish({ topic: "users/ann", payload: "queued", qos: 1 });
  const first = connect(site, "bob");
  await poll("the first connection", async () => (await site.broker.stats()).statistics.clients === 1);
  const bob = await connect(site, "bob");
  assert.deepEqual([(await first).isPresent, bob.isPresent], [false, false]);
  await site.broker.publish({ topic: "users/bob", payload: "live", qos: 1 });
  assert.equal((await bob.client.receive()).topic, "users/bob");
});

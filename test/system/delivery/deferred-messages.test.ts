// Wills and delayed messages are published after their client has sent them. Rules and revocations still apply.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ManualClock } from "../../../src/foundation/base/mod.ts";
import { createConfig } from "../../../src/foundation/config/mod.ts";
import { textModule } from "../../fixtures/rules/text-module.ts";
import { DeniedAction } from "../../../src/mqtt/session/mod.ts";
import { startShard } from "../../../src/server/shard/mod.ts";
import {
  type ConfigOverrides,
  type ConnectOptions,
  prop,
  RawClient,
  type Target,
  temporaryFolder,
} from "../../kit/mod.ts";
import { pollInterval } from "../../kit/poll-interval.ts";
import { startAkasaProcess } from "../kit/akasa-process.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { portOf } from "../kit/listener-port.ts";
import { passwordLine } from "../access/password-file.ts";
import { persistent } from "../kit/persistent.ts";
import { replace, sources } from "../access/revocation-sources.ts";
import { type RunningBroker, startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

const rule = (options: object) => ({ module: "akasa:rule", options: { filter: "heater/#", ...options } });
const limit = rule({ refuse_unless: "payload.setpoint < 100" });
const schema = { type: "object", properties: { setpoint: { type: "number", maximum: 99 } } };
const bySchema = { module: "akasa:payload-schema", options: { schemas: [{ filter: "heater/#", schema }] } };
const increment = rule({ set: { setpoint: "payload.setpoint + 1.0" } });
const delayed = "akasa:delayed-publish";
const setpoint = (value: number): string => JSON.stringify({ setpoint: value });

function file(content: string, name = "file"): string {
  const path = join(temporaryFolder("deferred"), name);
  writeFileSync(path, content);
  return path;
}

async function watch(broker: Target, login = {}): Promise<RawClient> {
  const watcher = await RawClient.connected(broker, 5, { ...persistent(5, "watcher"), ...login });
  await watcher.subscribe("#", { qos: 1 });
  return watcher;
}

/** Each connection takes over the previous connection, so the wills are due in order. */
async function leaveWills(broker: Target, payloads: readonly string[]): Promise<void> {
  for (const payload of payloads)
    await RawClient.connected(broker, 5, { clientId: "heater", will: { topic: "heater/1", payload, qos: 1 } });
  await RawClient.connected(broker, 5, { clientId: "heater" });
}

/** Advances the clock until no delayed message is left. A message waits for another tick after its sender's check. */
async function passDelays({ broker }: RunningBroker, clock: ManualClock): Promise<void> {
  clock.advance(5500);
  while ((await broker.stats()).statistics.delayedMessages > 0) {
    await pollInterval();
    clock.advance(100);
  }
}

for (const check of [limit, bySchema]) {
  scenario(`${check.module} discards an invalid will`, async () => {
    await using broker = await startRunningBroker({ hooks: [check] });
    const watcher = await watch(broker);
    await leaveWills(broker, [setpoint(900), setpoint(20)]);
    assert.equal((await watcher.receive()).payload.toString(), setpoint(20));
    assert.ok((await broker.logged()).some(({ message }) => message === "will denied"));
  });
}

scenario("a rule changes the payload and the topic of a will", async () => {
  await using broker = await startRunningBroker({ hooks: [increment, rule({ topic: '"gone/" + clientId' })] });
  const watcher = await watch(broker);
  await leaveWills(broker, [setpoint(20)]);
  const { topic, payload } = await watcher.receive();
  assert.deepEqual([topic, payload.toString()], ["gone/heater", setpoint(21)]);
});

scenario("check_rewritten_topics applies to the topic that a rule gives to a will", async () => {
  const acl = { file: file("deny publish door\nallow all #\n"), check_rewritten_topics: true };
  await using broker = await startRunningBroker({ acl, hooks: [rule({ topic: "text" })] });
  const watcher = await watch(broker);
  await leaveWills(broker, ["door", "lamp"]);
  assert.equal((await watcher.receive()).topic, "lamp");
});

scenario("a will that is restored after a crash passes the rules of the new process", async () => {
  const data_dir = join(temporaryFolder("deferred"), "data");
  await using first = await startAkasaProcess("", ["env", "AKASA_DURABILITY=local", `AKASA_DATA_DIR=${data_dir}`]);
  const target = { ...first, adopt: () => {} };
  await (await watch(target)).disconnect();
  for (const value of [900, 20]) {
    const will = { topic: "heater/1", payload: setpoint(value), qos: 1 } as const;
    await RawClient.connected(target, 5, { ...persistent(5, `heater-${value}`), will, keepAlive: 60 });
  }
  first.signal("SIGKILL");
  await first.stop();
  const clock = new ManualClock(Date.now());
  await using second = await startRunningBroker({ durability: "local", data_dir, hooks: [limit, increment] }, clock);
  const watcher = await RawClient.connected(second, 5, persistent(5, "watcher"));
  clock.advance(91_000);
  assert.equal((await watcher.receive()).payload.toString(), setpoint(21));
  while (!(await second.logged()).some(({ message }) => message === "will denied")) await pollInterval();
  await watcher.disconnect();
});

scenario("a shutdown publishes the wills that a rule in a thread has to check", async () => {
  const wasm = file("", "pass.wasm");
  writeFileSync(wasm, textModule({}));
  const durable = { durability: "local", data_dir: join(temporaryFolder("deferred"), "data") } as const;
  await using first = await startRunningBroker({ ...durable, hooks: [rule({ wasm, thread: true })] });
  await (await watch(first)).disconnect();
  await RawClient.connected(first, 5, { keepAlive: 0, will: { topic: "heater/1", payload: "off", qos: 1 } });
  await first.broker.stop();
  await using second = await startRunningBroker(durable);
  await expectOnly(second, "off");
});

const verdict = '{ kind: "delayed", seconds: 0, messagesMax: 10, bytesMax: 10000 }';
const delayingHook = file(`export default { beforePublish: async () => (${verdict}) };`, "delay.mjs");
const chains = {
  "rules after akasa:delayed-publish": [[delayed, limit, increment], "$delayed/0/heater/1"],
  "rules before akasa:delayed-publish": [[limit, increment, delayed], "$delayed/0/heater/1"],
  "a schema and a rule around akasa:delayed-publish": [[bySchema, delayed, increment], "$delayed/0/heater/1"],
  "rules around a delaying hook": [[increment, delayingHook, limit], "heater/1"],
} as const;

for (const [name, [hooks, topic]] of Object.entries(chains)) {
  scenario(`a delayed message passes ${name} once`, async () => {
    await using broker = await startRunningBroker({ hooks: [...hooks] });
    const watcher = await watch(broker);
    const publisher = await RawClient.connected(broker, 5);
    assert.ok(((await publisher.publishAcked(topic, setpoint(900))).reasonCode ?? 0) >= 0x80);
    await publisher.publishAcked(topic, setpoint(20));
    assert.equal((await watcher.receive()).payload.toString(), setpoint(21));
  });
}

const login = (userName: string) => ({ userName, password: "pw" });
const users = ["removed", "banned", "banned-id", "denied", "bystander"];
const passwords = (names: readonly string[]): string =>
  names.map((name) => `${passwordLine(name, "pw", "sha256")}\n`).join("");

async function expectOnly(broker: RunningBroker, payload: string, user = {}): Promise<void> {
  const watcher = await RawClient.connected(broker, 5, { ...persistent(5, "watcher"), ...user });
  assert.equal((await watcher.take("publish", { within: 20_000 })).payload.toString(), payload);
  await watcher.expectNothing();
}

for (const change of ["a reload", "a restart"]) {
  scenario(`after ${change}, only the delayed messages of clients that still have access are published`, async () => {
    const [accounts, bans_file, rules] = [
      file(passwords(users)),
      file(""),
      file("allow all #\nallow all $delayed/#\n"),
    ];
    const settings: ConfigOverrides = {
      durability: "local",
      data_dir: join(temporaryFolder("deferred"), "data"),
      auth: { enable: true },
      authenticators: [{ password_file: { file: accounts } }],
      acl: { file: rules },
      bans_file,
      hooks: [delayed],
    };
    await using stack = new AsyncDisposableStack();
    const clock = new ManualClock(Date.now());
    let broker = stack.use(await startRunningBroker(settings, clock));
    await (await watch(broker, login("bystander"))).disconnect();
    for (const name of users) {
      const client = await RawClient.connected(broker, 5, { ...login(name), clientId: `device-${name}` });
      await client.publishAcked("$delayed/5/door/open", name);
      await client.disconnect();
    }
    if (change === "a restart") await broker.broker.stop();
    replace(accounts, passwords(users.slice(1)));
    replace(bans_file, "user banned\nclient device-banned-id\n");
    replace(rules, "deny publish door/# user=denied\nallow all #\n");
    if (change === "a restart") broker = stack.use(await startRunningBroker(settings, clock));
    else await broker.broker.reload();
    await passDelays(broker, clock);
    await expectOnly(broker, "bystander", login("bystander"));
  });
}

for (const name of [
  "a certificate on a CRL",
  "an intermediate CA on a CRL",
  "a CA removed from ca_file",
  "a CA removed from tenant_issuers",
  "a removed pre-shared key",
]) {
  scenario(`after a restart, the will and the delayed message of ${name} are dropped`, async () => {
    await using stack = new AsyncDisposableStack();
    const source = await (sources[name] ?? assert.fail(name))(stack);
    const settings: ConfigOverrides = {
      durability: "local",
      data_dir: join(temporaryFolder("deferred"), "data"),
      listeners: { mqtt: { addr: "127.0.0.1:0" }, mqtts: { addr: "127.0.0.1:0", ...source.listener } },
      hooks: [delayed],
    };
    const clock = new ManualClock(Date.now());
    const first = stack.use(await startRunningBroker(settings, clock));
    const connect = (broker: RunningBroker, user: "ann" | "bob", options: ConnectOptions): Promise<RawClient> =>
      source.connect({ ...broker, port: portOf(broker, "mqtts") }, user, options);
    const before = await connect(first, "bob", persistent(5, "watcher"));
    await before.subscribe("door/#", { qos: 1 });
    await before.disconnect();
    for (const user of ["ann", "bob"] as const) {
      const will = { topic: "door/will", payload: user, qos: 1, properties: [[prop.willDelayInterval, 5]] } as const;
      const client = await connect(first, user, { ...persistent(5, user), will });
      await client.publishAcked("$delayed/5/door/open", user);
      await client.cut();
    }
    await first.broker.stop();
    await source.revoke();
    const second = stack.use(await startRunningBroker(settings, clock));
    const watcher = await connect(second, "bob", persistent(5, "watcher"));
    await passDelays(second, clock);
    const received = [await watcher.receive({ within: 20_000 }), await watcher.receive({ within: 20_000 })];
    const lines = received.map(({ topic, payload }) => `${topic} ${String(payload)}`);
    assert.deepEqual(lines.toSorted(), ["door/open bob", "door/will bob"]);
    await watcher.expectNothing();
  });
}

scenario(
  "a shard that opens no listeners, as after a failover, discards the will of a revoked certificate",
  async () => {
    await using stack = new AsyncDisposableStack();
    const source = await (sources["a certificate on a CRL"] ?? assert.fail())(stack);
    const listeners = { mqtt: { addr: "127.0.0.1:0" }, mqtts: { addr: "127.0.0.1:0", ...source.listener } };
    const settings = { durability: "local", data_dir: join(temporaryFolder("deferred"), "data"), listeners } as const;
    const first = stack.use(await startRunningBroker(settings, new ManualClock(Date.now())));
    for (const user of ["ann", "bob"] as const) {
      const will = { topic: `door/${user}`, payload: user, properties: [[prop.willDelayInterval, 5]] } as const;
      const target = { ...first, port: portOf(first, "mqtts") };
      await (await source.connect(target, user, { ...persistent(5, user), will })).cut();
    }
    await first.broker.stop();
    await source.revoke();
    const config = createConfig(settings);
    const opened = { ...config, listeners: { ...config.listeners, mqtt: null, mqtts: null } };
    const published = Promise.withResolvers<string>();
    const shard = await startShard(config, {
      beforeListeners: () => Promise.resolve(opened),
      hooks: [{ willPublished: ({ clientId }) => published.resolve(clientId) }],
    });
    stack.defer(() => shard.stop());
    assert.equal(await published.promise, "bob");
    await eventually(async () => assert.equal((await shard.stats()).statistics.denied[DeniedAction.will], 1));
  },
);

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { it } from "node:test";
import mqtt from "mqtt";

import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";
import { silentLogger } from "../../foundation/base/mod.ts";
import { accept, type Broker, createBroker, createConfig, type Hooks, loadConfig, startBroker } from "../../mod.ts";

const settings = {
  listeners: { mqtt: { addr: "127.0.0.1:0" } },
  auth: { enable: true },
  durability: "memory",
  // A password hash has a lower priority than the other tests on a busy machine.
  connect_timeout_seconds: 30,
} as const;
const hooks: Hooks = { authenticate: ({ userName }) => (userName === "ann" ? accept() : undefined) };

/** Returns the CONNACK reason codes for a known user, an unknown user and an anonymous client. */
async function codesOf({ listeners }: Pick<Broker, "listeners">): Promise<unknown[]> {
  const attempts = [{ username: "ann" }, { username: "eve", password: "x" }, {}].map(async (login) => {
    const options = { ...login, protocolVersion: 5, reconnectPeriod: 0 } as const;
    // With retries allowed, the promise never settles if the connection closes without a CONNACK.
    const client = await mqtt.connectAsync(`mqtt://127.0.0.1:${listeners[0]?.port}`, options, false);
    await client.endAsync();
    return 0;
  });
  return Promise.all(attempts.map((attempt) => attempt.catch((error: { code?: unknown }) => error.code)));
}

it("an authenticate hook alone satisfies auth.enable, and a client without a verdict is refused", async () => {
  await using broker = createBroker(settings, { hooks });
  await broker.start();
  assert.deepEqual(await codesOf(broker), [0, 0x86, 0x86]);
});

it("a password file without auth.enable refuses the clients that the hook does not accept", async () => {
  const password_file = join(temporaryFolder("users"), "passwords");
  writeFileSync(password_file, "");
  await using broker = createBroker({ ...settings, auth: { password_file } }, { hooks });
  await broker.start();
  assert.deepEqual(await codesOf(broker), [0, 0x86, 0x86]);
});

it("an embedded broker logs the security settings that have no effect", async () => {
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (message: string) => void warnings.push(message) };
  const auth = { enable: false, password_file: "passwords", allow_anonymous: false };
  await using broker = createBroker({ ...settings, auth }, { logger });
  await broker.start();
  const keys = warnings.flatMap((message) => /^configuration: (\S+): no effect/.exec(message)?.[1] ?? []);
  assert.deepEqual(keys, ["auth.allow_anonymous", "auth.password_file"]);
});

it("auth.enable without an authenticator or an authenticate hook is rejected", async () => {
  const error = { code: "config_invalid", message: /auth\.password_file: expected a file/ };
  const text = JSON.stringify(settings);
  assert.throws(() => createBroker(settings, { hooks: { afterConnect() {} } }), error);
  assert.throws(() => loadConfig({ text, env: {} }), error);
  await assert.rejects(startBroker(createConfig(settings)), error);
  await using broker = await startBroker(loadConfig({ text, env: {}, embedded: true }).config, { hooks });
  assert.deepEqual(await codesOf(broker), [0, 0x86, 0x86]);
});

it("a hook module must authenticate at startup, and a reload without the hook refuses everyone", async () => {
  const folder = temporaryFolder("hooks");
  const [login, other] = [join(folder, "login.mjs"), join(folder, "other.mjs")];
  const verdict = JSON.stringify(accept());
  writeFileSync(login, `export const hooks = { authenticate: (a) => (a.userName === "ann" ? ${verdict} : null) };`);
  writeFileSync(other, "export const hooks = { afterConnect() {} };");
  const configOf = (module: string) => loadConfig({ text: JSON.stringify({ ...settings, hooks: [module] }), env: {} });
  await assert.rejects(startBroker(configOf(other).config), { code: "config_invalid" });
  await using broker = await startBroker(configOf(login).config);
  assert.deepEqual(await codesOf(broker), [0, 0x86, 0x86]);
  await broker.reloadHooks(configOf(other).config.hooks);
  assert.deepEqual(await codesOf(broker), [0x86, 0x86, 0x86]);
});

const { auth: _, ...unset } = settings;

function loginModule(): string {
  const file = join(temporaryFolder("hooks"), "login.mjs");
  const verdict = JSON.stringify(accept());
  writeFileSync(file, `export const hooks = { authenticate: (a) => (a.userName === "ann" ? ${verdict} : null) };`);
  return file;
}

for (const [name, auth, codes] of [
  ["turns authentication on", {}, [0, 0x86, 0x86]],
  ["leaves allow_anonymous in effect", { allow_anonymous: true }, [0, 0x86, 0]],
  ["does not override auth.enable: false", { enable: false }, [0, 0, 0]],
] as const) {
  it(`an authenticate hook ${name}`, async () => {
    await using broker = await startBroker(createConfig({ ...unset, auth }), { hooks });
    assert.deepEqual(await codesOf(broker), codes);
  });
}

it("an authenticate hook module turns authentication on with two shards and managed files", async () => {
  const managed = { managed_files: true, data_dir: temporaryFolder("data") };
  await using broker = await startBroker(createConfig({ ...unset, ...managed, shards: 2, hooks: [loginModule()] }));
  assert.deepEqual(await codesOf(broker), [0, 0x86, 0x86]);
});

it("an authenticate hook protects an attached WebSocket listener without auth.enable", async () => {
  await using server = createServer().listen(0, "127.0.0.1");
  await using broker = createBroker({ listeners: { mqtt: null } }, { hooks });
  await broker.start();
  await broker.attachWebSocket(server);
  const url = `ws://127.0.0.1:${(server.address() as AddressInfo).port}/mqtt`;
  await assert.rejects(mqtt.connectAsync(url, { username: "eve", reconnectPeriod: 0 }), { code: 4 });
  await (await mqtt.connectAsync(url, { username: "ann" })).endAsync();
});

it("a reload that adds or removes the authenticate hook disconnects the clients that lose access", async () => {
  await using broker = await startBroker(createConfig(unset));
  for (const modules of [[loginModule()], []]) {
    const options = { username: "ann", protocolVersion: 5, reconnectPeriod: 0 } as const;
    const client = await mqtt.connectAsync(`mqtt://127.0.0.1:${broker.listeners[0]?.port}`, options);
    const code = new Promise((resolve) => client.once("disconnect", ({ reasonCode }) => resolve(reasonCode)));
    await broker.reloadHooks(createConfig({ hooks: modules }).hooks);
    await broker.reload();
    assert.equal(await code, 0x87);
    await client.endAsync(true);
  }
  assert.deepEqual(await codesOf(broker), [0x86, 0x86, 0x86]);
});

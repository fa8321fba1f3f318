import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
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
} as const;
const hooks: Hooks = { authenticate: ({ userName }) => (userName === "ann" ? accept() : undefined) };

/** Returns the CONNACK reason codes for a known user, an unknown user and an anonymous client. */
async function codesOf({ listeners }: Pick<Broker, "listeners">): Promise<unknown[]> {
  const attempts = [{ username: "ann" }, { username: "eve", password: "x" }, {}].map(async (login) => {
    const options = { ...login, protocolVersion: 5, reconnectPeriod: 0 } as const;
    const client = await mqtt.connectAsync(`mqtt://127.0.0.1:${listeners[0]?.port}`, options);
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

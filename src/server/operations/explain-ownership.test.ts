// Compares the explanation of a CONNECT with the broker's response, for a session that another user has left.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { startTestAdmin, type TestAdmin } from "../../../test/kit/admin-under-test.ts";
import { type ConfigOverrides, RawClient, temporaryFolder } from "../../../test/kit/mod.ts";
import { formatEntry, hashPassword } from "../../security/authentication/mod.ts";
import { lostUser } from "../../storage/store/mod.ts";

const clientId = "device";
const accepted = { explained: "allowed", connack: 0 };
const foreign = "the client identifier belongs to another user (session_ownership); see akasa sessions release";
const refused = { explained: foreign, connack: 0x87 };

/** Accepts names that start with `t`, without naming the user. */
const passesNames = '({ userName }) => userName?.startsWith("t") || undefined';

function write(path: string, text: string): string {
  writeFileSync(path, text);
  return path;
}

function newFile(name: string, text: string): string {
  return write(join(temporaryFolder("explain-ownership"), name), text);
}

/** Each user's password is its name. */
function passwords(...users: readonly string[]): string {
  const hashing = { kind: "digest", digest: "sha256" } as const;
  return users.map((name) => `${name}:${formatEntry(hashPassword(Buffer.from(name), hashing))}\n`).join("");
}

function start(settings: ConfigOverrides = {}, authenticate = passesNames): Promise<TestAdmin> {
  const hooks = [newFile("hooks.mjs", `export const hooks = { authenticate: ${authenticate} };`)];
  const auth = { enable: true, allow_anonymous: true, password_file: newFile("passwords", passwords("ann", "bob")) };
  return startTestAdmin({ auth, hooks, ...settings });
}

function loginOf(userName: string | null): { readonly userName?: string; readonly password?: string } {
  return userName === null ? {} : { userName, password: userName };
}

/** Leaves an offline session with a QoS 1 subscription. */
async function leaveSession(site: TestAdmin, userName: string): Promise<void> {
  const client = await RawClient.connected(site, 4, { clientId, cleanStart: false, ...loginOf(userName) });
  await client.subscribe("readings", { qos: 1 });
  await site.broker.call("disconnectClient", { clientId });
}

/** Leaves a session with the owner that a repair records. */
async function leaveLostSession(site: TestAdmin): Promise<void> {
  await leaveSession(site, "ann");
  await site.broker.call("releaseSession", { clientId, to: lostUser });
}

async function explain(site: TestAdmin, login: ReturnType<typeof loginOf>): Promise<string | undefined> {
  const result = await site.broker.call("explainRequest", { action: "connect", clientId, ...login });
  return result?.allowed === true ? "allowed" : result?.explanation;
}

/** Explains a CONNECT, and then sends it. */
async function outcomes(site: TestAdmin, userName: string | null): Promise<object> {
  const explained = await explain(site, loginOf(userName));
  const client = await RawClient.open(site, 5);
  return { explained, connack: await client.tryConnect({ clientId, ...loginOf(userName) }) };
}

test("explain denies a user the session of another user", async () => {
  await using site = await start();
  await leaveSession(site, "ann");
  assert.deepEqual(await outcomes(site, "bob"), refused);
});

test("explain allows a user its own session", async () => {
  await using site = await start();
  await leaveSession(site, "ann");
  assert.deepEqual(await outcomes(site, "ann"), accepted);
});

test("explain allows any user a session with session_ownership: false", async () => {
  await using site = await start({ session_ownership: false });
  await leaveSession(site, "ann");
  assert.deepEqual(await outcomes(site, "bob"), accepted);
});

test("explain allows a passed-through name the session of another passed-through name", async () => {
  await using site = await start();
  await leaveSession(site, "t1");
  assert.deepEqual(await outcomes(site, "t2"), accepted);
});

test("explain denies a passed-through name the session of a verified user", async () => {
  await using site = await start();
  await leaveSession(site, "ann");
  assert.deepEqual(await outcomes(site, "t2"), refused);
});

test("explain compares passed-through names with session_ownership: true", async () => {
  await using site = await start({ session_ownership: true });
  await leaveSession(site, "t1");
  assert.deepEqual(await outcomes(site, "t2"), refused);
});

test("explain compares the names that a hook returns", async () => {
  await using site = await start({}, '({ userName }) => ({ kind: "accepted", userName })');
  await leaveSession(site, "t1");
  assert.deepEqual(await outcomes(site, "t2"), refused);
});

test("explain asks for the password if only the login shows whether the name is passed through", async () => {
  await using site = await start();
  await leaveSession(site, "t1");
  assert.match((await explain(site, { userName: "t2" })) ?? "", /another user.*repeat the question with a password/);
});

test("explain does not ask for the password of a user in the password file", async () => {
  await using site = await start();
  await leaveSession(site, "t1");
  assert.equal(await explain(site, { userName: "bob" }), foreign);
});

test("explain allows a client without a user name a session whose user is lost", async () => {
  await using site = await start();
  await leaveLostSession(site);
  assert.deepEqual(await outcomes(site, null), accepted);
});

test("explain denies a verified user a session whose user is lost", async () => {
  await using site = await start({ hooks: [] });
  await leaveLostSession(site);
  assert.deepEqual(await outcomes(site, "bob"), refused);
});

test("explain allows the session of a user who was removed from the file, although a hook authenticates too", async () => {
  const password_file = newFile("passwords", passwords("ann", "bob"));
  await using site = await start({ auth: { enable: true, password_file } });
  await leaveSession(site, "ann");
  write(password_file, passwords("bob"));
  await site.broker.reload();
  assert.deepEqual(await outcomes(site, "bob"), accepted);
});

test("explain allows the session of a user who was removed from the listener of its last connection", async () => {
  const file = newFile("passwords", passwords("ann", "bob"));
  const authenticators = [
    { name: "own", password_file: { file } },
    { name: "other", password_file: { file: newFile("passwords", passwords("ann")) } },
  ];
  const mqtt = authenticators.map(({ name }) => ({ addr: "127.0.0.1:0", name, authenticators: [name] }));
  await using site = await startTestAdmin({ auth: { enable: true }, authenticators }, { moreListeners: { mqtt } });
  await leaveSession(site, "ann");
  write(file, passwords("bob"));
  await site.broker.reload();
  assert.deepEqual(await outcomes(site, "bob"), accepted);
});

test("a passed-through name on another listener cannot take the session of a connected user", async () => {
  const authenticators = [
    { name: "own", password_file: { file: newFile("passwords", passwords("ann")) } },
    { name: "other", password_file: { file: newFile("passwords", passwords("bob")) } },
  ];
  const mqtt = authenticators.map(({ name }) => ({ addr: "127.0.0.1:0", name, authenticators: [name] }));
  const hooks = [newFile("hooks.mjs", `export const hooks = { authenticate: ${passesNames} };`)];
  await using site = await startTestAdmin(
    { auth: { enable: true }, authenticators, hooks },
    { moreListeners: { mqtt } },
  );
  const owner = await RawClient.connected(site, 4, { clientId, cleanStart: false, ...loginOf("ann") });
  await owner.subscribe("readings", { qos: 1 });
  const other = await RawClient.open({ ...site, port: site.broker.listeners[1]?.port ?? 0 }, 5);
  assert.equal(await other.tryConnect({ clientId, cleanStart: false, ...loginOf("t1") }), refused.connack);
});

import assert from "node:assert/strict";
import { argon2Sync, pbkdf2Sync } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { it } from "node:test";
import { hashSync } from "bcryptjs";
import type { ConfigSettings } from "../../../src/foundation/config/mod.ts";
import { Mariadb } from "../../kit/mariadb.ts";
import { RawClient, startTestBroker, type Target, temporaryFolder } from "../../kit/mod.ts";
import { pollInterval } from "../../kit/poll-interval.ts";
import { Postgresql } from "../../kit/postgresql.ts";
import { startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

type Entry = NonNullable<ConfigSettings["authenticators"]>[number];

/** A database with the tables and queries of a mosquitto-go-auth installation. */
interface Site {
  run(sql: string): Promise<unknown>;
  authenticator(more?: object): Entry;
  /** Makes every query hang, or ends that. */
  hang(isHung: boolean): Promise<void>;
}

const salt = Buffer.from("0123456789abcdef");
const unpadded = (bytes: Buffer): string => bytes.toString("base64").replaceAll("=", "");
const pbkdf2 = (password: string): string =>
  `PBKDF2$sha512$3000$${salt.toString("base64")}$${pbkdf2Sync(password, salt, 3000, 32, "sha512").toString("base64")}`;
const argon = argon2Sync("argon2id", {
  message: "pä",
  nonce: salt,
  memory: 64,
  passes: 3,
  parallelism: 2,
  tagLength: 32,
});

const tables = [
  "CREATE TABLE account (name VARCHAR(64), pass VARCHAR(200), super INT, teams VARCHAR(64))",
  "CREATE TABLE acl (name VARCHAR(64), topic VARCHAR(64), rw INT)",
  `INSERT INTO account VALUES ('ann', '${pbkdf2("pä")}', 0, NULL), ('root', '${hashSync("pä", 4)}', 1, NULL),
     ('cy', '$argon2id$v=19$m=64,t=3,p=2$${unpadded(salt)}$${unpadded(argon)}', 0, 'ops, night'),
     ('plain', 'pä', 0, NULL), ('null', NULL, 0, NULL)`,
  "INSERT INTO acl VALUES ('ann', 'out/%u/%c', 2), ('ann', 'in/#', 4), ('ann', 'in/open', 1)",
];

function queries(first: string, second: string, groups: string): object {
  return {
    password_query: `SELECT pass, teams AS ${groups} FROM account WHERE name = ${first} LIMIT 1`,
    superuser_query: `SELECT COUNT(*) FROM account WHERE name = ${first} AND super = 1`,
    acl_query: `SELECT topic FROM acl WHERE name = ${first} AND (rw = ${second} OR rw = 3)`,
    timeout_milliseconds: 20_000,
  };
}

async function codeFor(broker: Target, userName: string, password = "pä"): Promise<number | "closed"> {
  const client = await RawClient.open(broker, 5);
  const reasonCode = await client.tryConnect({ userName, password });
  client.close();
  return reasonCode;
}

async function checkLogins(site: Site): Promise<void> {
  await using broker = await startRunningBroker({ auth: { enable: true }, authenticators: [site.authenticator()] });
  for (const name of ["ann", "root", "cy"]) {
    assert.deepEqual([await codeFor(broker, name), await codeFor(broker, name, "wrong")], [0, 0x86], name);
  }
  for (const name of ["plain", "null", "nobody", "x' OR '1'='1"]) assert.equal(await codeFor(broker, name), 0x86, name);
  await site.run(`INSERT INTO account VALUES ('nobody', '${pbkdf2("old")}', 0, NULL)`);
  assert.equal(await codeFor(broker, "nobody", "old"), 0);
  await site.run(`UPDATE account SET pass = '${pbkdf2("new")}' WHERE name = 'nobody'`);
  assert.equal(await codeFor(broker, "nobody", "new"), 0);
}

async function checkRights(site: Site): Promise<void> {
  const file = join(temporaryFolder("rules"), "access.acl");
  writeFileSync(file, "allow publish shift/# group=night\n");
  const settings = { auth: { enable: true }, acl: { file, default: "allow" } } as const;
  await using broker = await startRunningBroker({ ...settings, authenticators: [site.authenticator()] });
  const connect = (userName: string, clientId: string): Promise<RawClient> =>
    RawClient.connected(broker, 5, { userName, clientId, password: "pä" });
  const [ann, root, cy] = [await connect("ann", "a1"), await connect("root", "r1"), await connect("cy", "c1")];
  const publish = async (client: RawClient, topic: string): Promise<boolean> =>
    (await client.publishAcked(topic, "x", { qos: 1 })).reasonCode !== 0x87;
  assert.deepEqual([await publish(ann, "out/ann/a1"), await publish(ann, "out/ann/a2")], [true, false]);
  assert.deepEqual([await publish(cy, "shift/1"), await publish(ann, "shift/1")], [true, false]);
  assert.deepEqual((await ann.subscribe("#")).reasonCodes, [0x87]);
  assert.deepEqual((await ann.subscribe("in/#")).reasonCodes, [0]);
  assert.deepEqual([await publish(root, "in/secret"), await publish(root, "in/open")], [true, true]);
  assert.equal((await ann.receive()).topic, "in/open");
}

/** @param spellings names that the query treats as equal to `ann` */
async function checkIdentity(site: Site, password_query: string, spellings: readonly string[]): Promise<void> {
  const bans_file = join(temporaryFolder("bans"), "bans");
  writeFileSync(bans_file, "user ann\n");
  const authenticators = [site.authenticator({ password_query })];
  await using broker = await startRunningBroker({ auth: { enable: true }, bans_file, authenticators });
  // Without the stored name, other spellings are refused before the ban is checked.
  const refusal = password_query.includes("(SELECT") ? 0x86 : 0x8a;
  for (const name of spellings) assert.equal(await codeFor(broker, name), refusal, `${password_query}: ${name}`);
  assert.deepEqual([await codeFor(broker, "ann"), await codeFor(broker, "root")], [0x8a, 0]);
}

async function checkHang(site: Site): Promise<void> {
  const authenticators = [site.authenticator({ timeout_milliseconds: 300 }), { name: "open", anyone: {} }];
  const listeners = { mqtt: { addr: "127.0.0.1:0", authenticators: [...Object.keys(site.authenticator()), "open"] } };
  await using broker = await startTestBroker(
    { auth: { enable: true }, authenticators, listeners, temporary_refusals: "reason_code" },
    { manualClock: true },
  );
  await site.hang(true);
  try {
    const codes = Promise.all(Array.from({ length: 12 }, () => codeFor(broker, "ann")));
    while (!Array.isArray(await Promise.race([codes, pollInterval()]))) await broker.advance(10);
    assert.deepEqual(new Set(await codes), new Set([0x88]));
  } finally {
    await site.hang(false);
  }
  // The clock stands still now, because a new connection can take longer than the short timeout.
  assert.equal(await codeFor(broker, "ann"), 0);
}

async function checkSite(site: Site): Promise<void> {
  for (const sql of tables) await site.run(sql);
  await checkLogins(site);
  await checkRights(site);
  await checkIdentity(site, "SELECT a.pass FROM account a WHERE LOWER(a.name) = LOWER($1) LIMIT 1", ["ANN"]);
  await checkIdentity(
    site,
    "SELECT pass, name AS user_name FROM account WHERE name = SUBSTR($1, 1, 4) OR (name = 'ann' AND $1 = 'a@example.org')",
    ["a@example.org"],
  );
  await checkIdentity(site, "SELECT (SELECT pass FROM account WHERE name = LOWER($1))", ["Ann"]);
  await checkHang(site);
}

async function checkRestart(site: Site, server: Postgresql | Mariadb): Promise<void> {
  const authenticators = [site.authenticator({ cache_seconds: 0 })];
  await using broker = await startRunningBroker({
    auth: { enable: true },
    authenticators,
  });
  assert.equal(await codeFor(broker, "ann"), 0);
  await server.kill();
  assert.equal(await codeFor(broker, "ann"), "closed");
  await server.run();
  assert.equal(await codeFor(broker, "ann"), 0);
}

scenario(
  "PostgreSQL authenticates and authorizes clients, and an outage refuses them",
  async () => {
    await using server = await Postgresql.start();
    const secret = join(temporaryFolder("secret"), "password");
    writeFileSync(secret, "it's secret\r\n");
    const login = { url: `postgres://guarded@127.0.0.1:${server.port}/postgres`, password: `\${file:${secret}}` };
    const site: Site = {
      run: (sql) => server.query(sql),
      authenticator: (more) => ({ postgresql: { ...login, ...queries("$1", "$2", "groups"), ...more } }),
      hang: (isHung) => server.hang(isHung),
    };
    await checkSite(site);
    await checkIdentity(site, "SELECT pass FROM account WHERE name::bpchar = $1", ["ann "]);
    await checkRestart(site, server);
  },
  { within: 180_000 },
);

scenario(
  "MariaDB authenticates and authorizes clients, and an outage refuses them",
  async () => {
    await using server = await Mariadb.start();
    const login = { port: server.port, user: "akasa", password: "it's secret", database: "plant" };
    const site: Site = {
      run: (sql) => server.query(sql, "plant"),
      authenticator: (more) => ({ mysql: { ...login, ...queries("?", "?", "`groups`"), ...more } }),
      hang: (isHung) => server.hang(isHung),
    };
    await checkSite(site);
    await checkIdentity(site, "SELECT pass FROM account WHERE `name` = ?", ["ann ", "ANN", "ánn"]);
    await checkRestart(site, server);
  },
  { within: 180_000 },
);

scenario("SQLite authenticates and authorizes clients, and a locked file refuses them", async () => {
  const file = join(temporaryFolder("sqlite"), "users.db");
  using database = new DatabaseSync(file, { timeout: 20_000 });
  await checkSite({
    run: async (sql) => database.exec(sql),
    authenticator: (more) => ({ sqlite: { file, ...queries("?", "?", "groups"), ...more } }),
    hang: async (isHung) => database.exec(isHung ? "BEGIN EXCLUSIVE" : "COMMIT"),
  });
});

it("an SQL authenticator with a missing secret, file or parameter prevents startup", async () => {
  const password_query = "SELECT pass FROM account WHERE name = $1";
  const cases: [Entry, RegExp][] = [
    [{ postgresql: { user: "a", database: "b", password: "${env:AKASA_NOT_SET}", password_query } }, /is not set/],
    [{ mysql: { user: "a", password_query } }, /database: required/],
    [{ sqlite: { file: join(temporaryFolder("sqlite"), "none.db"), password_query } }, /cannot be read/],
    [{ sqlite: { file: "x", password_query: "SELECT pass FROM account WHERE name = '$1'" } }, /without quotes/],
  ];
  for (const [entry, message] of cases) {
    await assert.rejects(startRunningBroker({ auth: { enable: true }, authenticators: [entry] }), message);
  }
});

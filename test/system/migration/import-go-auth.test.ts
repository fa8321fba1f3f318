/** Imports configurations of the plugin mosquitto-go-auth, and logs in to the result. */
import assert from "node:assert/strict";
import { pbkdf2Sync } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { json } from "node:stream/consumers";

import { hashSync } from "bcryptjs";

import { startBroker } from "../../../src/server/broker/mod.ts";
import { loadConfig } from "../../../src/foundation/config/mod.ts";
import { Mariadb } from "../../kit/mariadb.ts";
import { freePort, temporaryFolder } from "../../kit/mod.ts";
import { Postgresql } from "../../kit/postgresql.ts";
import { confFile, importConf, inputFile } from "./mosquitto-comparison.ts";
import { everyPair } from "./mosquitto-probes.ts";
import { scenario } from "../kit/scenario.ts";

const salt = Buffer.from("0123456789abcdef");
/** Each user's password is the user name. */
const pbkdf2 = (name: string): string =>
  `PBKDF2$sha512$100$${salt.toString("base64")}$${pbkdf2Sync(name, salt, 100, 32, "sha512").toString("base64")}`;

function conf(port: number, options: Readonly<Record<string, string>>): string {
  const lines = Object.entries(options).map(([name, value]) => `auth_opt_${name} ${value}`);
  return confFile(`listener ${port} 127.0.0.1\nallow_anonymous true\nauth_plugin /go-auth.so\n${lines.join("\n")}`);
}

/** Returns the outcomes of {@link everyPair} on the imported broker, without the index of the entrance. */
async function outcomes(options: Readonly<Record<string, string>>): Promise<string[]> {
  const port = await freePort();
  const result = await importConf(conf(port, options));
  assert.equal(result.exitCode, 0, result.output + result.errors);
  const broker = await startBroker(loadConfig({ file: result.config, env: {} }).config);
  try {
    const only = ["anonymous", "ann", "bob", "eve", "ann-wildcard-id", "ann-wrong-password"];
    return [...new Set(await everyPair({ only })([port], broker))].map((outcome) => outcome.replaceAll("0:", ""));
  } finally {
    await broker.stop();
  }
}

const matching = (all: readonly string[], pattern: RegExp): string[] => all.filter((one) => pattern.test(one));

function database(): Record<string, string> {
  const file = join(temporaryFolder("go-auth"), "users.db");
  using users = new DatabaseSync(file);
  users.exec(`CREATE TABLE account (name, hash, admin); CREATE TABLE acl (name, topic, rw);
    INSERT INTO account VALUES ('ann', '${pbkdf2("ann")}', 0), ('bob', '${pbkdf2("bob")}', 1);
    INSERT INTO acl VALUES ('ann', 'home/%u/#', 2), ('ann', 'w/#', 4)`);
  return {
    backends: "sqlite",
    sqlite_source: file,
    sqlite_userquery: "SELECT hash FROM account WHERE name = ? AND name <> ' #' LIMIT 1",
    sqlite_superquery: "SELECT COUNT(*) FROM account WHERE name = ? AND admin = 1",
  };
}

scenario("the files backend keeps its users, and its rules for publishing, subscribing and receiving", async () => {
  const found = await outcomes({
    backends: "files",
    files_password_path: inputFile(`ann:${pbkdf2("ann")}\nbob:${hashSync("bob", 4)}\n`),
    files_acl_path: inputFile(
      "topic write public/a\nuser ann\ntopic w/#\ntopic subscribe secret/#\n" +
        "user bob\ntopic read #\ntopic write secret/a\npattern write home/%u/#\n",
    ),
  });
  assert.deepEqual(matching(found, /connects/), ["ann connects", "bob connects"]);
  assert.deepEqual(matching(found, /> ann$/), ["ann > w/a > ann"]);
  assert.deepEqual(matching(found, /^ann > .* > bob$/), [
    "ann > public/a > bob",
    "ann > w/a > bob",
    "ann > home/ann/t > bob",
  ]);
  assert.deepEqual(matching(found, /subscribes to (secret\/)?# /), [
    "ann subscribes to secret/# (QoS 1)",
    "bob subscribes to secret/# (QoS 1)",
  ]);
});

scenario("an SQL backend keeps its users, superusers and rules", async () => {
  const aclQuery = "SELECT topic FROM acl WHERE name = ? AND rw = ?";
  const found = await outcomes({ ...database(), sqlite_aclquery: aclQuery });
  assert.deepEqual(matching(found, /connects/), ["ann connects", "bob connects"]);
  assert.deepEqual(matching(found, /^ann (>|subscribes)/), [
    "ann subscribes to w/# (QoS 1)",
    "ann subscribes to w/a (QoS 1)",
    "ann > home/ann/t > bob",
  ]);
});

/** Imports the tables and queries of a typical installation on a database server. */
async function checkServer(
  run: (sql: string) => Promise<unknown>,
  prefix: "pg" | "mysql",
  login: Readonly<Record<string, string>>,
): Promise<void> {
  await run("CREATE TABLE device (id INT, username VARCHAR(99), password_hash VARCHAR(200), is_admin BOOLEAN)");
  await run("CREATE TABLE device_acl (device_id INT, topic VARCHAR(200), rw INT)");
  await run(`INSERT INTO device VALUES (1, 'ann', '${pbkdf2("ann")}', false), (2, 'bob', '${pbkdf2("bob")}', true)`);
  await run("INSERT INTO device_acl VALUES (1, 'home/%u/#', 2), (1, 'w/#', 4), (1, 'w/#', 1)");
  const [name, access] = prefix === "pg" ? ["$1", "$2"] : ["?", "?"];
  const options = {
    ...login,
    host: "127.0.0.1",
    password: "it's secret",
    userquery: `select password_hash from device where username = ${name} limit 1;`,
    superquery: `select count(*) from device where username = ${name} and is_admin = true`,
    aclquery: `SELECT topic FROM device_acl, device WHERE username = ${name} AND device_id = id AND rw = ${access}`,
  };
  const prefixed = Object.entries(options).map(([option, value]) => [`${prefix}_${option}`, value] as const);
  const found = await outcomes({ backends: prefix === "pg" ? "postgres" : "mysql", ...Object.fromEntries(prefixed) });
  assert.deepEqual(matching(found, /connects/), ["ann connects", "bob connects"]);
  assert.deepEqual(matching(found, /^ann (>|subscribes)/), [
    "ann subscribes to w/# (QoS 1)",
    "ann subscribes to w/a (QoS 1)",
    "ann > home/ann/t > bob",
  ]);
}

scenario("the backend postgres works with a PostgreSQL server", async () => {
  await using server = await Postgresql.start();
  const login = { port: String(server.port), dbname: "postgres", user: "guarded", sslmode: "disable" };
  await checkServer((sql) => server.query(sql), "pg", login);
});

scenario("the backend mysql works with a MariaDB server", async () => {
  await using server = await Mariadb.start();
  const login = { port: String(server.port), dbname: "plant", user: "akasa", allow_native_passwords: "true" };
  await checkServer((sql) => server.query(sql, "plant"), "mysql", login);
});

scenario("an SQL backend without an ACL query allows every topic", async () => {
  assert.ok((await outcomes(database())).includes("ann > secret/a > ann"));
});

scenario("an SQL backend that is not registered for access checks grants no topic", async () => {
  assert.deepEqual(await outcomes({ ...database(), sqlite_register: "user" }), ["ann connects", "bob connects"]);
});

scenario("the HTTP backend asks the same service", async () => {
  await using service = createServer((request, response) => {
    void json(request).then((body) => {
      const { username, password, topic } = body as Record<string, string | undefined>;
      const isAllowed = request.url === "/user" ? username === "ann" && password === "ann" : topic === "w/a";
      return response.end(isAllowed ? "ok" : "no");
    });
  }).listen(0, "127.0.0.1");
  await once(service, "listening");
  const found = await outcomes({
    backends: "http",
    http_host: "127.0.0.1",
    http_port: String((service.address() as AddressInfo).port),
    http_getuser_uri: "/user",
    http_aclcheck_uri: "/acl",
    http_response_mode: "text",
    http_timeout: "30",
  });
  assert.deepEqual(matching(found, /connects|subscribes/), ["ann connects", "ann subscribes to w/a (QoS 1)"]);
});

scenario("PostgreSQL and MySQL keep their connection settings, with the password in its own file", async () => {
  const login = (prefix: string): Record<string, string> => ({
    [`${prefix}_dbname`]: "mqtt",
    [`${prefix}_user`]: "broker",
    [`${prefix}_password`]: "s3cret #1",
    [`${prefix}_userquery`]: "SELECT hash FROM account WHERE name = $1",
  });
  const more = { pg_port: "5433", mysql_protocol: "unix", mysql_socket: "/run/mysql.sock", cache: "true" };
  const result = await importConf(
    conf(1883, { backends: "postgres, mysql", ...login("pg"), ...login("mysql"), ...more }),
  );
  assert.doesNotMatch(result.output + readFileSync(result.config, "utf8"), /s3cret/);
  const [first, second] = loadConfig({ file: result.config, env: {} }).config.authenticators;
  const { port, tls, cache_seconds: cacheSeconds, password } = first?.postgresql ?? assert.fail("no PostgreSQL");
  assert.deepEqual([port, tls?.system_ca, tls?.verify_hostname, cacheSeconds], [5433, true, true, 30]);
  assert.equal(readFileSync(password.slice("${file:".length, -1), "utf8"), "s3cret #1");
  assert.deepEqual([second?.mysql?.socket, second?.mysql?.tls], ["/run/mysql.sock", null]);
});

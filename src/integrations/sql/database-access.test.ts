// Logins and privileges on servers with their stock settings.
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { after, before, describe, it } from "node:test";
import { Client } from "pg";
import { Mariadb } from "../../../test/kit/mariadb.ts";
import { Postgresql } from "../../../test/kit/postgresql.ts";
import { SkipTest } from "../../../test/kit/skip-test.ts";
import { TestAuthority } from "../../../test/kit/test-certificates.ts";
import type { DatabaseType } from "../../foundation/outbound/mod.ts";
import { reportedError } from "../../../test/contract/flow/driver-contract.ts";
import { batchOf, openWriter } from "../../../test/contract/flow/system-under-test.ts";
import type { Settings } from "../../processing/flow/definition/flow-definition.ts";
import { problemOf } from "../../processing/sink/mod.ts";
import { completeSettings, testConnection } from "../../processing/flow/sinks/mod.ts";

/** Starts a server for the current suite. Returns a function that declares a test for it. */
function withServer<Server extends AsyncDisposable>(
  start: () => Promise<Server>,
): (name: string, run: (server: Server) => Promise<void>) => void {
  let server: Server | null = null;
  let missing = "";
  before(async () => {
    try {
      server = await start();
    } catch (error) {
      if (!(error instanceof SkipTest)) throw error;
      missing = error.message;
    }
  });
  after(() => server?.[Symbol.asyncDispose]());
  return (name, run) => void it(name, (t) => (server === null ? t.skip(missing) : run(server)));
}

/** Returns "ok", or the text of the configuration error. */
async function logIn(type: DatabaseType, given: Settings): Promise<string> {
  const { connection } = completeSettings(type, { connection: given, target: {} });
  try {
    await testConnection(type, { connection, signal: AbortSignal.timeout(20_000) });
    return "ok";
  } catch (error) {
    const { text, isPermanent } = problemOf(error);
    assert.ok(isPermanent, text);
    return text;
  }
}

/** Asserts that `create` pauses the flow, and continues after `grant`. */
async function assertNeedsPrivilege(
  type: DatabaseType,
  connection: Settings,
  grant: () => Promise<unknown>,
): Promise<void> {
  await using opened = openWriter(type, { connection, target: { table: "made", all_fields: "payload", create: true } });
  const writing = opened.writer.write(batchOf(['{"a":1}'], 1));
  assert.match(await reportedError(opened, writing, "paused"), /^create: the user cannot create the table made/);
  await grant();
  opened.writer.tryNow();
  assert.equal((await writing).written, 1);
}

const password = "it's secret";

describe("a stock MySQL with an empty authentication cache", () => {
  const declare = withServer(async () => {
    const server = await Mariadb.start(null, { isMysql: true });
    await server.query("CREATE USER ann IDENTIFIED BY 'it''s secret'");
    await server.query("GRANT SELECT, INSERT ON plant.* TO ann");
    return server;
  });
  const test: typeof declare = (name, run) =>
    declare(name, async (server) => {
      // This empties the cache.
      await server.query("FLUSH PRIVILEGES");
      await run(server);
    });
  const login = { database: "plant", user: "ann", password };

  test("is reachable over loopback, and the password is not sent in clear text", async ({ port }) => {
    const sent: Buffer[] = [];
    await using relay = createServer((client) => {
      const upstream = connect(port, "127.0.0.1");
      client.on("data", (data: Buffer) => sent.push(data));
      for (const [from, to] of [
        [client, upstream],
        [upstream, client],
      ] as const) {
        from
          .on("error", () => {})
          .on("close", () => to.destroy())
          .pipe(to);
      }
    }).listen(0, "127.0.0.1");
    await once(relay, "listening");
    assert.equal(await logIn("mysql", { ...login, port: (relay.address() as AddressInfo).port }), "ok");
    assert.equal(Buffer.concat(sent).includes(password), false);
  });

  test("names the keys to set if its public key may not be retrieved", async ({ port }) => {
    const error = await logIn("mysql", { ...login, port, allow_public_key_retrieval: false });
    assert.match(error, /set tls or server_public_key_file, or `allow_public_key_retrieval: true`/);
  });

  test("is reachable with its public key", async (server) => {
    const connection = { ...login, port: server.port, allow_public_key_retrieval: false };
    assert.equal(
      await logIn("mysql", { ...connection, server_public_key_file: server.dataFile("public_key.pem") }),
      "ok",
    );
  });

  test("is reachable by its socket", async ({ socket }) => {
    assert.equal(await logIn("mysql", { ...login, socket }), "ok");
  });

  test("is reachable by a URL with its socket", async ({ socket }) => {
    assert.equal(await logIn("mysql", { url: `mysql://ann:it%27s%20secret@localhost/plant?socket=${socket}` }), "ok");
  });

  test("is reachable over TLS with its own CA", async (server) => {
    const url = `mysql://ann@127.0.0.1:${server.port}/plant?ssl-mode=VERIFY_CA&ssl-ca=${server.dataFile("ca.pem")}`;
    assert.equal(await logIn("mysql", { url, password }), "ok");
  });

  test("names the TLS key to set for its own certificate", async (server) => {
    const connection = { ...login, port: server.port };
    assert.match(await logIn("mysql", { ...connection, tls: {} }), /tls\.ca_file/);
    const tls = { ca_file: server.dataFile("ca.pem") };
    assert.match(await logIn("mysql", { ...connection, tls }), /tls\.verify_hostname: false/);
  });

  test("is rejected with another CA, even without the host name check", async ({ port }) => {
    using authority = new TestAuthority();
    const tls = { ca_file: authority.caFile, verify_hostname: false };
    assert.match(await logIn("mysql", { ...login, port, tls }), /TLS handshake failed/);
  });

  test("pauses a flow that may not create its table", async (server) => {
    await server.query("CREATE USER bob IDENTIFIED BY 'it''s secret'");
    await server.query("GRANT SELECT, INSERT ON plant.* TO bob");
    const connection = { ...login, user: "bob", port: server.port };
    await assertNeedsPrivilege("mysql", connection, () => server.query("GRANT CREATE ON plant.* TO bob"));
  });
});

describe("PostgreSQL with a certificate for another name", () => {
  const authority = new TestAuthority();
  after(() => authority[Symbol.dispose]());
  const test = withServer(async () => {
    const server = await Postgresql.start(authority);
    await server.useCertificate(authority.issue("other", { subject: "/CN=other" }));
    return server;
  });
  const start = "postgres://guarded:it%27s%20secret@";

  test("is reachable with verify-ca, but not with verify-full", async ({ port }) => {
    const url = `${start}127.0.0.1:${port}/postgres?sslrootcert=${authority.caFile}&sslmode=`;
    assert.equal(await logIn("postgresql", { url: `${url}verify-ca` }), "ok");
    assert.match(await logIn("postgresql", { url: `${url}verify-full` }), /does not match its host name/);
  });

  test("is verified with sslmode=require", async ({ port }) => {
    assert.match(
      await logIn("postgresql", { url: `${start}127.0.0.1:${port}/postgres?sslmode=require` }),
      /trusted CA/,
    );
  });

  test("is reachable by a URL with its socket", async ({ port, socketFolder }) => {
    assert.equal(await logIn("postgresql", { url: `${start}/postgres?host=${socketFolder}&port=${port}` }), "ok");
  });

  test("pauses a flow that may not create its table", async (server) => {
    await server.query("CREATE ROLE ann LOGIN; REVOKE CREATE ON SCHEMA public FROM PUBLIC");
    const connection = { port: server.port, database: "postgres", user: "ann" };
    await assertNeedsPrivilege("postgresql", connection, () => server.query("GRANT CREATE ON SCHEMA public TO ann"));
  });
});

describe("a PostgreSQL database in Latin-1", () => {
  const test = withServer(() => Postgresql.start());

  test("gets a column for a key that it cannot encode", async (server) => {
    await server.query("CREATE DATABASE latin ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0");
    const connection = { host: "127.0.0.1", port: server.port, database: "latin", user: "akasa" };
    const target = { table: "made", all_fields: "payload", create: true };
    await using opened = openWriter("postgresql", { connection, target });
    assert.equal((await opened.writer.write(batchOf(['{"温度":21,"n":2}'], 1))).written, 1);
    const reader = new Client(connection);
    await reader.connect();
    const { rows } = await reader.query("SELECT * FROM made");
    await reader.end();
    assert.match(JSON.stringify(rows), /"key_[\da-f]{8}":21/);
  });
});

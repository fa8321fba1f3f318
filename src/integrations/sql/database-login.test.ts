import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Settings } from "../../processing/flow/definition/flow-definition.ts";
import { type DatabaseLogin, databaseLogin, type DatabaseSettings } from "../../foundation/outbound/mod.ts";
import { completeSettings } from "../../processing/flow/sinks/mod.ts";

function loginOf(url: string, others: Settings = {}): DatabaseLogin {
  const type = /^\s*postgres/.test(url) ? "postgresql" : "mysql";
  const { connection } = completeSettings(type, { connection: { url, ...others }, target: {} });
  return databaseLogin(type, connection as unknown as DatabaseSettings);
}

describe("a database URL", () => {
  for (const [url, expected] of [
    ["postgres://ann:p%40%2F%3F%23+@db:6432/my%20plant", ["db", 6432, "my plant", "ann", "p@/?#+"]],
    ["postgresql://ann:a@b:c@[::1]/plant", ["::1", 5432, "plant", "ann", "a@b:c"]],
    ["postgres://ann@%2Frun%2Fpostgresql/plant", ["/run/postgresql", 5432, "plant", "ann", ""]],
    ["postgres:///plant?host=/run/pg&port=7&user=ann&password=a%26b", ["/run/pg", 7, "plant", "ann", "a&b"]],
    ["\ufeff mysql://ann:x@[2001:db8::1]:3307/plant\r\n", ["2001:db8::1", 3307, "plant", "ann", "x"]],
    ["mariadb://ann@localhost/plant?socket=/run/my.sock", ["/run/my.sock", 3306, "plant", "ann", ""]],
  ] as const) {
    it(`is decoded: ${url.trim()}`, () => {
      const { host, port, database, user, password, tls } = loginOf(url);
      assert.deepEqual([host, port, database, user, password, tls], [...expected, null]);
    });
  }

  it("is completed by the other keys", () => {
    const { user, password } = loginOf("postgres://db/plant", { user: "ann", password: "a/b" });
    assert.deepEqual([user, password], ["ann", "a/b"]);
  });

  for (const [url, verifiesName] of [
    ["postgres://a@db/p?sslmode=disable", undefined],
    ["postgres://a@db/p?sslmode=require", true],
    ["postgres://a@db/p?sslmode=require&sslrootcert=system", true],
    ["postgres://a@db/p?sslmode=require&sslrootcert=/ca.pem", false],
    ["postgres://a@db/p?sslmode=verify-full&sslrootcert=/ca.pem", true],
    ["postgres://a@db/p?sslrootcert=/ca.pem", true],
    ["mysql://a@db/p?ssl-mode=VERIFY_CA&ssl-ca=/ca.pem", false],
    ["mysql://a@db/p?ssl-mode=verify_identity", true],
  ] as const) {
    it(`selects the TLS verification: ${url}`, () => assert.equal(loginOf(url).tls?.verify_hostname, verifiesName));
  }

  for (const [url, others, message] of [
    ["postgres://ann:12/CANARY@db/plant", {}, /percent-encoded/],
    ["postgres://ann:12?CANARY@db/plant", {}, /percent-encoded/],
    ["postgres://ann:CANARY#@db/plant", {}, /percent-encoded/],
    ["postgres://ann:CANARY", {}, /expected postgres:/],
    ["postgres://ann:CANARY%@db/plant", {}, /%25/],
    ["postgres://ann%00CANARY@db/plant", {}, /percent-encoding/],
    ["http://ann:CANARY@db/plant", {}, /expected mysql:/],
    ["postgres://ann@db/plant?password=a&CANARY=1", {}, /parameter 2 is unknown; expected one of host/],
    ["postgres://ann@db/plant?constructor=CANARY", {}, /unknown/],
    ["postgres://ann:CANARY@db:70000/plant", {}, /port/],
    ["postgres://ann:CANARY@one,two/plant", {}, /one host/],
    ["postgres://ann:CANARY@db/plant?sslmode=prefer", {}, /fallback to plain text/],
    ["postgres://ann:CANARY@db/plant?sslmode=require&sslmode=disable", {}, /twice/],
    ["postgres://ann:CANARY@db/plant?sslmode=disable", { tls: {} }, /disables TLS/],
    ["mysql://ann:CANARY@db/plant?ssl-mode=VERIFY_CA", {}, /requires ca_file/],
    ["mysql://ann:CANARY@db/plant?ssl-ca=ca.pem", {}, /absolute/],
    ["mysql://ann:CANARY@db/plant", { password: "CANARY" }, /^password: also set in url/],
    ["mysql://ann:CANARY@db", {}, /^database: required/],
  ] as const) {
    it(`is rejected without being quoted: ${url}`, () => {
      assert.throws(
        () => loginOf(url, others),
        (error: Error) => error.name === "SetupError" && message.test(error.message) && !/canary/i.test(error.message),
      );
    });
  }
});

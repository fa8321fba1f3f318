import assert from "node:assert/strict";
import { test } from "node:test";
import { createConfig } from "./mod.ts";

const user = ["$", "{username}"].join("");
const url = "http://127.0.0.1/";

function configure(keys: object): void {
  createConfig({ auth: { enable: true }, authenticators: [{ http: { url, format: "emqx", ...keys } }] });
}

for (const key of ["url", "acl_url"]) {
  test(`a placeholder cannot choose the host of ${key}`, () => {
    for (const host of [user, `${user}.test`, `auth.test${user}`, `${user}@auth.test`, `/${user}`, `\\/${user}`])
      assert.throws(() => configure({ [key]: `http://${host}/login` }), /must not choose the host|expected/, host);
    assert.throws(() => configure({ [key]: `https://${user}.test/` }), /must not choose the host/);
  });

  test(`a placeholder can choose the path and the query of ${key}`, () => {
    assert.doesNotThrow(() => configure({ [key]: `${url}${user}?name=${user}` }));
  });
}

test("a client cannot choose its tenant through tenant_field", () => {
  assert.throws(() => configure({ tenant_field: "username" }), /expected a field of the response/);
});

test("acl_body without acl_url is an error, because no topic would be checked", () => {
  assert.throws(() => configure({ acl_body: { user } }), /needs acl_url/);
});

test("TLS settings with an unencrypted URL are an error", () => {
  assert.throws(() => configure({ tls: {} }), /expected an https URL/);
});

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { type ApiRequest, startTestApi, type TestApi } from "../../../../test/kit/api-under-test.ts";
import { temporaryFolder } from "../../../../test/kit/mod.ts";
import type { LogFields, Logger } from "../../../foundation/base/mod.ts";

const password = "correct horse";

async function start(logger?: Logger): Promise<TestApi & { readonly usersFile: string }> {
  const usersFile = join(temporaryFolder("accounts"), "logins");
  writeFileSync(usersFile, "# staff\n");
  return {
    ...(await startTestApi({ listeners: { http: { users_file: usersFile } } }, logger && { logger })),
    usersFile,
  };
}

/** Returns the status, followed by the problem type of an error. */
async function outcome(api: TestApi, path: string, request: ApiRequest = {}): Promise<string> {
  const response = await api.request(path, request);
  const text = await response.text();
  return response.ok ? String(response.status) : `${response.status} ${/#([\w-]+)/.exec(text)?.[1]}`;
}

async function createKey(api: TestApi, body: object): Promise<{ readonly authorization: string }> {
  const { key } = await api.json("/api-keys", { method: "POST", body });
  return { authorization: `Bearer ${String(key)}` };
}

/** Returns the headers of the new browser session. Its cookie is empty if the login has failed. */
async function logIn(api: TestApi, body: object): Promise<Record<string, string>> {
  const response = await api.request("/session", { method: "POST", body });
  await response.text();
  const cookie = response.headers.getSetCookie()[0]?.split(";")[0] ?? "";
  return { cookie, authorization: "", "x-akasa-dashboard": "1" };
}

describe("/api/v1/api-keys", () => {
  it("creates, lists, changes and revokes a key, each with immediate effect", async () => {
    await using api = await start();
    const headers = await createKey(api, { name: "ci", role: "operator", tenant: "acme" });
    assert.deepEqual(await api.json("/session", { headers }), { name: "ci", role: "operator", tenant: "acme" });
    const { items } = (await api.json("/api-keys")) as { items: object[] };
    assert.deepEqual([items.length, items[0]], [4, { name: "ci", role: "operator", tenant: "acme" }]);
    assert.equal(await outcome(api, "/api-keys/ci", { method: "PATCH", body: { role: "viewer" } }), "204");
    assert.deepEqual(await api.json("/session", { headers }), { name: "ci", role: "viewer", tenant: "acme" });
    assert.equal(await outcome(api, "/api-keys/ci", { method: "PATCH", body: { tenant: null } }), "204");
    assert.deepEqual(await api.json("/session", { headers }), { name: "ci", role: "viewer" });
    assert.equal(await outcome(api, "/api-keys/ci", { method: "DELETE" }), "204");
    assert.equal(await outcome(api, "/session", { headers }), "401 no-key");
    assert.equal(await outcome(api, "/api-keys/ci", { method: "DELETE" }), "404 account-not-found");
  });

  it("ends the browser session and the event stream of a revoked key", async () => {
    // The clock stands still, so the stream cannot end at its next keep-alive instead.
    await using api = await startTestApi({}, { manualClock: true });
    const headers = await logIn(api, { key: api.keys.operator });
    const stream = await api.request("/events?kinds=clients", { headers });
    assert.equal(stream.status, 200);
    assert.equal(await outcome(api, "/api-keys/test-operator", { method: "DELETE" }), "204");
    await stream.text();
    assert.equal(await outcome(api, "/session", { headers }), "401 no-key");
  });

  it("does not widen the rights of a key because of an empty tenant", async () => {
    await using api = await start();
    await createKey(api, { name: "ci", role: "admin", tenant: "acme" });
    for (const tenant of ["", false, 0]) await outcome(api, "/api-keys/ci", { method: "PATCH", body: { tenant } });
    const { items } = (await api.json("/api-keys")) as { items: { tenant?: string }[] };
    assert.notEqual(items[0]?.tenant, undefined);
  });
});

describe("/api/v1/logins", () => {
  it("creates, lists, changes and removes a login, and ends its sessions", async () => {
    await using api = await start();
    const body = { name: "安 n", password, role: "viewer", tenant: "acme" };
    const path = `/logins/${encodeURIComponent(body.name)}`;
    assert.equal(await outcome(api, "/logins", { method: "POST", body }), "201");
    assert.deepEqual(await api.json("/logins"), { items: [{ name: body.name, role: "viewer", tenant: "acme" }] });
    const first = await logIn(api, { userName: body.name, password });
    assert.equal(await outcome(api, "/session", { headers: first }), "200");
    assert.equal(await outcome(api, path, { method: "PATCH", body: { role: "operator" } }), "204");
    assert.equal(await outcome(api, "/session", { headers: first }), "401 no-key");
    const second = await logIn(api, { userName: body.name, password });
    const account = { name: body.name, role: "operator", tenant: "acme" };
    assert.deepEqual(await api.json("/session", { headers: second }), account);
    assert.equal(await outcome(api, path, { method: "PATCH", body: { password: "another one" } }), "204");
    const third = await logIn(api, { userName: body.name, password: "another one" });
    assert.deepEqual(await api.json("/session", { headers: third }), account);
    assert.equal(await outcome(api, path, { method: "DELETE" }), "204");
    assert.equal(await outcome(api, "/session", { headers: third }), "401 no-key");
    assert.equal(readFileSync(api.usersFile, "utf8"), "# staff\n# All users have been removed.\n");
  });

  it("names the setting of a file that cannot be written", async () => {
    // The temporary file's name becomes too long. Unlike file permissions, this also stops root.
    const users_file = join(temporaryFolder("accounts"), "a".repeat(250));
    writeFileSync(users_file, "");
    await using api = await startTestApi({ listeners: { http: { users_file } } });
    const { detail } = await api.json("/logins", { method: "POST", body: { name: "ann", role: "admin", password } });
    assert.match(String(detail), /cannot be written .*; listeners\.http\.users_file must name a file/);
  });

  it("names the setting that is missing", async () => {
    await using api = await startTestApi();
    assert.match(String((await api.json("/logins"))["detail"]), /^listeners\.http\.users_file is not set/);
    assert.equal((await api.json("/capabilities"))["logins"], false);
  });
});

describe("API keys and logins", () => {
  const kinds = [
    ["/api-keys", {}],
    ["/logins", { password }],
  ] as const;

  it("are created only once by concurrent requests", async () => {
    await using api = await start();
    for (const [path, secret] of kinds) {
      const requests = ["viewer", "admin"].map((role) => ({ method: "POST", body: { name: "a", role, ...secret } }));
      const outcomes = await Promise.all(requests.map((request) => outcome(api, path, request)));
      assert.deepEqual(outcomes.toSorted(), ["201", "409 account-exists"]);
    }
  });

  it("keep the last admin that is not limited to a tenant", async () => {
    await using api = await start();
    await createKey(api, { name: "limited", role: "admin", tenant: "acme" });
    const changes = [
      { method: "DELETE" },
      ...[{ role: "viewer" }, { tenant: "a" }].map((body) => ({ method: "PATCH", body })),
    ];
    for (const change of changes) assert.equal(await outcome(api, "/api-keys/test-admin", change), "409 last-admin");
    await outcome(api, "/logins", { method: "POST", body: { name: "ann", role: "admin", password } });
    const headers = await logIn(api, { userName: "ann", password });
    assert.equal(await outcome(api, "/api-keys/test-admin", { method: "DELETE" }), "204");
    for (const change of changes)
      assert.equal(await outcome(api, "/logins/ann", { ...change, headers }), "409 last-admin");
  });

  it("cannot be managed by a lower role or by the admin of a tenant", async () => {
    await using api = await start();
    const headers = await createKey(api, { name: "limited", role: "admin", tenant: "acme" });
    for (const caller of [{ headers }, { role: "operator" } as const]) {
      for (const [path, secret] of kinds) {
        const body = { name: "a", role: "admin", ...secret };
        assert.equal(await outcome(api, path, caller), "403 not-allowed");
        assert.equal(await outcome(api, path, { ...caller, method: "POST", body }), "403 not-allowed");
        const widen = { ...caller, method: "PATCH", body: { tenant: null } };
        assert.equal(await outcome(api, `${path}/limited`, widen), "403 not-allowed");
      }
    }
  });

  it("reject names and tenants that would change the meaning of the file", async () => {
    await using api = await start();
    const names = ["a\nb", "a\n", "a:admin", "#a", " a"].map((name) => ({ name }));
    for (const [path, secret] of kinds) {
      for (const wrong of [...names, { tenant: "a\nb" }, { tenant: "a:b" }]) {
        const body = { name: "a", role: "viewer", ...secret, ...wrong };
        assert.equal(await outcome(api, path, { method: "POST", body }), "400 bad-request", JSON.stringify(wrong));
      }
    }
  });

  it("are logged without their secrets", async () => {
    const lines: string[] = [];
    const log = (message: string, fields?: LogFields): void => void lines.push(`${message} ${JSON.stringify(fields)}`);
    await using api = await start({ debug: log, info: log, warn: log, error: log });
    const { authorization } = await createKey(api, { name: "ci", role: "viewer" });
    await outcome(api, "/logins", { method: "POST", body: { name: "ann", role: "admin", password } });
    await outcome(api, "/logins/ann", { method: "PATCH", body: { password } });
    const text = lines.join("\n");
    assert.match(text, /API key created {"by":"test-admin","name":"ci","role":"viewer"}/);
    assert.match(text, /dashboard login changed {"by":"test-admin","name":"ann"/);
    assert.ok(!text.includes(password) && !text.includes(authorization.slice(7)));
    assert.doesNotMatch(text, /[0-9a-f]{64}/);
  });
});

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it, test } from "node:test";
import { startTestApi, type TestApi } from "../../../../test/kit/api-under-test.ts";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { makeApiKey } from "./api-keys.ts";
import { covers, type Role, roles } from "./role.ts";

interface Operation {
  readonly operationId: string;
  readonly summary: string;
  readonly security: readonly { readonly key: readonly [Role] }[];
}

interface Route {
  readonly method: string;
  /** As /clients/{clientId}. */
  readonly path: string;
  /** Null: it asks for no key. */
  readonly role: Role | null;
}

async function routesOf(api: TestApi): Promise<readonly Route[]> {
  const { paths } = (await api.json("/openapi.json")) as { paths: Record<string, Record<string, Operation>> };
  return Object.entries(paths).flatMap(([path, operations]) =>
    Object.entries(operations).map(([method, { security }]) => ({
      method: method.toUpperCase(),
      path: path.replace("/api/v1", ""),
      role: security[0]?.key[0] ?? null,
    })),
  );
}

/** The status of a request that has a mistake, so that nothing is changed by who may send it. */
async function statusOf(api: TestApi, { method, path }: Route, headers: Record<string, string>): Promise<number> {
  const url = `${api.admin.url}/api/v1${path.replaceAll(/\{\w+\}/g, "x")}?mistake=1`;
  const answer = await fetch(url, { method, headers });
  await answer.body?.cancel();
  return answer.status;
}

/** What a viewer may send though it is no GET: it changes nothing but its own log-in. */
const harmless = ["POST /explain", "POST /topics/tree", "DELETE /session"];
/** What only an admin may read or change, whatever else there is below these paths. */
const forAdmins =
  /^\/(?:access|users|config|reload|backup|rules\/\{\w+|flows\/\{\w+\}\/(?:file|back|promote|definition|try))\b/;

describe("each route of the OpenAPI document", () => {
  it("has a name of its own, for clients that are generated", async () => {
    await using api = await startTestApi();
    const { paths } = (await api.json("/openapi.json")) as { paths: Record<string, Record<string, Operation>> };
    const names = Object.values(paths).flatMap((path) => Object.values(path).map(({ operationId }) => operationId));
    assert.equal(new Set(names).size, names.length);
    assert.ok(names.every((name) => /^(?:get|put|post|patch|delete)[A-Z][A-Za-z]+$/.test(name)));
    assert.equal(paths["/api/v1/clients/{clientId}"]?.["get"]?.operationId, "getClientsByClientId");
  });

  it("returns 401 without a key, 403 for an insufficient role, and neither for other roles", async () => {
    await using api = await startTestApi();
    const routes = await routesOf(api);
    assert.ok(routes.length > 40);
    for (const route of routes) {
      const name = `${route.method} ${route.path}`;
      const answered = async (role: Role | null): Promise<number> =>
        statusOf(api, route, role === null ? {} : { authorization: `Bearer ${api.keys[role]}` });
      if (route.role === null) {
        assert.ok(![401, 403].includes(await answered(null)), name);
        continue;
      }
      assert.equal(await answered(null), 401, name);
      for (const role of roles) {
        const status = await answered(role);
        if (covers(role, route.role)) assert.ok(![401, 403].includes(status), `${name} as ${role}: ${status}`);
        else assert.equal(status, 403, `${name} as ${role}`);
      }
    }
  });

  it("lets viewers change nothing, and only admins see and change files", async () => {
    await using api = await startTestApi();
    for (const { method, path, role } of await routesOf(api)) {
      const name = `${method} ${path}`;
      if (method !== "GET" && role !== null && !harmless.includes(name)) assert.notEqual(role, "viewer", name);
      if (forAdmins.test(path)) assert.equal(role, "admin", name);
    }
  });
});

describe("a browser that is logged in", () => {
  it("sends changes from pages of the dashboard only", async () => {
    await using api = await startTestApi();
    const url = `${api.admin.url}/api/v1`;
    const headers = { "content-type": "application/json" };
    const body = JSON.stringify({ key: api.keys.operator });
    const logIn = await fetch(`${url}/session`, { method: "POST", headers, body });
    const cookie = logIn.headers.get("set-cookie")?.split(";")[0] ?? assert.fail("no cookie");
    const publish = async (more: Record<string, string>): Promise<number> => {
      const message = JSON.stringify({ topic: "t" });
      return (
        await fetch(`${url}/messages`, { method: "POST", headers: { ...headers, cookie, ...more }, body: message })
      ).status;
    };
    assert.equal((await fetch(`${url}/clients`, { headers: { cookie } })).status, 200);
    assert.equal(await publish({ "sec-fetch-site": "same-origin" }), 200);
    assert.equal(await publish({ origin: api.admin.url }), 200);
    for (const more of [{ "sec-fetch-site": "cross-site" }, { origin: "http://elsewhere.example" }]) {
      assert.equal(await publish(more), 403);
    }
  });

  it("stays so behind a proxy that passes on a password of its own", async () => {
    await using api = await startTestApi();
    const url = `${api.admin.url}/api/v1`;
    const type = { "content-type": "application/json" };
    const logIn = await fetch(`${url}/session`, {
      method: "POST",
      headers: type,
      body: JSON.stringify({ key: api.keys.operator }),
    });
    const cookie = logIn.headers.get("set-cookie")?.split(";")[0] ?? assert.fail("no cookie");
    const authorization = `Basic ${btoa("ann:secret")}`;
    assert.equal((await fetch(`${url}/clients`, { headers: { authorization, cookie } })).status, 200);
    assert.equal((await fetch(`${url}/clients`, { headers: { authorization } })).status, 401);
    const headers = { ...type, authorization, cookie, "sec-fetch-site": "cross-site" };
    const body = JSON.stringify({ topic: "t" });
    assert.equal((await fetch(`${url}/messages`, { method: "POST", headers, body })).status, 403);
  });

  it("has to log in again when its key gets another role", async () => {
    const keys_file = join(temporaryFolder("api-roles"), "keys");
    const { key, line } = makeApiKey("ann", "admin");
    writeFileSync(keys_file, line);
    await using api = await startTestApi({ listeners: { http: { keys_file } } });
    const url = `${api.admin.url}/api/v1`;
    const headers = { "content-type": "application/json" };
    const logIn = await fetch(`${url}/session`, { method: "POST", headers, body: JSON.stringify({ key }) });
    const cookie = logIn.headers.get("set-cookie")?.split(";")[0] ?? assert.fail("no cookie");
    const status = async (): Promise<number> => (await fetch(`${url}/config`, { headers: { cookie } })).status;
    assert.equal(await status(), 200);
    writeFileSync(keys_file, line.replace(":admin:", ":viewer:"));
    while ((await status()) !== 401);
  });
});

test("a page can look up its account, also by a key that a proxy adds, and an unknown user is no error", async () => {
  await using api = await startTestApi();
  const ask = async (headers: Record<string, string>): Promise<readonly [number, string]> => {
    const answer = await fetch(`${api.admin.url}/api/v1/session/account`, { headers });
    return [answer.status, await answer.text()];
  };
  const known = JSON.stringify({ name: "test-viewer", role: "viewer" });
  assert.deepEqual(await ask({ authorization: `Bearer ${api.keys.viewer}` }), [200, known]);
  assert.deepEqual(await ask({}), [204, ""]);
  assert.deepEqual(await ask({ authorization: `Basic ${btoa("ann:secret")}` }), [204, ""]);
});

import assert from "node:assert/strict";
import { get } from "node:http";
import { describe, it } from "node:test";
import { startTestApi, type TestApi } from "../../../../test/kit/api-under-test.ts";
import { createConfig } from "../../../foundation/config/mod.ts";

const login = {
  trusted_proxies: ["127.0.0.1"],
  proxy_user_header: "Remote-User",
  proxy_groups_header: "Remote-Groups",
  proxy_roles: [
    { user: "ann", role: "viewer" as const },
    { group: "platform", role: "admin" as const },
  ],
};

function session({ admin }: TestApi, headers: Record<string, string>): Promise<Response> {
  return fetch(`${admin.url}/api/v1/session`, { headers });
}

describe("login by an authenticating proxy", () => {
  it("gives the highest matching role, although the proxy forwards its own token", async () => {
    await using api = await startTestApi({ listeners: { http: login } });
    const headers = { "remote-user": "ann", "remote-groups": "staff, platform", authorization: "Bearer id-token" };
    assert.deepEqual(await (await session(api, headers)).json(), { name: "ann", role: "admin", viaProxy: true });
  });

  it("rejects a user without a role", async () => {
    await using api = await startTestApi({ listeners: { http: login } });
    assert.equal((await session(api, { "remote-user": "bob", "remote-groups": "platforms" })).status, 403);
  });

  it("ignores the header from another address, even if X-Forwarded-For names the proxy", async () => {
    await using api = await startTestApi({ listeners: { http: { ...login, trusted_proxies: ["127.0.0.2"] } } });
    assert.equal((await session(api, { "remote-user": "ann", "x-forwarded-for": "127.0.0.2" })).status, 401);
  });

  it("ignores a header that occurs twice", async () => {
    await using api = await startTestApi({ listeners: { http: login } });
    const status = await new Promise((resolve) => {
      const headers = { "remote-user": ["ann", "ann"] };
      get(`${api.admin.url}/api/v1/session`, { headers }, (response) => resolve(response.resume().statusCode));
    });
    assert.equal(status, 401);
  });

  it("is off by default", async () => {
    await using api = await startTestApi({ listeners: { http: { trusted_proxies: ["127.0.0.1"] } } });
    assert.equal((await session(api, { "remote-user": "ann" })).status, 401);
  });

  it("rejects a change that another site has caused", async () => {
    await using api = await startTestApi({ listeners: { http: login } });
    const headers = { "remote-user": "ann", "remote-groups": "platform", origin: "http://other.example" };
    assert.equal((await fetch(`${api.admin.url}/api/v1/reload`, { method: "POST", headers })).status, 403);
  });

  it("cannot be configured without trusted_proxies", () => {
    const http = { ...login, addr: "127.0.0.1:8881", trusted_proxies: null };
    assert.throws(
      () => createConfig({ listeners: { mqtt: { addr: "127.0.0.1:0" }, http } }),
      /trusted_proxies.*the address of the proxy/,
    );
  });
});

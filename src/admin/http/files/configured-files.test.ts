import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { startTestApi, type TestApi } from "../../../../test/kit/api-under-test.ts";
import { RawClient, temporaryFolder } from "../../../../test/kit/mod.ts";

const folder = temporaryFolder("configured-files");

function fileWith(name: string, text: string): string {
  const path = join(folder, name);
  writeFileSync(path, text);
  return path;
}

async function kindOf(answer: Promise<Response>): Promise<string> {
  const { status, headers } = await answer;
  const { type, detail } = (await (await answer).json()) as { type: string; detail: string };
  assert.match(String(headers.get("content-type")), /problem\+json/);
  return `${status} ${type.split("#")[1]}: ${detail}`;
}

describe("/api/v1/access", () => {
  const put = (api: TestApi, text: string, headers: Readonly<Record<string, string>>): Promise<Response> =>
    fetch(`${api.admin.url}/api/v1/access`, {
      method: "PUT",
      body: text,
      headers: { authorization: `Bearer ${api.keys.admin}`, "content-type": "text/plain", ...headers },
    });

  it("replaces the rules of the version that was read, and applies them to connected clients", async () => {
    const file = fileWith("access.acl", "\ufeff# mine\r\nallow all #\r\n");
    await using api = await startTestApi({ acl: { file } });
    const client = await RawClient.connected(api.admin, 5);
    assert.equal((await client.publishAcked("a", "x")).reasonCode, 0x10);
    const read = await api.request("/access");
    const tag = read.headers.get("etag") ?? assert.fail("no ETag");
    assert.equal(await read.text(), "# mine\r\nallow all #\r\n");
    const written = await put(api, "deny publish a\nallow all #\n", { "if-match": tag });
    assert.equal(written.status, 204);
    assert.equal((await client.publishAcked("a", "x")).reasonCode, 0x87);
    assert.equal(written.headers.get("etag"), (await api.request("/access")).headers.get("etag"));
    assert.match(await kindOf(put(api, "allow all #\n", { "if-match": tag })), /^412 changed: /);
    assert.match(readFileSync(file, "utf8"), /^deny publish a\n/);
  });

  it("writes no invalid rules, and none without a precondition", async () => {
    const file = fileWith("kept.acl", "allow all #\n");
    await using api = await startTestApi({ acl: { file } });
    const tag = (await api.request("/access")).headers.get("etag") ?? "";
    assert.match(
      await kindOf(put(api, "allow all #\nalow b\n", { "if-match": tag })),
      /^422 file-rejected: .*line 2: /,
    );
    assert.match(await kindOf(put(api, "allow all #\n", {})), /^428 needs-if-match: /);
    assert.match(await kindOf(put(api, "", { "if-match": tag, "content-type": "text/html" })), /^415 unknown-type: /);
    assert.match(await kindOf(api.request("/access", { role: "operator" })), /^403 not-allowed: /);
    assert.equal(readFileSync(file, "utf8"), "allow all #\n");
  });

  it("says which key has to name the file", async () => {
    await using api = await startTestApi();
    assert.match(await kindOf(api.request("/access")), /^409 not-configured: acl\.file is not set/);
  });
});

describe("/api/v1/users", () => {
  it("adds users, changes passwords and removes users, with immediate effect", async () => {
    const password_file = fileWith("passwords", "");
    // A password hash has a lower priority than the other tests on a busy machine.
    await using api = await startTestApi({ auth: { enable: true, password_file }, connect_timeout_seconds: 30 });
    const user = `/users/${encodeURIComponent("ann/é")}`;
    const put = (password: string): Promise<Response> => api.request(user, { method: "PUT", body: { password } });
    const codeOf = async (password: string): Promise<number> => {
      const client = await RawClient.open(api.admin, 5);
      return (await client.connect({ userName: "ann/é", password })).reasonCode;
    };
    assert.equal((await put("one")).status, 204);
    assert.equal(await codeOf("one"), 0);
    assert.equal((await put("two")).status, 204);
    assert.deepEqual([await codeOf("one"), await codeOf("two")], [0x86, 0]);
    assert.match(
      JSON.stringify((await api.json("/users"))["items"]),
      /^\[\{"userName":"ann\/é","lastConnectedAt":"[^"]+"\}\]$/,
    );
    assert.equal((await api.request(user, { method: "DELETE" })).status, 204);
    assert.equal(await codeOf("two"), 0x86);
    assert.match(await kindOf(api.request(user, { method: "DELETE" })), /^404 user-not-found: /);
    assert.match(
      await kindOf(api.request("/users?authenticator=x")),
      /query\.authenticator: expected one of password_file/,
    );
    assert.match(
      await kindOf(api.request("/users/%23x", { method: "PUT", body: { password: "x" } })),
      /^400 bad-request: /,
    );
  });
});

describe("manual bans", () => {
  it("disconnect connected clients, refuse new ones, survive a restart, and expire", async () => {
    const bans_file = join(folder, "bans");
    {
      await using api = await startTestApi({ bans_file });
      const client = await RawClient.connected(api.admin, 5, { clientId: "bad one" });
      const ban = { name: "bad one", cause: "client" };
      assert.equal((await api.request("/bans", { method: "PUT", body: ban, role: "operator" })).status, 204);
      await client.expectDisconnect(0x98);
      const body = { name: "192.0.2.0/24", cause: "address", endsInSeconds: 3600 };
      assert.equal((await api.request("/bans", { method: "PUT", body })).status, 204);
      const wrong = { name: "somewhere", cause: "address" };
      assert.match(await kindOf(api.request("/bans", { method: "PUT", body: wrong })), /^400 .*body\.name/);
    }
    await using api = await startTestApi({ bans_file });
    const codeOf = async (): Promise<number> => {
      const client = await RawClient.open(api.admin, 5);
      return (await client.connect({ clientId: "bad one" })).reasonCode;
    };
    assert.equal(await codeOf(), 0x8a);
    const items = (await api.json("/bans"))["items"] as { name: string; endsInSeconds: number | null }[];
    assert.deepEqual(items.map(({ name }) => name).toSorted(), ["192.0.2.0/24", "bad one"]);
    assert.equal(items.find(({ name }) => name === "bad one")?.endsInSeconds, null);
    assert.equal((await api.request("/bans?name=bad+one&cause=client", { method: "DELETE" })).status, 204);
    assert.equal(await codeOf(), 0);
    assert.match(await kindOf(api.request("/bans?name=bad+one&cause=client", { method: "DELETE" })), /^404 /);
  });
});

describe("/api/v1/retained/TOPIC", () => {
  it("sets, shows and deletes a retained message", async () => {
    await using api = await startTestApi();
    const topic = `/retained/${encodeURIComponent("a/b c")}`;
    assert.match(await kindOf(api.request(topic)), /^404 retained-not-found: /);
    const body = { payload: "warm", contentType: "text/plain" };
    assert.equal((await api.request(topic, { method: "PUT", body })).status, 204);
    assert.equal((await api.json(topic))["payload"], "warm");
    assert.match(await kindOf(api.request(topic, { method: "PUT", body: {} })), /^400 .*body\.payload/);
    assert.match(await kindOf(api.request("/retained/%23", { method: "PUT", body })), /^400 .*path\.topic/);
    assert.equal((await api.request(topic, { method: "DELETE" })).status, 204);
    assert.equal((await api.request(topic)).status, 404);
  });
});

describe("/api/v1/config", () => {
  it("shows the active configuration, and finds errors in a draft", async () => {
    await using api = await startTestApi({ max_sessions: 7 });
    const { config } = (await api.json("/config")) as { config: Record<string, unknown> };
    assert.equal(config["max_sessions"], 7);
    const check = async (body: string): Promise<unknown> => {
      const headers = { authorization: `Bearer ${api.keys.admin}`, "content-type": "text/plain" };
      return (await fetch(`${api.admin.url}/api/v1/config/check`, { method: "POST", body, headers })).json();
    };
    assert.deepEqual(await check("max_sessions: 8\n"), { problems: [], warnings: [] });
    const message = "unknown key; did you mean max_sessions?";
    assert.deepEqual(await check("\nmax_session: 8\n"), {
      problems: [{ key: "max_session", line: 2, message }],
      warnings: [],
    });
  });
});

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { startTestApi, type TestApi } from "../../../../test/kit/api-under-test.ts";
import { RawClient, temporaryFolder } from "../../../../test/kit/mod.ts";

function fileWith(text: string): string {
  const path = join(temporaryFolder("access-routes"), "file");
  writeFileSync(path, text);
  return path;
}

async function status(api: TestApi, request: string, body?: unknown, headers = {}): Promise<number> {
  const [method = "", path = ""] = request.split(" ");
  const response = await api.request(path, { method, body, headers });
  await response.text();
  return response.status;
}

const anyVersion = { "if-match": "*" };
const deny = { effect: "deny", actions: ["publish"], topic: "a" };

describe("/api/v1/access/rules", () => {
  it("adds, changes, moves and removes rules, and keeps comments and line endings", async () => {
    const file = fileWith("# Site\r\n\r\n# open\r\nallow  all  #\r\n");
    await using api = await startTestApi({ acl: { file } });
    const client = await RawClient.connected(api.admin, 5);
    assert.equal(await status(api, "POST /access/rules", { ...deny, comment: "closed" }), 204);
    assert.equal((await client.publishAcked("a", "x")).reasonCode, 0x10);
    assert.equal(await status(api, "POST /access/rules/6/move", { before: 4 }, anyVersion), 204);
    assert.equal((await client.publishAcked("a", "x")).reasonCode, 0x87);
    assert.equal(await status(api, "PUT /access/rules/4", { ...deny, users: ['a "b"'] }, anyVersion), 204);
    const changed = 'deny publish a user="a \\"b\\""';
    assert.equal(readFileSync(file, "utf8"), `# Site\r\n\r\n# closed\r\n${changed}\r\n# open\r\nallow  all  #\r\n`);
    assert.deepEqual(await api.json("/access/rules?limit=1"), {
      items: [{ line: 4, text: changed, ...deny, users: ['a "b"'], comment: "closed" }],
      next: "4",
      incomplete: false,
    });
    assert.equal(await status(api, "DELETE /access/rules/4", undefined, anyVersion), 204);
    assert.equal(readFileSync(file, "utf8"), "# Site\r\n\r\n# closed\r\n# open\r\nallow  all  #\r\n");
  });

  it("refuses a line number from another version, or without a version", async () => {
    await using api = await startTestApi({ acl: { file: fileWith("deny all a\nallow all #\n") } });
    const headers = { "if-match": (await api.request("/access/rules")).headers.get("etag") };
    assert.equal(await status(api, "DELETE /access/rules/1"), 428);
    assert.equal(await status(api, "DELETE /access/rules/3", undefined, headers), 404);
    assert.equal(await status(api, "DELETE /access/rules/1", undefined, headers), 204);
    assert.equal(await status(api, "DELETE /access/rules/1", undefined, headers), 412);
  });

  it("does not let a value become another rule or condition", async () => {
    const file = fileWith("");
    await using api = await startTestApi({ acl: { file } });
    const wrong = [
      { topic: "a\nallow all #" },
      { users: ["a\rallow all #"] },
      { users: [""] },
      { actions: ["connect"], topic: "user=a" },
      { topic: undefined, users: ["a"] },
    ];
    for (const fields of wrong) assert.equal(await status(api, "POST /access/rules", { ...deny, ...fields }), 400);
    await status(api, "POST /access/rules", { ...deny, topic: "${HOME} user=b", comment: "x\nallow all #" });
    assert.equal(readFileSync(file, "utf8"), '# x\n# allow all #\ndeny publish "${HOME} user=b"\n');
  });

  it("leaves a file in mosquitto's format to the text routes", async () => {
    await using api = await startTestApi({ acl: { file: fileWith("topic read a\n") } });
    assert.equal(await status(api, "POST /access/rules", deny), 409);
    assert.equal((await api.json("/access/try", { method: "POST", body: {} }))["format"], "mosquitto");
  });
});

describe("/api/v1/access", () => {
  it("accepts *, a weak tag and a list of tags in If-Match", async () => {
    const file = fileWith("");
    await using api = await startTestApi({ acl: { file } });
    const forms = [(): string => "*", (tag: string): string => `W/${tag}`, (tag: string): string => `"old", ${tag}`];
    for (const [index, form] of forms.entries()) {
      const tag = (await api.request("/access")).headers.get("etag") ?? "";
      const headers = { authorization: `Bearer ${api.keys.admin}`, "if-match": form(tag) };
      const body = `allow all ${index}\n`;
      assert.equal((await fetch(`${api.admin.url}/api/v1/access`, { method: "PUT", body, headers })).status, 204);
      assert.equal(readFileSync(file, "utf8"), body);
    }
  });

  it("tries an edit without saving it", async () => {
    const file = fileWith("allow all #\n");
    await using api = await startTestApi({ acl: { file } });
    const body = { edit: { kind: "add", rule: deny, before: 1 }, request: { action: "publish", topic: "a" } };
    const { decision, text } = await api.json("/access/try", { method: "POST", body });
    assert.deepEqual(decision, { allowed: false, line: 1, text: "deny publish a" });
    assert.deepEqual([text, readFileSync(file, "utf8")], ["deny publish a\nallow all #\n", "allow all #\n"]);
  });
});

describe("PUT /api/v1/users/NAME", () => {
  it("lets only one of two concurrent create-only requests add the user", async () => {
    await using api = await startTestApi({ auth: { enable: true, password_file: fileWith("") } });
    const add = (password: string): Promise<number> =>
      status(api, "PUT /users/ann", { password }, { "if-none-match": "*" });
    assert.deepEqual(
      (await Promise.all([add("one"), add("two")])).toSorted((a, b) => a - b),
      [204, 412],
    );
  });

  it("does not recreate a removed user with If-Match", async () => {
    await using api = await startTestApi({ auth: { enable: true, password_file: fileWith("") } });
    assert.equal(await status(api, "PUT /users/ann", { password: "one" }, anyVersion), 412);
  });

  it("rejects a name that would be read as a name and a hash", async () => {
    const password_file = fileWith("");
    await using api = await startTestApi({ auth: { enable: true, password_file } });
    assert.equal(await status(api, `PUT /users/${encodeURIComponent("a:$6$b$c")}`, { password: "one" }), 400);
    assert.equal(await status(api, "POST /users", { users: [{ userName: "a: PBKDF2$b" }] }), 400);
    assert.equal(readFileSync(password_file, "utf8"), "");
  });
});

describe("POST /api/v1/reload", () => {
  it("reports a file whose previous content stays in effect", async () => {
    const file = fileWith("allow all #\n");
    await using api = await startTestApi({ acl: { file } });
    assert.equal((await api.json("/reload", { method: "POST" }))["problems"], undefined);
    writeFileSync(file, "alow all #\n");
    assert.match(String((await api.json("/reload", { method: "POST" }))["problems"]), /file: line 1: expected/);
  });
});

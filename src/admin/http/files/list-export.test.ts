import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { describe, it } from "node:test";
import { startTestApi } from "../../../../test/kit/api-under-test.ts";
import { RawClient, temporaryFolder } from "../../../../test/kit/mod.ts";
import { csvLine } from "../../../foundation/base/mod.ts";
import { FileThread } from "./file-thread.ts";

describe("a list as a file", () => {
  for (const shards of [1, 2]) {
    it(`has every client, in CSV and in JSON, with shards: ${shards}`, async () => {
      await using api = await startTestApi({ shards });
      const names = ["=1+1", 'a "quoted", name', "漢字", "meter\n7"];
      for (const clientId of names) await RawClient.connected(api.admin, 5, { clientId });
      const csv = await api.request("/clients?download=csv", { role: "viewer" });
      assert.equal(csv.headers.get("content-disposition"), 'attachment; filename="clients.csv"');
      const text = Buffer.from(await csv.arrayBuffer()).toString();
      assert.match(text, /^\uFEFFclientId,connected,userName,/);
      for (const start of ["'=1+1,true,", '"a ""quoted"", name",true,', "漢字,true,", '"meter\n7",true,']) {
        assert.ok(text.includes(`\r\n${start}`), start);
      }
      const { items } = (await api.json("/clients?download=json")) as { items: { clientId: string }[] };
      assert.deepEqual(items.map(({ clientId }) => clientId).toSorted(), names.toSorted());
    });
  }

  it("goes through all pages, keeps to what the query asks for, and says what is wrong before it begins", async () => {
    await using api = await startTestApi();
    const topics = Array.from({ length: 600 }, (_, index) => `t/${index}`);
    for (const topic of [...topics, "u"]) void api.admin.broker.publish({ topic, payload: "x", retain: true });
    const all = await api.json("/retained?filter=t/%2B&download=json");
    assert.deepEqual([all["next"], all["incomplete"]], [null, false]);
    const items = all["items"] as { topic: string }[];
    assert.deepEqual(items.map(({ topic }) => topic).toSorted(), topics.toSorted());
    assert.equal((await api.request("/retained?filter=a%23&download=csv")).status, 400);
    assert.equal((await api.request("/retained?payloads=true&download=csv", { role: "viewer" })).status, 403);
    assert.deepEqual(await api.json("/flows?download=json"), { items: [] });
  });

  it("has thousands of users after one look into the password file", async (context) => {
    const password_file = join(temporaryFolder("list-files"), "passwords");
    const names = Array.from({ length: 600 }, (_, index) => `user-${index}`).toSorted();
    const entry = `sha256,MDEyMzQ1Njc4OWFi,${"A".repeat(43)}`;
    writeFileSync(password_file, names.map((name) => `${name}:${entry}\n`).join(""));
    await using api = await startTestApi({ auth: { enable: true, password_file } });
    const calls = context.mock.method(FileThread.prototype, "call");
    const { items } = (await api.json("/users?download=json")) as { items: { userName: string }[] };
    assert.deepEqual(
      items.map(({ userName }) => userName),
      names,
    );
    assert.equal(calls.mock.callCount(), 1);
  });

  it("is not taken for whole if the broker stops meanwhile, not even by HTTP/1.0 clients", async () => {
    await using api = await startTestApi();
    // More than the buffers between two sockets hold.
    const payload = "x".repeat(200_000);
    for (let index = 0; index < 100; index++) {
      await api.admin.broker.publish({ topic: `t/${index}`, payload, retain: true });
    }
    const reader = connect(Number(new URL(api.admin.url).port), "127.0.0.1");
    const query = "/api/v1/retained?payloads=true&download=csv";
    reader.write(`GET ${query} HTTP/1.0\r\nAuthorization: Bearer ${api.keys.admin}\r\n\r\n`);
    await once(reader, "readable");
    assert.match(String(reader.read()), /^HTTP\/1.1 200 OK\r\n/);
    await api.admin.broker.stop();
    reader.resume();
    await assert.rejects(once(reader, "end"), { code: "ECONNRESET" });
  });

  it("keeps text that begins like a formula text, and numbers numbers", () => {
    const cells = ["+1", "-2", "@x", "＝1", "\tx", -2, null, true, ["a"]];
    assert.equal(csvLine(cells), `'+1,'-2,'@x,'＝1,"'\tx",-2,,true,"[""a""]"\r\n`);
  });

  it("keeps such text even if a spreadsheet would divide it at semicolons or line breaks", () => {
    const cells = ["x;=1", 'x;"=1"', "x\n@y", ["x;=1"], "1;-2.5;+3"];
    const text = `"x;'=1","x;'""=1""","x\n'@y","[""x;'=1""]","1;-2.5;+3"\r\n`;
    assert.equal(csvLine(cells), text);
  });
});

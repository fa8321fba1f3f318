import assert from "node:assert/strict";
import { it } from "node:test";
import { startHttpServer } from "../../../test/kit/http-server.ts";
import { batchOf, numbered, openWriter } from "../../../test/contract/flow/system-under-test.ts";
import { webhookUrl } from "./endpoint-url.ts";

it("a webhook's path goes before the query and the fragment of its URL", async () => {
  await using server = await startHttpServer(() => ({ body: "" }));
  const cases = [
    ["hooks?code=a%2Bb+c==", "/orders", "/hooks/orders?code=a%2Bb+c=="],
    ["hooks?code=abc", "/orders?kind=new#top", "/hooks/orders?code=abc&kind=new"],
    ["hooks?code=abc==", "orders", "/hooks/orders?code=abc=="],
    ["hooks?code=abc", "&kind=new", "/hooks?code=abc&kind=new"],
    ["hooks?kind=", "new", "/hooks?kind=new"],
    ["hooks#top", "/orders", "/hooks/orders"],
    ["hooks/", "/orders/", "/hooks/orders/"],
    ["hooks/", "orders", "/hooks/orders"],
    ["hooks/", "", "/hooks/"],
    ["hooks", ".json", "/hooks.json"],
  ] as const;
  for (const [url, path] of cases) {
    await using opened = openWriter("http", { connection: { url: server.url + url }, target: { path } });
    await opened.writer.write(batchOf(numbered(1, 1), 1));
  }
  assert.deepEqual(
    server.requests.map(({ path }) => path),
    cases.map(([, , expected]) => expected),
  );
});

it("a webhook's path cannot leave the path of its URL", () => {
  for (const path of ["/../admin", "..", "/a/%2E%2e/%2e./admin", "\\..\\admin", "/.\t./admin"]) {
    assert.throws(() => webhookUrl("http://127.0.0.1/hooks", path), { name: "SetupError" }, path);
  }
});

it("the name of an object goes before the query of the bucket's URL", async () => {
  await using server = await startHttpServer(() => ({ body: "" }));
  const connection = { url: `${server.url}readings/?tenant=7#top`, access_key: "a", secret_key: "b" };
  await using opened = openWriter("s3", { connection, target: { prefix: "a?b#c/" } });
  await opened.writer.write(batchOf(numbered(1, 1), 1));
  assert.equal(server.requests[0]?.path, "/readings/a%3Fb%23c/2026/12/20/0000000000000001.ndjson.gz?tenant=7");
});

const sinks = [
  { name: "http", settings: {}, target: {} },
  { name: "influxdb", settings: { database: "plant" }, target: { measurement: "'m'", fields: { n: "1" } } },
  { name: "s3", settings: { access_key: "a", secret_key: "b" }, target: {} },
] as const;

for (const { name, settings, target } of sinks) {
  it(`a redirect pauses a flow to ${name} and does not count as written`, async () => {
    for (const status of [301, 302, 303, 307, 308]) {
      await using server = await startHttpServer(() => ({ status, body: "" }));
      const { writer, updates } = openWriter(name, { connection: { ...settings, url: server.url }, target });
      const rejected = assert.rejects(writer.write(batchOf(numbered(1, 1), 1)), { name: "WriterClosed" });
      while (updates.length === 0) await new Promise((resolve) => setImmediate(resolve));
      assert.equal(updates[0]?.state, "paused");
      await writer.close();
      await rejected;
    }
  });
}

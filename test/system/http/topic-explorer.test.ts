import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import type { ApiSchemas } from "../../../src/admin/http/mod.ts";
import { type ApiRequest, startTestApi, type TestApi } from "../../kit/api-under-test.ts";
import { prop, RawClient, shardsUnderTest, temporaryFolder } from "../../kit/mod.ts";
import { sparkplugPayload } from "../../kit/sparkplug.ts";
import { tenantFiles } from "../../kit/tenants-under-test.ts";

type Tree = ApiSchemas["TopicTree"];
type Detail = ApiSchemas["TopicDetail"];

it("listeners.http.max_values limits request bodies and decoded payloads", { timeout: 120_000 }, async () => {
  await using api = await startTestApi({ listeners: { http: { max_values: 10 } } });
  const message = { topic: "a", payload: JSON.stringify(Array.from({ length: 10 }, () => 0)), retain: true };
  assert.equal((await api.request("/messages", { method: "POST", body: [message, message] })).status, 413);
  const csv = { method: "POST", headers: { "content-type": "text/csv" }, body: "name,".repeat(11) };
  assert.equal((await api.request("/users", csv)).status, 413);
  assert.equal((await api.request("/messages", { method: "POST", body: message })).status, 200);
  const { retained } = (await api.json("/topics/detail?topic=a&decode=json")) as Detail;
  assert.match(retained?.decoded?.error ?? "", /more than 10 values/);
});

describe("the topic explorer's API", { timeout: 120_000 }, () => {
  let api: TestApi;
  const publish = (topic: string, payload: string | Buffer, more: object = {}): Promise<unknown> =>
    api.admin.broker.publish({ topic, payload, ...more });
  /** Polls until the index has caught up: shards and retained messages are read in steps. */
  const until = async <Body>(path: string, isReady: (body: Body) => boolean, request?: ApiRequest): Promise<Body> => {
    for (const end = Date.now() + 30_000; ;) {
      const body = (await api.json(path, request)) as Body;
      if (isReady(body)) return body;
      assert.ok(Date.now() < end, JSON.stringify(body).slice(0, 1000));
    }
  };
  const detailPath = (topic: string, query = ""): string => `/topics/detail?topic=${encodeURIComponent(topic)}${query}`;
  const lastOf = async (topic: string, query = ""): Promise<Detail["messages"][number] | undefined> =>
    (await until<Detail>(detailPath(topic, query), ({ messages }) => messages.length > 0)).messages.at(-1);

  before(async () => {
    const flows_dir = temporaryFolder("explorer");
    writeFileSync(join(flows_dir, "r.proto"), 'syntax = "proto3"; message Reading { int32 celsius = 1; }');
    const flow = `from: ["unused"]\nsteps:\n  - decode: { protobuf: r.proto }\nto: { topic: "'out'" }\n`;
    writeFileSync(join(flows_dir, "readings.yaml"), flow);
    api = await startTestApi({ shards: shardsUnderTest(), flows_dir });
    const names = Array.from({ length: 3000 }, (_, at) => `devices/d${at % 250}/m${Math.floor(at / 250)}`);
    const odd = ["/lead", "trail/", "a//b", "$app/x", "odd/100% <b>&温"];
    await Promise.all([...names, ...odd].map((topic) => publish(topic, "1", { retain: true })));
    await publish("earlier/not-retained", "1");
    for (const payload of ["1", ""]) await publish("earlier/deleted", payload, { retain: true });
    await until<Tree>("/topics/tree", ({ status, retained }) => !status.loading && retained === 3005);
  });
  after(() => api[Symbol.asyncDispose]());

  it("counts all retained topics below a level, and pages its children", async () => {
    const { items } = (await api.json("/topics/tree")) as Tree;
    const devices = items.find(({ name }) => name === "devices");
    assert.deepEqual([devices?.children, devices?.topics, devices?.retained], [250, 3000, 3000]);
    const page = (await api.json("/topics/tree?parent=devices&offset=248")) as Tree;
    assert.deepEqual([page.total, page.items.map(({ name }) => name)], [250, ["d248", "d249"]]);
  });

  it("lists empty levels, $ topics, and earlier topics unless they were deleted", async () => {
    const expanded = ["", "trail", "a", "a/", "$app", "odd", "earlier"];
    const { items } = (await api.json("/topics/tree", { method: "POST", body: { expanded } })) as Tree;
    assert.deepEqual(
      items.filter(({ isTopic }) => isTopic).map(({ topic }) => topic),
      ["/lead", "$app/x", "a//b", "earlier/not-retained", "odd/100% <b>&温", "trail/"],
    );
  });

  it("searches by filter and text, and rejects an invalid filter", async () => {
    assert.equal((await api.json("/topics/tree?filter=devices/%2B/m3&text=D24"))["total"], 11);
    assert.equal((await api.request("/topics/tree?filter=a/%23/b")).status, 400);
    assert.equal((await api.request("/trace?id=1&topic=a/%23/b")).status, 400);
  });

  it("counts a topic once, whichever shards its publishers use", async () => {
    for (let at = 0; at < 6; at++) await (await RawClient.connected(api.admin, 5)).publishAcked("shared/t", `${at}`);
    const { level } = await until<Detail>(detailPath("shared"), (body) => body.level?.messages === 6);
    assert.equal(level?.topics, 1);
  });

  it("returns every message of an opened topic once, with its publisher and properties", async () => {
    await api.json(detailPath("live/t"));
    const client = await RawClient.connected(api.admin, 5, { clientId: "meter" });
    for (const payload of ["1", "2", "3"]) {
      await client.publishAcked("live/t", payload, { properties: [[prop.contentType, "text/plain"]] });
    }
    const { messages, next } = await until<Detail>(detailPath("live/t"), (body) => body.messages.length === 3);
    assert.deepEqual(
      messages.map(({ payload, publisherId, properties }) => [payload, publisherId, properties?.contentType]),
      ["1", "2", "3"].map((payload) => [payload, "meter", "text/plain"]),
    );
    assert.deepEqual((await api.json(detailPath("live/t", `&after=${next}`)))["messages"], []);
  });

  it("marks a truncated payload", async () => {
    await publish("large", Buffer.alloc(1_100_000, 0xff), { retain: true });
    const { retained } = await until<Detail>(detailPath("large"), (body) => body.retained !== null);
    assert.deepEqual([retained?.truncated, retained?.encoding, retained?.payloadBytes], [true, "base64", 1_100_000]);
  });

  it("shows no payload to a viewer", async () => {
    await publish("private", "top-secret", { retain: true, properties: { contentType: "top-secret" } });
    await lastOf("private");
    for (const path of [detailPath("private", "&decode=text"), "/topics/tree?text=private"]) {
      const text = await (await api.request(path, { role: "viewer" })).text();
      assert.ok(text.includes('"payloadBytes":10') && !text.includes("top-secret"), text);
    }
  });

  it("detects CBOR and compressed JSON, and decodes a chosen format", async () => {
    await publish("coded/cbor", Buffer.from("a1617415", "hex"));
    await publish("coded/gzip", gzipSync('{"t":21}'));
    await publish("coded/base64", Buffer.from('{"t":21}').toString("base64"));
    assert.deepEqual((await lastOf("coded/cbor"))?.decoded, { format: "cbor", json: '{"t":21}' });
    assert.deepEqual((await lastOf("coded/gzip"))?.decoded, { format: "gzip,json", json: '{"t":21}' });
    assert.equal((await lastOf("coded/base64", "&decode=base64,json"))?.decoded?.json, '{"t":21}');
  });

  it("refuses to decompress beyond the size limit", async () => {
    await publish("coded/bomb", gzipSync(Buffer.alloc(20_000_000, 0x20)));
    assert.match((await lastOf("coded/bomb"))?.decoded?.error ?? "", /cannot decode gzip/);
  });

  it("decodes Protobuf with a flow's schema", async () => {
    await publish("coded/proto", Buffer.from("0815", "hex"));
    const path = detailPath("coded/proto", "&flow=readings");
    await until<Detail>(path, ({ messages }) => messages[0]?.decoded?.json === '{"celsius":21}');
  });

  it("resolves Sparkplug aliases from the birth", async () => {
    await publish("spBv1.0/g/NBIRTH/n", sparkplugPayload({ name: "celsius", alias: 1, type: 10, double: 20 }));
    await lastOf("spBv1.0/g/NBIRTH/n");
    const client = await RawClient.connected(api.admin, 5);
    await client.publishAcked("spBv1.0/g/NDATA/n", sparkplugPayload({ alias: 1, double: 21.5 }));
    assert.match((await lastOf("spBv1.0/g/NDATA/n"))?.decoded?.json ?? "", /"values":\{"celsius":21.5\}/);
  });

  it("counts a retained subtree, and removes it from the tree after its deletion", async () => {
    for (const topic of ["old", "old/a", "old/b/c", "older"]) await publish(topic, "1", { retain: true });
    await until<{ count: number }>("/retained-count?filter=old/%23", ({ count }) => count === 3);
    await until<Detail>(detailPath("old"), ({ level }) => level?.retained === 3);
    await until<{ deleted: number }>("/retained?filter=old/%23", () => true, { method: "DELETE" });
    await until<Detail>(detailPath("old"), ({ level }) => level === null);
  });

  it("omits deliveries from a polled trace on request", async () => {
    const client = await RawClient.connected(api.admin, 5);
    await client.subscribe("echo");
    const path = "/trace?id=1&topic=echo&deliveries=false";
    await api.json(path);
    await client.publishAcked("echo", "1");
    await client.receive();
    const { events } = (await api.json(path)) as ApiSchemas["TraceBatch"];
    assert.deepEqual(
      events.map(({ event }) => event),
      ["published"],
    );
  });

  it("reports how many events a polled trace has skipped", async () => {
    const path = "/trace?id=1&topic=flood";
    await api.json(path);
    await Promise.all(Array.from({ length: 600 }, () => publish("flood", "1")));
    const { events, missed } = (await api.json(path)) as ApiSchemas["TraceBatch"];
    assert.ok(missed > 0 && events.length + missed === 600, `${events.length} + ${missed}`);
  });
});

it("shows a tenant only its own topics", async () => {
  const { auth, http, keys } = await tenantFiles();
  await using api = await startTestApi({ auth, listeners: { http } });
  for (const tenant of ["acme", "zeta", null]) {
    for (const topic of [`of/${tenant}`, `$of/${tenant}`]) {
      await api.admin.broker.publish({ tenant, topic, payload: "1", retain: true });
    }
  }
  const topicsFor = async (key: string, tenant: string | null): Promise<readonly string[]> => {
    const request = { headers: { authorization: `Bearer ${key}` } };
    for (let tries = 0; tries < 1000; tries++) {
      if (!((await api.json("/topics/tree", request)) as Tree).status.loading) break;
    }
    for (const each of ["acme", "zeta", null]) await api.admin.broker.publish({ tenant: each, topic: `live/${each}` });
    const { items } = (await api.json("/topics/tree?text=/", request)) as Tree;
    return items.map(({ topic }) => topic.replace(String(tenant), "own"));
  };
  assert.deepEqual(await topicsFor(keys.acme, "acme"), ["$of/own", "live/own", "of/own"]);
  assert.deepEqual(await topicsFor(keys.all, null), ["$of/own", "live/own", "of/own"]);
});

import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { startTestApi, type TestApi } from "../../../../test/kit/api-under-test.ts";
import { startTestAdmin } from "../../../../test/kit/admin-under-test.ts";
import { prop, RawClient, temporaryFolder } from "../../../../test/kit/mod.ts";
import { type LogFields, systemClock } from "../../../foundation/base/mod.ts";

interface Answer {
  readonly status: number;
  readonly body: unknown;
}

async function ask(api: TestApi, path: string, method = "GET", body?: unknown): Promise<Answer> {
  const answer = await fetch(`${api.admin.url}/api/v5${path}`, {
    method,
    headers: {
      authorization: `Basic ${btoa(`test-operator:${api.keys.operator}`)}`,
      ...(body === undefined ? {} : { "content-type": "application/json" }),
    },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  const text = await answer.text();
  return { status: answer.status, body: text === "" ? null : JSON.parse(text) };
}

describe("/api/v5", () => {
  const overrides = { listeners: { http: { emqx_routes: true } } };

  it("publishes as programs made for EMQX ask for it", async () => {
    await using api = await startTestApi(overrides);
    const client = await RawClient.connected(api.admin, 5);
    await client.subscribe("t/#");
    const sent = await ask(api, "/publish", "POST", {
      topic: "t/a",
      payload: "aGk=",
      payload_encoding: "base64",
      qos: 1,
    });
    assert.deepEqual([sent.status, Object.keys(sent.body as object)], [200, ["id"]]);
    assert.equal((await client.receive()).payload.toString(), "hi");
    assert.deepEqual(await ask(api, "/publish", "POST", { topic: "nobody", payload: "x" }), {
      status: 202,
      body: { reason_code: 16, message: "no_matching_subscribers" },
    });
    const properties = {
      payload_format_indicator: 1,
      message_expiry_interval: 60,
      response_topic: "answers",
      correlation_data: "7",
      user_properties: { unit: "K" },
      content_type: "text/plain",
    };
    assert.equal((await ask(api, "/publish", "POST", { topic: "t/b", payload: "1", properties })).status, 200);
    assert.deepEqual(
      (await client.receive()).properties.map(([id, value]) => [id, String(value)]).toSorted(),
      [
        [prop.payloadFormatIndicator, "1"],
        [prop.messageExpiryInterval, "60"],
        [prop.responseTopic, "answers"],
        [prop.correlationData, "7"],
        [prop.userProperty, "unit,K"],
        [prop.contentType, "text/plain"],
      ].toSorted(),
    );
    const badAnswer = await ask(api, "/publish", "POST", {
      topic: "t",
      payload: "",
      properties: { response_topic: "#" },
    });
    assert.match((badAnswer.body as { message: string }).message, /^properties\.response_topic: /);
    const wrong = await ask(api, "/publish/bulk", "POST", [{ topic: "t/#", payload: "x" }]);
    assert.deepEqual([wrong.status, (wrong.body as { code: string }).code], [400, "BAD_REQUEST"]);
  });

  it("lists clients by page number, and disconnects one", async () => {
    await using api = await startTestApi(overrides);
    for (const clientId of ["a", "b", "c"]) await RawClient.connected(api.admin, 5, { clientId });
    const names: string[] = [];
    for (const page of [1, 2]) {
      const { data, meta } = (await ask(api, `/clients?page=${page}&limit=2`)).body as {
        readonly data: readonly { readonly clientid: string }[];
        readonly meta: object;
      };
      names.push(...data.map(({ clientid }) => clientid));
      assert.deepEqual(meta, { page, limit: 2, count: 3, hasnext: page === 1 });
    }
    assert.deepEqual(names.toSorted(), ["a", "b", "c"]);
    const unknown = await ask(api, "/clients?like_username=nobody");
    assert.deepEqual([unknown.status, (unknown.body as { code: string }).code], [400, "BAD_REQUEST"]);
    assert.equal((await ask(api, "/clients/a", "DELETE")).status, 204);
    const body = { code: "CLIENTID_NOT_FOUND", message: "Client ID not found" };
    assert.deepEqual(await ask(api, "/clients/a"), { status: 404, body });
    for (const path of ["/nodes", "/stats", "/banned", "/clients/b/subscriptions"]) {
      assert.equal((await ask(api, path)).status, 200, path);
    }
  });

  for (const shards of [1, 2]) {
    it(`counts all matches of combined filters, on pages of up to 10,000 items, with ${shards} shards`, async () => {
      await using api = await startTestApi({ ...overrides, shards });
      for (const clientId of ["a", "b", "c"]) {
        const client = await RawClient.connected(api.admin, 5, { clientId });
        await client.subscribe("all/#");
        await client.subscribe("other");
        await client.publishAcked(`kept/${clientId}`, "x", { retain: true });
      }
      const counts = {
        "/clients?limit=1": 3,
        "/clients?limit=10000&page=2": 3,
        "/clients?clientid=a&clientid=b&limit=1": 2,
        "/clients?clientid=a&conn_state=connected": 1,
        "/clients?clientid=a&conn_state=disconnected": 0,
        "/clients?clientid=a&username=ann": 0,
        "/subscriptions?limit=1": 6,
        "/subscriptions?match_topic=all/1&limit=1": 3,
        "/subscriptions?match_topic=all/1&clientid=a&limit=10000": 1,
        "/banned?limit=10000": 0,
        ...(shards === 1 ? { "/mqtt/retainer/messages?limit=1": 3 } : {}),
      };
      for (const [path, count] of Object.entries(counts)) {
        const { meta } = (await ask(api, path)).body as { readonly meta?: { readonly count: number } };
        assert.equal(meta?.count, count, path);
      }
      assert.equal((await ask(api, "/clients?limit=10001")).status, 400);
    });
  }

  it("lists subscriptions: all, paginated, by client, and by matching topic", async () => {
    await using api = await startTestApi(overrides);
    for (const clientId of ["a", "b"]) {
      const client = await RawClient.connected(api.admin, 5, { clientId });
      await client.subscribe(`own/${clientId}`);
      await client.subscribe("all/#", { qos: 1 });
    }
    const found = async (query: string): Promise<string[]> => {
      const { data } = (await ask(api, `/subscriptions?${query}`)).body as {
        readonly data: readonly { readonly clientid: string; readonly topic: string; readonly qos: number }[];
      };
      return data.map(({ clientid, topic, qos }) => `${clientid} ${topic} ${qos}`).toSorted();
    };
    const all = ["a all/# 1", "a own/a 0", "b all/# 1", "b own/b 0"];
    assert.deepEqual([...(await found("limit=3")), ...(await found("limit=3&page=2"))].toSorted(), all);
    assert.deepEqual(await found("clientid=a"), ["a all/# 1", "a own/a 0"]);
    assert.deepEqual(await found("match_topic=all/1"), ["a all/# 1", "b all/# 1"]);
  });

  it("lists, shows and deletes retained messages", async () => {
    await using api = await startTestApi(overrides);
    const client = await RawClient.connected(api.admin, 5, { clientId: "meter" });
    const topics = ["a/1", "a/2", "b/1", "b/2", "c/1"];
    for (const topic of topics) await client.publishAcked(topic, `of ${topic}`, { retain: true });
    const path = "/mqtt/retainer";
    const found = async (query = ""): Promise<readonly [topics: readonly string[], hasNext: boolean]> => {
      const { data, meta } = (await ask(api, `${path}/messages${query}`)).body as {
        readonly data: readonly { readonly topic: string }[];
        readonly meta: { readonly hasnext: boolean };
      };
      return [data.map(({ topic }) => topic), meta.hasnext];
    };
    const [first, second] = [await found("?limit=3"), await found("?limit=3&page=2")];
    assert.deepEqual([first[1], second[1], [...first[0], ...second[0]].toSorted()], [true, false, topics]);
    assert.deepEqual((await found("?topic=a/%2B"))[0].toSorted(), ["a/1", "a/2"]);

    const payload = Buffer.from("of a/1").toString("base64");
    const message = { topic: "a/1", qos: 1, from_clientid: "meter", payload };
    assert.deepEqual(await ask(api, `${path}/message/a%2F1`), { status: 200, body: message });
    const deleted = async (name: string): Promise<number> => (await ask(api, `${path}${name}`, "DELETE")).status;
    assert.deepEqual([await deleted("/message/a%2F1"), await deleted("/message/a%2F1")], [204, 404]);
    assert.equal((await ask(api, `${path}/message/a%2F1`)).status, 404);
    assert.deepEqual([await deleted("/message/b%2F%23"), await deleted("/message/b%23")], [204, 400]);
    assert.deepEqual((await found())[0].toSorted(), ["a/2", "c/1"]);
    assert.equal(await deleted("/messages"), 204);
    assert.deepEqual(await found(), [[], false]);
  });

  it("says at what time a ban ends", async () => {
    await using api = await startTestApi({ ...overrides, bans_file: join(temporaryFolder("emqx-bans"), "bans") });
    const ban = { name: "meter", cause: "client", endsInSeconds: 3600 };
    assert.equal((await api.request("/bans", { method: "PUT", body: ban })).status, 204);
    const { data } = (await ask(api, "/banned")).body as { readonly data: readonly { readonly until: string }[] };
    const left = Date.parse(data[0]?.until ?? "") - systemClock.wallTime();
    assert.ok(left > 3_000_000 && left <= 3_601_000, `${left} ms are left`);
  });

  it("has every change in the log, as the other API does", async () => {
    const changes: unknown[] = [];
    const note = (_message: string, fields?: LogFields): void => void changes.push(fields?.["request"]);
    const logger = { debug: () => {}, info: note, warn: () => {}, error: () => {} };
    await using api = await startTestApi(overrides, { logger });
    await RawClient.connected(api.admin, 5, { clientId: "a" });
    assert.equal((await ask(api, "/clients/a", "DELETE")).status, 204);
    assert.deepEqual(changes, ["DELETE /api/v5/clients/a"]);
  });

  it("is not there unless the configuration says so", async () => {
    await using api = await startTestApi();
    assert.equal((await ask(api, "/clients")).status, 404);
    await using admin = await startTestAdmin(overrides);
    assert.equal((await fetch(`${admin.url}/api/v5/clients`)).status, 404);
  });
});

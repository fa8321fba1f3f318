import assert from "node:assert/strict";
import { startTestApi, type TestApi } from "../../kit/api-under-test.ts";
import { startTestAdmin } from "../../kit/admin-under-test.ts";
import { type ConfigOverrides, prop, RawClient, shardsUnderTest, temporaryFolder } from "../../kit/mod.ts";
import { loginOf, tenantFiles } from "../../kit/tenants-under-test.ts";
import { akasa } from "../kit/akasa-process.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { scenario } from "../kit/scenario.ts";

type Item = Readonly<Record<string, unknown>>;

function stored(): ConfigOverrides {
  return { durability: "local", data_dir: temporaryFolder("stream-api"), shards: shardsUnderTest() };
}

async function fieldsOf(api: TestApi, path: string, ...fields: string[]): Promise<string[]> {
  const { items } = (await api.json(path)) as { items: readonly Item[] };
  return items.map((item) => fields.map((field) => String(item[field])).join(" "));
}

async function statusOf(api: TestApi, line: string, body?: unknown): Promise<number> {
  const [method = "", path = ""] = line.split(" ");
  return (await api.request(path, { method, body })).status;
}

async function publishAll(api: TestApi, ...topics: string[]): Promise<void> {
  for (const topic of topics) await api.admin.broker.publish({ topic, payload: `to ${topic}`, qos: 1 });
}

scenario("a stream that is created through the API stores the next message on every shard", async () => {
  await using api = await startTestApi({ ...stored(), shards: 2 });
  const clients = await Promise.all(Array.from({ length: 6 }, () => RawClient.connected(api.admin, 5)));
  assert.equal(await statusOf(api, "PUT /streams/s", { filter: "a/#", maxMessages: 50 }), 201);
  await Promise.all(clients.map((client) => client.publishAcked("a/b", "x")));
  const { messages, maxMessages, maxBytes, source } = await api.json("/streams/s");
  assert.deepEqual([messages, maxMessages, maxBytes, source], [6, 50, null, "api"]);
  await clients[0]?.subscribe("$stream/s@offset:5");
  assert.equal((await clients[0]?.receive())?.topic, "a/b");
  assert.equal(await statusOf(api, "PUT /streams/s", { filter: "a/#", maxMessages: 2 }), 200);
  assert.deepEqual(await fieldsOf(api, "/streams", "name", "firstOffset", "readers"), ["s 4 1"]);
});

scenario("the messages of a stream are read by position, filter and page, and viewers get no payloads", async () => {
  await using api = await startTestApi({ ...stored(), streams: { s: { filter: "#" } } });
  await publishAll(api, "a", "b", "a", "b", "a");
  const offsets = (query: string): Promise<string[]> => fieldsOf(api, `/streams/s/messages?${query}`, "offset");
  assert.deepEqual(await offsets("filter=a"), ["0", "2", "4"]);
  assert.deepEqual(await offsets("from=last:1&filter=b"), ["3"]);
  assert.deepEqual(await offsets("from=offset:1&until=offset:3"), ["1", "2"]);
  assert.deepEqual(await offsets("from=since:1h&until=1h"), []);
  const { next, nextOffset } = await api.json("/streams/s/messages?limit=3");
  await publishAll(api, "c");
  assert.deepEqual([nextOffset, await offsets(`after=${String(next)}`)], [3, ["3", "4"]]);
  assert.deepEqual(await fieldsOf(api, "/streams/s/messages?from=last:1", "topic", "payload"), ["c to c"]);
  assert.doesNotMatch(await (await api.request("/streams/s/messages", { role: "viewer" })).text(), /to a/);
  assert.equal((await api.request("/streams/s/messages?payloads=true", { role: "viewer" })).status, 403);
  for (const query of ["from=yesterday", "from=offset:7", "until=x", "filter=a%23", "after=1", "after=7-9"]) {
    assert.equal(await statusOf(api, `GET /streams/s/messages?${query}`), 400, query);
  }
});

scenario("the readers of a stream are listed with their lag, also while they are offline", async () => {
  await using api = await startTestApi({ ...stored(), streams: { s: { filter: "#" } } });
  const reader = await RawClient.connected(api.admin, 4, { clientId: "r", cleanStart: false });
  await reader.subscribe("$stream/s", { qos: 1 });
  await publishAll(api, "a");
  const readers = async (): Promise<string> =>
    String(await fieldsOf(api, "/streams/s/readers", "clientId", "filter", "online", "lag"));
  assert.equal(await readers(), "r $stream/s true 1");
  await reader.disconnect();
  await publishAll(api, "b");
  await eventually(async () => assert.equal(await readers(), "r $stream/s false 2"));
  assert.equal((await api.json("/streams/s/readers"))["total"], 1);
});

scenario("deleting messages needs confirmation, and the configuration's entries cannot be changed", async () => {
  await using api = await startTestApi({ ...stored(), queues: { fixed: { filter: "f" } } });
  for (const path of ["/streams/x", "/queues/x"]) {
    await statusOf(api, `PUT ${path}`, { filter: "x" });
    assert.equal(await statusOf(api, `DELETE ${path}`), 200);
    await statusOf(api, `PUT ${path}`, { filter: "x" });
    await publishAll(api, "x");
    assert.equal(await statusOf(api, `DELETE ${path}`), 409);
    assert.deepEqual(await api.json(`${path}?confirm=true`, { method: "DELETE" }), { messages: 1 });
    assert.equal(await statusOf(api, `GET ${path}`), 404);
  }
  assert.equal(await statusOf(api, "PUT /queues/fixed", { filter: "g" }), 409);
  assert.equal(await statusOf(api, "DELETE /queues/fixed?confirm=true"), 409);
});

scenario("dead letters are listed, retried and deleted by offset", async () => {
  await using api = await startTestApi({ ...stored(), queues: { q: { filter: "#", max_attempts: 1 } } });
  await publishAll(api, "a", "b", "c");
  const failing = await RawClient.connected(api.admin, 5, { clientId: "w" });
  await failing.subscribe("$queue/q", { qos: 1 });
  await eventually(async () =>
    assert.deepEqual(await fieldsOf(api, "/queues/q/workers", "clientId", "inflight"), ["w 3"]),
  );
  assert.deepEqual(await fieldsOf(api, "/queues/q/messages?limit=1", "topic", "state"), ["a sent"]);
  failing.close();
  await eventually(async () => assert.equal((await api.json("/queues/q"))["deadLetters"], 3));
  assert.deepEqual(await fieldsOf(api, "/queues/q/dead-letters?limit=1", "payload", "failure"), ["to a disconnected"]);
  const deleted = await api.json("/queues/q/dead-letters?offsets=2,0,9", { method: "DELETE" });
  assert.deepEqual(deleted, { messages: 2, next: null });
  assert.deepEqual(await api.json("/queues/q/dead-letters/retry", { method: "POST" }), { messages: 1, next: null });
  const worker = await RawClient.connected(api.admin, 5);
  await worker.subscribe("$queue/q", { qos: 1 });
  assert.equal((await worker.receive()).topic, "b");
  await worker.expectNothing();
});

scenario("without a store, the lists are empty and a stream is refused with the reason", async () => {
  await using api = await startTestApi({ durability: "memory" });
  assert.deepEqual(await api.json("/queues"), { items: [], incomplete: false });
  const { status, detail } = await api.json("/streams/s", { method: "PUT", body: { filter: "#" } });
  assert.deepEqual([status, /set durability/.test(String(detail))], [409, true]);
});

scenario("a tenant manages only its own streams, within its quota", async () => {
  const { auth, http, keys } = await tenantFiles();
  const streams = { "zeta/secret": { filter: "#" }, plain: { filter: "#" } };
  const tenants = { acme: { max_queued_bytes: 100_000 } };
  await using admin = await startTestAdmin({ ...stored(), auth, listeners: { http }, streams, tenants });
  const request = (line: string, body?: unknown): Promise<Response> => {
    const [method = "", path = ""] = line.split(" ");
    const json = body === undefined ? {} : { "content-type": "application/json" };
    const headers = { authorization: `Bearer ${keys.acme}`, ...json };
    return fetch(`${admin.url}/api/v1${path}`, { method, headers, body: JSON.stringify(body) ?? null });
  };
  assert.equal((await request("PUT /streams/a", { filter: "#" })).status, 400);
  const both = ["streams/a", "streams/b"].map((path) => request(`PUT /${path}`, { filter: "#", maxBytes: 60_000 }));
  assert.deepEqual(new Set((await Promise.all(both)).map(({ status }) => status)), new Set([201, 409]));
  assert.equal((await request("PUT /streams/c", { filter: "#", maxBytes: 40_000 })).status, 201);
  for (const tenant of ["acme", "zeta", null]) {
    await (await RawClient.connected(admin, 5, loginOf(tenant))).publishAcked("t", `of ${tenant}`);
  }
  const text = await (await request("GET /streams/c/messages")).text();
  assert.deepEqual(text.match(/of \w+/g), ["of acme"]);
  assert.doesNotMatch(await (await request("GET /streams")).text(), /secret|plain|akasa-tenant/);
  for (const name of ["secret", "plain", encodeURIComponent("$akasa-tenant/zeta/secret")]) {
    assert.equal((await request(`GET /streams/${name}/messages`)).status, 404, name);
  }
  assert.equal((await request("GET /streams/secret?tenant=zeta")).status, 403);
  for (const [tenant, name] of [
    ["acme", "c"],
    ["zeta", "secret"],
  ] as const) {
    const member = await RawClient.connected(admin, 5, loginOf(tenant));
    await member.subscribe(`$share/g/$stream/${name}@earliest/t`, { qos: 1 });
    assert.equal((await member.receive()).payload.toString(), `of ${tenant}`);
  }
  assert.match(await (await request("GET /streams/c/groups")).text(), /"name":"g","filter":"t"/);
  const reset = async (name: string): Promise<number> =>
    (await request(`POST /streams/${name}/groups/g/reset?filter=t`, { to: "latest" })).status;
  assert.deepEqual([await reset("c"), await reset("secret")], [200, 404]);
  assert.deepEqual(await (await request("DELETE /streams/c/messages?filter=%23")).json(), { messages: 1 });
});

scenario("a tenant cannot exceed its quota by lowering the limit of a full queue, or with wills", async () => {
  const { auth, http } = await tenantFiles();
  const tenants = { acme: { max_queued_bytes: 10_000 } };
  await using admin = await startTestAdmin({ ...stored(), auth, listeners: { http }, tenants });
  const { call } = admin.broker;
  const define = async (name: string, max_bytes: number): Promise<boolean> =>
    (await call("defineQueue", { tenant: "acme", name, settings: { filter: "job", max_bytes } })).ok;
  assert.ok(await define("full", 10_000));
  await admin.broker.publish({ tenant: "acme", topic: "job", payload: "x".repeat(9000), qos: 1 });
  assert.deepEqual([await define("full", 1), await define("other", 9000)], [true, false]);
  const will = { topic: "job", payload: "will", qos: 1 } as const;
  await (await RawClient.connected(admin, 5, { ...loginOf("acme"), will })).cut();
  await eventually(async () =>
    assert.equal(await admin.metric("akasa_messages_dropped_total", { reason: "queue_full" }), 1),
  );
});

scenario("a limit that is not a number is rejected instead of converted", async () => {
  await using api = await startTestApi(stored());
  for (const maxMessages of [true, "", [1]]) {
    assert.equal(await statusOf(api, "PUT /streams/s", { filter: "#", maxMessages }), 400, String(maxMessages));
  }
});

scenario("metrics count stored messages once, and the readers and workers of all shards", async () => {
  const destinations = { streams: { s: { filter: "a" } }, queues: { q: { filter: "a" }, idle: { filter: "b" } } };
  await using api = await startTestApi({ ...stored(), shards: 2, ...destinations });
  const { admin } = api;
  await publishAll(api, "a", "a", "a");
  for (let count = 0; count < 4; count++) {
    const client = await RawClient.connected(admin, 5);
    await client.subscribe("$stream/s@offset:1", { qos: 1 });
    await client.subscribe("$queue/idle", { qos: 1 });
  }
  await eventually(async () => assert.equal(await admin.metric("akasa_queue_waiting_messages", { queue: "q" }), 3));
  const names = ["messages", "appended_total", "readers", "reader_lag_max"];
  const values = await Promise.all(names.map((name) => admin.metric(`akasa_stream_${name}`, { stream: "s" })));
  assert.deepEqual([...values, await admin.metric("akasa_queue_workers", { queue: "idle" })], [3, 3, 4, 2, 4]);
});

scenario("explanations cover the subscriptions to streams", async () => {
  await using api = await startTestApi({ ...stored(), streams: { s: { filter: "a/#" } } });
  await (await RawClient.connected(api.admin, 5, { clientId: "r" })).subscribe("$stream/s@earliest/a/1");
  const causeOf = async (action: string, topic: string): Promise<unknown> =>
    (await api.json("/explain", { method: "POST", body: { clientId: "r", action, topic } }))["cause"];
  assert.equal(await causeOf("receive", "a/1"), "stream");
  assert.equal(await causeOf("receive", "a/2"), "notSubscribed");
  assert.equal(await causeOf("subscribe", "$stream/s@never"), "badTopic");
  assert.equal(await causeOf("subscribe", "$share/g/$stream/s@last-per-topic"), "badTopic");
  assert.equal(await causeOf("publish", "$stream/s"), "badTopic");
});

scenario("akasa streams and akasa queues manage and print, and delete messages only after confirmation", async () => {
  await using api = await startTestApi(stored());
  const command = async (line: string): Promise<string> => {
    const { output, errors } = await akasa(...line.split(" "), "--url", api.admin.url, "--key", api.keys.admin)
      .finished;
    return output + errors;
  };
  assert.equal(await command("streams create s --filter # --max-bytes 9000 --max-messages 5"), "stream s created\n");
  await statusOf(api, "PUT /queues/q", { filter: "#", maxAttempts: 1 });
  await api.admin.broker.publish({ topic: "a", payload: "x\u001b[2J", qos: 1 });
  for await (const job of api.admin.broker.consumeQueue("q")) if (await job.nack()) break;
  const tail = command("streams tail s --count 2");
  const lines = ["streams create s --filter b", "streams update s --max-bytes none --json", "streams delete s"];
  const [again, updated, refused, letters] = await Promise.all([...lines, "queues dead-letters q"].map(command));
  assert.equal(again, "akasa: a stream named s exists\n");
  assert.match(updated ?? "", /"filter":"#".*"maxBytes":null,"maxMessages":5/);
  assert.match(refused ?? "", /its 1 message; add --yes/);
  assert.match(letters ?? "", /\n0 .* 1 +rejected +a +x\\u001b\[2J\n$/);
  await publishAll(api, "b");
  assert.match(await tail, /^0 {2}\S+ {2}a {2}x\\u001b\[2J\n1 {2}\S+ {2}b {2}to b\n$/);
  const changes = await Promise.all(["queues dead-letters q --retry", "streams delete s --yes"].map(command));
  assert.deepEqual(changes, ["1 dead letter requeued\n", "stream s deleted with 2 messages\n"]);
});

scenario("a purge deletes the selected jobs and dead letters of one queue", async () => {
  const queues = { q: { filter: "#", max_attempts: 1 }, other: { filter: "#" } };
  await using api = await startTestApi({ ...stored(), queues });
  await publishAll(api, "a/1", "b", "c");
  await Promise.all(Array.from({ length: 600 }, () => publishAll(api, "a/2")));
  for await (const job of api.admin.broker.consumeQueue("q")) if (await job.nack()) break;
  assert.equal((await api.request("/queues/q/messages", { method: "DELETE", role: "operator" })).status, 403);
  assert.equal(await statusOf(api, "DELETE /queues/q/messages?filter="), 400);
  const words = ["queues", "purge", "q", "--filter", "a/#", "--yes", "--url", api.admin.url, "--key", api.keys.admin];
  assert.equal((await akasa(...words).finished).output, "601 messages deleted\n");
  assert.deepEqual(await api.json("/queues/q/messages?offsets=1", { method: "DELETE" }), { messages: 1, next: null });
  assert.deepEqual(await fieldsOf(api, "/queues/q/messages", "topic"), ["c"]);
  assert.deepEqual(await fieldsOf(api, "/queues", "waiting", "deadLetters", "acknowledged"), ["603 0 0", "1 0 0"]);
});

scenario("a purge with its filter in the body is refused, and deletes nothing", async () => {
  await using api = await startTestApi({
    ...stored(),
    streams: { s: { filter: "#" } },
    queues: { q: { filter: "#" } },
  });
  await publishAll(api, "a", "b");
  const request = { method: "DELETE", body: { filter: "a" } } as const;
  assert.equal((await api.request("/streams/s/groups/g", request)).status, 400);
  for (const path of ["/streams/s/messages", "/queues/q/messages"]) {
    assert.equal((await api.request(path, request)).status, 400);
    assert.equal((await api.json(`${path}?filter=a`, { method: "DELETE" }))["messages"], 1);
    assert.deepEqual(await fieldsOf(api, path, "topic"), ["b"]);
  }
});

scenario("dead letters stay if a request has their offsets in its body", async () => {
  await using api = await startTestApi({ ...stored(), queues: { q: { filter: "#", max_attempts: 1 } } });
  await publishAll(api, "a");
  for await (const job of api.admin.broker.consumeQueue("q")) if (await job.nack()) break;
  await eventually(async () => assert.equal((await api.json("/queues/q"))["deadLetters"], 1));
  const [path, body] = ["/queues/q/dead-letters", { offsets: "7" }];
  assert.equal((await api.request(path, { method: "DELETE", body })).status, 400);
  assert.equal((await api.request(`${path}/retry`, { method: "POST", body })).status, 400);
  assert.deepEqual(await fieldsOf(api, path, "topic"), ["a"]);
  assert.equal((await api.json(path, { method: "DELETE", body: { reason: "cleanup" } }))["messages"], 1);
});

scenario("the purge command refuses a second filter", async () => {
  const { errors } = await akasa("streams", "purge", "s", "--filter", "a", "--filter", "b").finished;
  assert.match(errors, /'--filter <filter>'.* cannot be repeated/);
});

scenario("a purged stream continues with its next offset", async () => {
  await using api = await startTestApi({ ...stored(), streams: { s: { filter: "#" }, t: { filter: "#" } } });
  await publishAll(api, "a", "b");
  assert.equal(await statusOf(api, "DELETE /streams/s/messages?filter="), 400);
  assert.deepEqual(await api.json("/streams/s/messages", { method: "DELETE" }), { messages: 2 });
  await publishAll(api, "c");
  assert.deepEqual(await fieldsOf(api, "/streams/s/messages", "offset", "topic"), ["2 c"]);
  assert.deepEqual(await fieldsOf(api, "/streams", "messages"), ["1", "3"]);
});

scenario("akasa streams update reports how much a lower limit deletes", async () => {
  await using api = await startTestApi(stored());
  await statusOf(api, "PUT /streams/s", { filter: "#" });
  await publishAll(api, "a", "b", "c");
  const words = ["streams", "update", "s", "--max-messages", "1", "--url", api.admin.url, "--key", api.keys.admin];
  assert.match((await akasa(...words).finished).errors, /the lower limits delete 2 messages/);
  assert.deepEqual(await fieldsOf(api, "/streams/s/messages", "topic"), ["c"]);
});

scenario("/health reports a queue for as long as it refuses publishers", async () => {
  const queues = { q: { filter: "a", max_bytes: 1000 }, other: { filter: "b" } };
  await using api = await startTestApi({ ...stored(), queues });
  const warnings = async (): Promise<unknown> =>
    ((await (await fetch(`${api.admin.url}/health`)).json()) as Item)["warnings"];
  const client = await RawClient.connected(api.admin, 5);
  for (const code of [0, 0x97]) assert.equal((await client.publishAcked("a", "x".repeat(600))).reasonCode, code);
  await eventually(async () => assert.deepEqual(await warnings(), ["queue q: full; publishes are rejected"]));
  await statusOf(api, "DELETE /queues/q/messages");
  await eventually(async () => assert.equal(await warnings(), undefined));
});

scenario("SUBACK has the offset at which the history of a stream ends", async () => {
  await using api = await startTestApi({ ...stored(), streams: { s: { filter: "#" } } });
  await publishAll(api, "a", "b");
  const client = await RawClient.connected(api.admin, 5);
  assert.deepEqual((await client.subscribe("plain")).properties, []);
  const { properties } = await client.subscribe("$stream/s@earliest");
  assert.deepEqual(properties, [[prop.userProperty, ["akasa-next-offset", "2"]]]);
});

scenario("an explanation notes that a filter names no queue", async () => {
  await using api = await startTestApi({ ...stored(), queues: { q: { filter: "#" } } });
  const notesOf = async (topic: string): Promise<unknown> =>
    (await api.json("/explain", { method: "POST", body: { clientId: "r", action: "subscribe", topic } }))["notes"];
  assert.deepEqual([await notesOf("$queue/typo"), await notesOf("$queue/q")], [["noDestination"], []]);
});

scenario("an application can extend the deadline of a job until it acknowledges the job", async () => {
  await using api = await startTestApi({ ...stored(), queues: { q: { filter: "#" } } });
  await publishAll(api, "a");
  for await (const job of api.admin.broker.consumeQueue("q")) {
    assert.deepEqual([await job.extend(), await job.ack(), await job.extend()], [true, true, false]);
    break;
  }
});

scenario("a stream or queue with several filters stores each matching message once", async () => {
  await using api = await startTestApi({ ...stored(), queues: { q: { filter: "a/#", extra_filters: ["+/1", "b"] } } });
  const words = "streams create s --filter a/# --extra-filters +/1 --extra-filters b".split(" ");
  await akasa(...words, "--url", api.admin.url, "--key", api.keys.admin).finished;
  assert.equal(await statusOf(api, "PUT /streams/s", { filter: "a", extraFilters: ["$akasa-tenant/#"] }), 400);
  await publishAll(api, "a/1", "b", "c", "c/1");
  for (const path of ["/streams/s/messages", "/queues/q/messages"]) {
    assert.deepEqual(await fieldsOf(api, path, "topic"), ["a/1", "b", "c/1"]);
  }
});

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { it } from "node:test";
import fc from "fast-check";
import { type HttpServer, startHttpServer } from "../../../test/kit/http-server.ts";
import { nextTurn } from "../../foundation/base/mod.ts";
import { batchOf, openWriter } from "../../../test/contract/flow/system-under-test.ts";
import { completeSettings, expressionsOf } from "../../processing/flow/sinks/mod.ts";

const accepting = (): Promise<HttpServer> => startHttpServer(() => ({ body: "" }));

const byDevice = { path: "/devices/{device}", params: { device: "payload.device" }, body: "payload.n" };

async function write(server: HttpServer, target: Record<string, unknown>, payloads: readonly unknown[]) {
  await using opened = openWriter("http", { connection: { url: `${server.url}api?key=k` }, target });
  const texts = payloads.map((payload) => JSON.stringify(payload));
  return await opened.writer.write(batchOf(texts, 1));
}

const readings = (...devices: unknown[]): unknown[] => devices.map((device, n) => ({ device, n }));

it("sends the method, and path segments and headers from the message", async () => {
  await using server = await accepting();
  const headers = { "X-Client": "clientId", "x-none": "null", "Content-Type": "'application/merge-patch+json'" };
  await write(server, { ...byDevice, method: "PATCH", format: "single", body: "payload", headers }, readings("a"));
  const [request] = server.requests;
  assert.deepEqual(
    [request?.method, request?.path, request?.body],
    ["PATCH", "/api/devices/a?key=k", '{"device":"a","n":0}'],
  );
  const { "x-client": client, "x-none": none, "content-type": type } = request?.headers ?? {};
  assert.deepEqual([client, none, type], ["sensor", undefined, "application/merge-patch+json"]);
});

it("any text arrives unchanged as one path segment and one query value", async () => {
  await using server = await accepting();
  const hard = [
    "a/b",
    "../x",
    "%2e%2e",
    "?a=b&c",
    "#x",
    "a\\b",
    "\r\n",
    "{device}",
    "$&",
    "@example.net",
    ".json",
    "+",
  ];
  const random = fc.sample(fc.string({ unit: "binary", minLength: 3 }), { seed: 36, numRuns: 100 });
  const devices = [...hard, ...random];
  await write(
    server,
    { ...byDevice, method: "GET", path: "{device}?d={device}", body: undefined },
    readings(...devices),
  );
  const received = server.requests.map(({ path }) => {
    const { pathname, searchParams } = new URL(path, server.url);
    return [pathname.split("/").map(decodeURIComponent), [...searchParams].flat()];
  });
  assert.deepEqual(
    received,
    devices.map((device) => [
      ["", "api", device],
      ["key", "k", "d", device],
    ]),
  );
});

it("a value that would address another resource is a dead letter", async () => {
  await using server = await accepting();
  const { written, dead } = await write(server, byDevice, readings("..", ".", "", null, "\ud800", "x".repeat(9000), 7));
  assert.deepEqual([written, dead.length], [1, 6]);
  assert.deepEqual(
    server.requests.map(({ path }) => path),
    ["/api/devices/7?key=k"],
  );
});

it("a header value arrives as UTF-8, or the message is a dead letter", async () => {
  await using server = await accepting();
  const target = { headers: { "x-device": "payload.device" } };
  const { dead } = await write(server, target, readings("a\r\nx-admin: 1", " a", "Küche 温度"));
  const values = server.requests.map(({ headers }) => Buffer.from(String(headers["x-device"]), "latin1").toString());
  assert.deepEqual([dead.map(({ index }) => index), values], [[0, 1], ["Küche 温度"]]);
});

it("consecutive messages for the same URL share a request", async () => {
  await using server = await accepting();
  await write(server, byDevice, readings("a", "a", "b", "a"));
  assert.deepEqual(
    server.requests.map(({ body }) => body),
    ["[0,1]", "[2]", "[3]"],
  );
});

it("a 404 for one device does not block the others", async () => {
  await using server = await startHttpServer(({ path }) => ({ status: path.includes("gone") ? 404 : 200, body: "" }));
  const { written, dead } = await write(server, byDevice, readings("a", "gone", "gone", "b"));
  assert.deepEqual([written, dead.map(({ index }) => index)], [2, [1, 2]]);
});

it("a temporary failure repeats only the requests that did not succeed", async () => {
  let count = 0;
  await using server = await startHttpServer(() => ({ status: ++count === 2 ? 500 : 200, body: "" }));
  const { written } = await write(server, { format: "single", body: "payload.device" }, readings("a", "b", "c"));
  assert.deepEqual([written, server.requests.map(({ body }) => body)], [3, ["a", "b", "b", "c"]]);
});

it("a message with the same id and another body has another Idempotency-Key", async () => {
  await using server = await accepting();
  for (const device of ["a", "b"]) await write(server, {}, readings(device));
  const [first, second] = server.requests.map(({ headers }) => headers["idempotency-key"]);
  assert.notEqual(first, second);
});

for (const [target, message] of [
  [{ path: "/a", params: { device: "topic" } }, /must appear as/],
  [{ path: "/{a}/{b}", params: { a: "topic" } }, /\{b\} has no expression/],
  [{ headers: { Host: "topic" } }, /cannot be set by a flow/],
  [{ headers: { "a b": "topic" } }, /expected header names/],
  [{ method: "GET", body: "payload" }, /has no body/],
] as const) {
  it(`rejects ${JSON.stringify(target)} when the flow is loaded`, () => {
    const settings = completeSettings("http", { connection: {}, target });
    assert.throws(() => expressionsOf("http", settings.target), { name: "TypeError", message });
  });
}

/** Responds with `status` to every request that contains "bad". */
async function startPickyServer(status: number) {
  const stored: unknown[] = [];
  const server = await startHttpServer(({ body }) => {
    if (body.includes("bad")) return { status, body: "no" };
    stored.push(...[JSON.parse(body) as unknown].flat());
    return { body: "" };
  });
  return { ...server, stored };
}

const mixed = [[1], ["bad"], [2], [3], ["bad"], ["bad"], [4]];

for (const [layout, target] of [
  ["a batch", {}],
  ["single requests", { format: "single" }],
  ["requests with a header from the message", { headers: { "x-topic": "topic" } }],
] as const) {
  for (const [status, option, reason] of [
    [500, { max_retries: 1 }, "retry limit reached: HTTP 500: no"],
    [503, { max_retries: 0 }, "retry limit reached: HTTP 503: no"],
    [423, { permanent_statuses: [409, 423] }, "HTTP 423: no"],
  ] as const) {
    it(`with ${JSON.stringify(option)}, only the messages of ${layout} that get ${status} are dead letters`, async () => {
      await using server = await startPickyServer(status);
      const { dead } = await write(server, { ...target, ...option, body: "payload" }, mixed);
      assert.deepEqual(server.stored.flat(), [1, 2, 3, 4]);
      assert.deepEqual(
        dead.map((letter) => [letter.index, letter.reason]),
        [1, 4, 5].map((index) => [index, reason]),
      );
    });
  }
}

it("a message is sent once, and then max_retries times more", async () => {
  await using server = await startPickyServer(409);
  await write(server, { format: "single", body: "payload", max_retries: 2 }, [1, ["bad"], 2]);
  assert.equal(server.requests.map(({ body }) => body).join(" "), '1 ["bad"] ["bad"] ["bad"] 2');
});

it("a message that succeeds with its last retry is delivered", async () => {
  let count = 0;
  await using server = await startHttpServer(() => ({ status: ++count % 3 === 0 ? 200 : 500, body: "" }));
  const { written } = await write(server, { format: "single", max_retries: 2 }, [1, 2]);
  assert.deepEqual([written, count], [2, 6]);
});

for (const [what, target, fail] of [
  ["500 without max_retries", {}, 500],
  ["401", { max_retries: 0 }, 401],
  ["429 with Retry-After", { max_retries: 0 }, 429],
  ["a connection reset", { max_retries: 0 }, null],
] as const) {
  it(`${what} never makes a message a dead letter`, async () => {
    let count = 0;
    await using server = createServer((request, response) => {
      // The first message succeeds, so the write has made progress when the second fails.
      if (++count === 1 || count > 6) response.end();
      else if (fail === null) request.socket.destroy();
      else response.writeHead(fail, fail === 429 ? { "retry-after": "50" } : {}).end();
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    await using opened = openWriter("http", { connection: { url }, target: { ...target, format: "single" } });
    const writing = opened.writer.write(batchOf(["1", "2"], 1));
    for (let failures = 1; failures <= 5; failures++) {
      while (opened.updates.length < failures) await nextTurn();
      opened.writer.tryNow();
    }
    assert.equal((await writing).written, 2);
    const [first] = opened.updates;
    assert.equal(first?.state !== "running" && first?.nextTryMilliseconds === 50_000, fail === 429);
  });
}

it("a flow reports that it is running again if its retry ends with a dead letter", async () => {
  const statuses = [401, 200, 500];
  await using server = await startHttpServer(() => ({ status: statuses.shift() ?? 200, body: "" }));
  const target = { format: "single", max_retries: 0 };
  await using opened = openWriter("http", { connection: { url: server.url }, target });
  const writing = opened.writer.write(batchOf(["1", "2"], 1));
  while (opened.updates.length === 0) await nextTurn();
  opened.writer.tryNow();
  assert.deepEqual([(await writing).dead.length, opened.updates.at(-1)], [1, { state: "running" }]);
});

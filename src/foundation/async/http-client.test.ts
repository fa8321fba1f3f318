import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { it, type TestContext } from "node:test";
import { ManualClock } from "../base/mod.ts";
import { keepAliveAgent, sendHttpRequest } from "./http-client.ts";

async function serve(context: TestContext, listener: RequestListener): Promise<URL> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  await once(server, "listening");
  context.after(() => server.close().closeAllConnections());
  return new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`);
}

it("returns a redirect instead of following it", async (context) => {
  const url = await serve(context, (request, response) => request.pipe(response.writeHead(307, { location: "/b" })));
  const { status, headers, body } = await sendHttpRequest({ url, method: "POST", body: "é" });
  assert.deepEqual([status, headers.location, body.toString()], [307, "/b", "é"]);
});

it("rejects or truncates a body above the limit", async (context) => {
  const url = await serve(context, (_, response) => response.end("12345"));
  assert.equal(String((await sendHttpRequest({ url, limit: { bytes: 5, excess: "fail" } })).body), "12345");
  assert.equal(String((await sendHttpRequest({ url, limit: { bytes: 4, excess: "truncate" } })).body), "1234");
  await assert.rejects(sendHttpRequest({ url, limit: { bytes: 4, excess: "fail" } }), /larger than 4 bytes/);
});

it("times out on a response that never ends", async (context) => {
  const clock = new ManualClock();
  const url = await serve(context, (_, response) => response.write("part", () => clock.advance(100)));
  await assert.rejects(sendHttpRequest({ url, timeout: { clock, milliseconds: 100 } }), /HttpLimitError.*100 ms/);
});

it("rejects a response that is cut off", async (context) => {
  const url = await serve(context, (_, response) => response.write("part", () => response.destroy()));
  await assert.rejects(sendHttpRequest({ url }), { code: "ECONNRESET" });
});

it("rejects a protocol upgrade", async (context) => {
  const url = await serve(context, (_, response) => {
    response.writeHead(101, { connection: "upgrade", upgrade: "other" }).end();
  });
  await assert.rejects(sendHttpRequest({ url }));
});

it("retries on a stale keep-alive connection only on request", async (context) => {
  const used = new WeakSet();
  const url = await serve(context, ({ socket }, response) => {
    if (used.has(socket)) socket.destroy();
    else response.end();
    used.add(socket);
  });
  const connection = { agent: keepAliveAgent(url.protocol, { maxSockets: 1 }) };
  await sendHttpRequest({ url, connection });
  assert.equal((await sendHttpRequest({ url, connection, retriesStaleConnection: true })).status, 200);
  await assert.rejects(sendHttpRequest({ url, connection }), { code: "ECONNRESET" });
});

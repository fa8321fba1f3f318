import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { it, type TestContext } from "node:test";
import { ManualClock, silentLogger } from "../../foundation/base/mod.ts";
import { ConnectionLimit } from "./connection-limit.ts";

const request = "GET / HTTP/1.1\r\nhost: localhost\r\n\r\n";

/** Starts a server that serves one connection, and lets one more wait. */
async function start(context: TestContext) {
  const [clock, logged] = [new ManualClock(), [] as string[]];
  const logger = { ...silentLogger, info: (message: string) => void logged.push(message) };
  const server = createServer((_request, response) => void response.end("served"));
  const limit = new ConnectionLimit(server, { clock, logger, waitingMax: 1 });
  limit.maxConnections = 1;
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => {
    limit.close();
    server.close().closeAllConnections();
  });
  const open = async (sent: string): Promise<Socket> => {
    const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
    socket.write(sent);
    await once(server, "connection");
    return socket;
  };
  return { clock, logged, open };
}

async function responseOf(socket: Socket): Promise<string> {
  return String(await once(socket, "data"));
}

it("a connection beyond the limit is served when another connection closes", async (context) => {
  const { open } = await start(context);
  const [silent, waiting] = [await open(""), await open(request)];
  silent.destroy();
  assert.match(await responseOf(waiting), /served$/);
});

it("an idle connection gives way to a waiting connection", async (context) => {
  const { open, clock } = await start(context);
  await responseOf(await open(request));
  const waiting = await open(request);
  await clock.advance(1000);
  assert.match(await responseOf(waiting), /served$/);
});

it("a connection that has waited for 15 seconds gets 503, and is logged", async (context) => {
  const { open, clock, logged } = await start(context);
  const [silent, waiting] = [await open(""), await open(request)];
  await clock.advance(15_000);
  assert.match(await text(waiting), /^HTTP\/1\.1 503 .*Retry-After: 1.*within 15 s/s);
  assert.deepEqual(logged, ["HTTP connection refused"]);
  silent.write(request);
  assert.match(await responseOf(silent), /served$/);
});

it("connections that cannot wait get 503, and their log entries are rate-limited", async (context) => {
  const { open, clock, logged } = await start(context);
  const [silent, waiting] = [await open(""), await open(request)];
  for (let count = 0; count < 30; count++) assert.match(await text(await open(request)), /503 .*1 more are waiting/s);
  await clock.advance(2000);
  assert.deepEqual(logged.slice(19), ["HTTP connection refused", "denial log entries suppressed by rate limit"]);
  silent.destroy();
  assert.match(await responseOf(waiting), /served$/);
});

it("a health check is served even if no connection can wait", async (context) => {
  const { open } = await start(context);
  await open("");
  await open(request);
  assert.match(await responseOf(await open("GET /health/ready HTTP/1.0\r\n\r\n")), /served$/);
  for (const other of ["GET /api/v1/retained/health HTTP/1.0\r\n\r\n", "GET /health HTTP/1.0\r\n"])
    assert.match(await responseOf(await open(other)), /^HTTP\/1\.1 503 /);
});

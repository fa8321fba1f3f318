import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { text } from "node:stream/consumers";
import { it } from "node:test";
import { oneAtATime } from "./one-at-a-time.ts";

const request = "GET / HTTP/1.1\r\nhost: a\r\n\r\n";
const lastRequest = "GET / HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n";

async function withServer(
  handle: RequestListener,
  body: (client: ReturnType<typeof connect>) => Promise<void>,
): Promise<void> {
  const server = createServer(oneAtATime(handle)).listen(0, "127.0.0.1");
  await once(server, "listening");
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
  try {
    await body(client);
  } finally {
    client.destroy();
    server.close();
  }
}

it("closes a connection that sends a request before the previous response", async () => {
  let requests = 0;
  const handle: RequestListener = () => void requests++;
  await withServer(handle, async (client) => {
    client.write(request.repeat(3));
    assert.equal(await text(client), "");
    assert.equal(requests, 1);
  });
});

it("closes a connection with several requests in one write, even if each responds immediately", async () => {
  let requests = 0;
  const handle: RequestListener = (_request, response) => {
    requests++;
    response.end("x");
  };
  await withServer(handle, async (client) => {
    client.write(request.repeat(3));
    await text(client);
    assert.equal(requests, 1);
  });
});

it("accepts a request while the previous response is still in flight", async () => {
  // More than the buffers between two sockets hold.
  const answer = "x".repeat(32 * 1024 * 1024);
  const answered = Promise.withResolvers<void>();
  const handle: RequestListener = (_request, response) => {
    response.end(answer);
    answered.resolve();
  };
  await withServer(handle, async (client) => {
    client.write(request);
    await answered.promise;
    client.write(lastRequest);
    const all = await text(client);
    assert.equal(all.match(/HTTP\/1.1 200 OK/g)?.length, 2);
  });
});

import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { duplexPair } from "node:stream";
import { it } from "node:test";
import { MqttClient } from "mqtt";
import { createWebSocketStream, WebSocketServer } from "ws";

import { startEmbedded } from "../../../test/kit/embedded-under-test.ts";
import type { HookDefinitions } from "../../mod.ts";

it("handle serves a socket under the broker's limits", async (t) => {
  await using site = await startEmbedded({}, { max_packet_size_server: 1000 });
  const server = createServer(site.broker.handle).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const bystander = await site.connect();
  await bystander.client.subscribeAsync("#");
  const will = { topic: "will", payload: Buffer.from("gone") };
  const device = await site.connect({ port: (server.address() as AddressInfo).port, protocolVersion: 4, will });
  await device.client.publishAsync("a", "small", { qos: 2 });
  device.client.publish("a", "x".repeat(2000));
  assert.deepEqual(
    (await bystander.receive(2)).map(({ text }) => text),
    ["small", "gone"],
  );
});

it("handle passes a WebSocket's request and address to hooks", async (t) => {
  const hooks: HookDefinitions = {
    authenticate: ({ request, peer }) => request?.url === "/good" && peer.address === "127.0.0.1",
  };
  await using site = await startEmbedded({ hooks });
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0 });
  t.after(() => server.close());
  server.on("connection", (socket, request) => site.broker.handle(createWebSocketStream(socket), request));
  await once(server, "listening");
  const options = { protocol: "ws", port: (server.address() as AddressInfo).port } as const;
  await assert.rejects(site.connect({ ...options, path: "/bad" }), { code: 0x87 });
  await site.connect({ ...options, path: "/good" });
});

it("handle carries small and large messages over a stream in memory, in order", async () => {
  await using site = await startEmbedded({ hooks: { authorizePublish: () => Promise.resolve(true) } });
  const [near, far] = duplexPair();
  site.broker.handle(far);
  const client = new MqttClient(() => near.setMaxListeners(0), { reconnectPeriod: 0 });
  const sent = Array.from({ length: 100 }, (_, index) => String(index).repeat(index % 40 === 39 ? 300_000 : 3));
  const received: string[] = [];
  const done = Promise.withResolvers<void>();
  client.on("message", (_, payload) => received.push(String(payload)) === sent.length && done.resolve());
  await client.subscribeAsync("echo", { qos: 1 });
  await Promise.all([done.promise, ...sent.map((text) => client.publishAsync("echo", text, { qos: 1 }))]);
  await client.endAsync();
  assert.deepEqual(received, sent);
});

it("handle destroys a stream that delivers text, and any stream after the stop", async () => {
  await using site = await startEmbedded();
  const [[near, text], [, late]] = [duplexPair(), duplexPair()];
  site.broker.handle(text.setEncoding("utf8"));
  near.write("hello");
  await once(text, "close");
  await site.broker.stop();
  site.broker.handle(late);
  await once(late, "close");
  assert.deepEqual([text.destroyed, late.destroyed], [true, true]);
});

import assert from "node:assert/strict";
import { once } from "node:events";
import net from "node:net";
import { it } from "node:test";
import { ManualClock } from "../../../foundation/base/mod.ts";
import type { WriterUpdate } from "../worker/flow-writer.ts";
import type { MqttSettings } from "../bridge/mqtt-settings.ts";
import { completeSettings } from "../sinks/mod.ts";
import { openMqttSource } from "./mqtt-source.ts";

function settingsFor(url: string): MqttSettings {
  const given = { connection: { url, version: 4, client_id: "plant1" }, target: {} };
  return completeSettings("mqtt", given).connection as unknown as MqttSettings;
}

/** Takes clients in, and cuts them off when they subscribe, as some brokers do where that is not allowed. */
async function forbiddingBroker(): Promise<net.Server> {
  const server = net.createServer((socket) => {
    socket.on("error", () => {});
    socket.on("data", (bytes) => {
      if (bytes[0] === 0x10) socket.write(Buffer.of(0x20, 2, 0, 0));
      else socket.destroy();
    });
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  return server;
}

it("a flow from a broker that cuts it off comes back with one connection, not with more each time", async () => {
  const server = await forbiddingBroker();
  const url = `mqtt://127.0.0.1:${(server.address() as net.AddressInfo).port}`;
  const clock = new ManualClock();
  const errors: WriterUpdate[] = [];
  const source = openMqttSource({
    flow: "in",
    settings: () => settingsFor(url),
    topics: ["a"],
    qos: 1,
    clock,
    take: () => Promise.resolve(),
    onUpdate: (updates) => void errors.push(updates),
  });
  for (let connections = 1; connections <= 3; connections++) {
    if (connections > 1) clock.advance(1000);
    while (errors.length < connections) await new Promise((resolve) => setImmediate(resolve));
    assert.equal(errors.length, connections);
  }
  source.close();
  server.close();
});

it("a flow that ends while its library is loaded does not connect any more", async () => {
  const connects: string[] = [];
  const server = net.createServer((socket) => {
    socket.on("error", () => {});
    socket.on("data", (bytes) => void connects.push(bytes.toString("latin1")));
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const url = `mqtt://127.0.0.1:${(server.address() as net.AddressInfo).port}`;
  const [ended, next] = ["ended", "next"].map((flow) =>
    openMqttSource({
      flow,
      settings: () => settingsFor(url),
      topics: ["a"],
      qos: 1,
      clock: new ManualClock(),
      take: () => Promise.resolve(),
      onUpdate: () => {},
    }),
  );
  ended?.close();
  while (connects.length === 0) await new Promise((resolve) => setImmediate(resolve));
  assert.match(connects[0] ?? "", /plant1-next/);
  next?.close();
  server.close();
});

it("a message that this broker does not take yet is not fetched again and again meanwhile", async () => {
  let connections = 0;
  const server = net.createServer((socket) => {
    socket.on("error", () => {});
    socket.on("data", (bytes: Buffer) => {
      // CONNECT is answered; behind SUBSCRIBE come its answer and a message at QoS 1, and then the end.
      if (bytes[0] === 0x10) socket.write(Buffer.of(0x20, 2, 0, 0));
      else if (bytes[0] === 0x82) {
        connections++;
        socket.end(Buffer.of(0x90, 3, bytes[2] ?? 0, bytes[3] ?? 0, 1, 0x32, 6, 0, 1, 0x61, 0, 9, 0x78));
      }
    });
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const url = `mqtt://127.0.0.1:${(server.address() as net.AddressInfo).port}`;
  const clock = new ManualClock();
  const taken = Promise.withResolvers<void>();
  const updates: WriterUpdate[] = [];
  let messages = 0;
  const source = openMqttSource({
    flow: "in",
    settings: () => settingsFor(url),
    topics: ["a"],
    qos: 1,
    clock,
    take() {
      messages++;
      return taken.promise;
    },
    onUpdate: (one) => void updates.push(one),
  });
  while (messages === 0 || updates.at(-1)?.state !== "retrying") await new Promise((resolve) => setImmediate(resolve));
  clock.advance(1000);
  for (let turn = 0; turn < 1000; turn++) await new Promise((resolve) => setImmediate(resolve));
  assert.deepEqual([connections, messages], [1, 1]);
  taken.resolve();
  while (messages === 1) await new Promise((resolve) => setImmediate(resolve));
  source.close();
  server.close();
});

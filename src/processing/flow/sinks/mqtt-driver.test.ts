import assert from "node:assert/strict";
import { once } from "node:events";
import net from "node:net";
import { describe, it } from "node:test";
import { connectAsync } from "mqtt";

import { startMosquitto } from "../../../../test/kit/mod.ts";
import { ManualClock } from "../../../foundation/base/mod.ts";
import { batchOf, openWriter } from "../../../../test/contract/flow/system-under-test.ts";
import { FlowSteps } from "../steps/flow-steps.ts";
import type { BatchResult } from "../worker/batch-tally.ts";
import { FlowWriter } from "../worker/flow-writer.ts";
import { completeSettings, expressionsOf, openDriver } from "./mod.ts";

/** A mosquitto with a subscriber that records every payload. */
async function remoteBroker(settings: readonly string[] = []) {
  const broker = await startMosquitto(settings);
  const reader = await connectAsync(`mqtt://127.0.0.1:${broker.port}`);
  const received: string[] = [];
  reader.on("message", (_, payload) => void received.push(payload.toString()));
  await reader.subscribeAsync("plant/#", { qos: 0 });
  return {
    port: broker.port,
    async read(): Promise<readonly string[]> {
      // The UNSUBACK follows every message that the broker has forwarded so far.
      await reader.unsubscribeAsync("other");
      return received;
    },
    async [Symbol.asyncDispose](): Promise<void> {
      await reader.endAsync(true);
      await broker.stop();
    },
  };
}

async function listen(onSocket: (socket: net.Socket) => void): Promise<{ readonly port: number } & Disposable> {
  const server = net.createServer({ noDelay: true }, (socket) => onSocket(socket.on("error", () => {})));
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { port: (server.address() as net.AddressInfo).port, [Symbol.dispose]: () => void server.close() };
}

async function write(port: number, connection: object, qos: number, payloads: readonly string[]): Promise<BatchResult> {
  const system = { connection: { url: `mqtt://127.0.0.1:${port}`, ...connection }, target: { qos } };
  await using sink = openWriter("mqtt", system);
  return await sink.writer.write(batchOf(payloads, 1));
}

const backlog = Array.from({ length: 300 }, (_, index) => String(index).padEnd(80));

describe("a backlog reaches mosquitto complete and in order", () => {
  for (const settings of [[], ["max_inflight_messages 1"]]) {
    for (const version of [3, 4, 5]) {
      it(`with version ${version} and ${settings[0] ?? "default limits"}`, async () => {
        await using remote = await remoteBroker(settings);
        for (const qos of [0, 1, 2]) assert.equal((await write(remote.port, { version }, qos, backlog)).written, 300);
        assert.deepEqual(await remote.read(), [...backlog, ...backlog, ...backlog]);
      });
    }
  }

  for (const [what, settings, connection] of [
    ["with max_inflight at the broker's limit", [], { version: 4, max_inflight: 20 }],
    ["with max_inflight above the Receive Maximum", ["max_inflight_messages 2"], { max_inflight: 100 }],
    ["with a Maximum QoS of 0", ["max_qos 0"], {}],
  ] as const) {
    it(what, async () => {
      await using remote = await remoteBroker(settings);
      await write(remote.port, connection, 2, backlog);
      assert.deepEqual(await remote.read(), backlog);
    });
  }

  for (const [version, qos] of [
    [4, 0],
    [4, 1],
    [4, 2],
    [5, 1],
    [5, 2],
  ] as const) {
    it(`when the connection breaks twice, with version ${version} at QoS ${qos}`, async () => {
      await using remote = await remoteBroker();
      let cuts = 0;
      using proxy = await listen((socket) => {
        const upstream = net.connect({ port: remote.port, host: "127.0.0.1", noDelay: true }).on("error", () => {});
        upstream.pipe(socket);
        socket.on("close", () => upstream.destroy());
        socket.on("data", (bytes) => {
          if (cuts === 2 || socket.bytesRead < 5000) return void upstream.write(bytes);
          cuts++;
          socket.destroy();
        });
      });
      const { written, dead } = await write(proxy.port, { version }, qos, backlog);
      assert.deepEqual([written, dead, cuts], [300, [], 2]);
      assert.deepEqual([...new Set(await remote.read())], backlog);
    });
  }
});

for (const qos of [0, 1, 2]) {
  it(`only packets above the size limit of a 3.1.1 broker become dead letters at QoS ${qos}`, async () => {
    await using remote = await remoteBroker(["max_packet_size 1000"]);
    const payloads = ["a", "x".repeat(1000), "b".repeat(900), "y".repeat(100_000), "c"];
    const { dead } = await write(remote.port, { version: 4 }, qos, payloads);
    assert.deepEqual(
      dead.map(({ index, reason }) => [index, reason.startsWith("too large")]),
      [
        [1, true],
        [3, true],
      ],
    );
    assert.deepEqual([...new Set(await remote.read())], ["a", "b".repeat(900), "c"]);
  });
}

describe("PUBACK 0x83", () => {
  /**
   * Writes one-letter payloads to an MQTT 5.0 server. Pauses between attempts take no real time.
   * @param reject returns the Reason String of a rejection (empty: none), or null to accept the message
   */
  async function writeTo(payloads: readonly string[], reject: (payload: string, seconds: number) => string | null) {
    const clock = new ManualClock();
    const start = clock.now();
    const received: string[] = [];
    using server = await listen((socket) => {
      let buffer = Buffer.alloc(0);
      socket.on("data", (bytes: Buffer) => {
        buffer = Buffer.concat([buffer, bytes]);
        // Every packet here is shorter than 128 bytes.
        while (buffer.length >= 2 && buffer.length >= 2 + buffer.readUInt8(1)) {
          const packet = buffer.subarray(0, 2 + buffer.readUInt8(1));
          buffer = buffer.subarray(packet.length);
          if (packet[0] === 0x10) socket.write(Buffer.of(0x20, 3, 0, 0, 0));
          if (packet[0] !== 0x32) continue;
          const payload = packet.subarray(-1).toString();
          const text = reject(payload, (clock.now() - start) / 1000);
          if (text === null) received.push(payload);
          const properties = text === null || text === "" ? [] : [0x1f, 0, text.length, ...Buffer.from(text)];
          const id = packet.subarray(4 + packet.readUInt16BE(2)).subarray(0, 2);
          const body = [...id, text === null ? 0 : 0x83, properties.length, ...properties];
          socket.write(Buffer.of(0x40, body.length, ...body));
        }
      });
    });
    const settings = completeSettings("mqtt", { connection: { url: `mqtt://127.0.0.1:${server.port}` }, target: {} });
    const writer = new FlowWriter({
      steps: new FlowSteps([], expressionsOf("mqtt", settings.target)),
      open: (signal) => openDriver("mqtt", { ...settings, flow: "test", signal }),
      timeoutMilliseconds: 20_000,
      clock,
      onUpdate: (update) => void (update.state !== "running" && clock.advance(update.nextTryMilliseconds)),
    });
    const { dead } = await writer.write(batchOf(payloads, 1));
    await writer.close();
    return { received: received.join(""), dead: dead.map(({ index }) => index) };
  }

  it("is retried during an outage", async () => {
    const result = await writeTo(["a", "b"], (_, seconds) => (seconds < 40 ? "" : null));
    assert.deepEqual(result, { received: "ab", dead: [] });
  });

  it("is retried for as long as an Akasa broker cannot store messages", async () => {
    const reason = "the message cannot be stored now";
    const result = await writeTo(["a", "b"], (_, seconds) => (seconds < 300 ? reason : null));
    assert.deepEqual(result, { received: "ab", dead: [] });
  });

  it("does not let an older message arrive last", async () => {
    let count = 0;
    assert.deepEqual(await writeTo(["a", "b"], () => (count++ === 0 ? "" : null)), { received: "bab", dead: [] });
  });

  for (const reason of ["", "not valid"]) {
    it(`makes a dead letter of a message that is always rejected (Reason String "${reason}")`, async () => {
      const result = await writeTo(["a", "x", "b", "x"], (payload) => (payload === "x" ? reason : null));
      assert.deepEqual(result, { received: "ab", dead: [1, 3] });
    });
  }
});

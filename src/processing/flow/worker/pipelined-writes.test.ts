import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { describe, it } from "node:test";

import { batchOf } from "../../../../test/contract/flow/system-under-test.ts";
import { ManualClock } from "../../../foundation/base/mod.ts";
import { completeSettings, expressionsOf, openDriver } from "../sinks/mod.ts";
import { FlowSteps } from "../steps/flow-steps.ts";
import type { BatchResult } from "./batch-tally.ts";
import { FlowWriter } from "./flow-writer.ts";

/** A connected flow, and an MQTT 5.0 server that responds only when the test lets it. Payloads are single letters. */
class DistantBroker implements AsyncDisposable {
  received = "";
  inflightMax = 0;
  /** How often a batch was marked as being worked on. */
  marks = 0;
  /** Null: the server holds its acknowledgements back. */
  #codeOf: ((payload: string) => number) | null = () => 0;
  readonly #unanswered: { readonly socket: Socket; readonly id: Buffer; readonly payload: string }[] = [];
  readonly #server = createServer({ noDelay: true }, (socket) => this.#serve(socket));
  readonly #receiveMaximum: number;
  #writer: FlowWriter | null = null;

  private constructor(receiveMaximum: number) {
    this.#receiveMaximum = receiveMaximum;
  }

  static async start(receiveMaximum = 100): Promise<DistantBroker> {
    const [broker, clock] = [new DistantBroker(receiveMaximum), new ManualClock()];
    await once(broker.#server.listen(0, "127.0.0.1"), "listening");
    const url = `mqtt://127.0.0.1:${(broker.#server.address() as AddressInfo).port}`;
    const settings = completeSettings("mqtt", { connection: { url }, target: {} });
    broker.#writer = new FlowWriter({
      steps: new FlowSteps([], expressionsOf("mqtt", settings.target)),
      open: (signal) => openDriver("mqtt", { ...settings, flow: "test", signal }),
      workOn: () => () => {
        broker.marks++;
        return () => {};
      },
      timeoutMilliseconds: 1e9,
      clock,
      onUpdate: (update) => void (update.state !== "running" && clock.advance(update.nextTryMilliseconds)),
    });
    await broker.write("-");
    [broker.received, broker.#codeOf] = ["", null];
    return broker;
  }

  /** Writes one batch for each word. */
  write(words: string): Promise<BatchResult[]> {
    const writer = this.#writer ?? assert.fail();
    return Promise.all(words.split(" ").map((word) => writer.write(batchOf(word.split(""), 1))));
  }

  async receives(letters: string): Promise<void> {
    while (this.received.length < letters.length) await once(this.#server, "publish");
    assert.equal(this.received, letters);
  }

  /** Responds to the waiting messages, and to all later messages. */
  respond(codeOf: (payload: string) => number = () => 0): void {
    this.#codeOf = codeOf;
    for (const { socket, id, payload } of this.#unanswered.splice(0))
      socket.write(Buffer.of(0x40, 3, ...id, codeOf(payload)));
  }

  /** Acknowledges the first waiting messages, and closes their connection. */
  disconnectAfter(count: number): void {
    const socket = this.#unanswered[0]?.socket;
    this.#unanswered.length = count;
    this.respond();
    socket?.end();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#writer?.close();
    this.#server.close();
  }

  #serve(socket: Socket): void {
    let buffer = Buffer.alloc(0);
    socket.on("error", () => {});
    socket.on("data", (bytes: Buffer) => {
      buffer = Buffer.concat([buffer, bytes]);
      // Every packet here is shorter than 128 bytes.
      while (buffer.length >= 2 && buffer.length >= 2 + buffer.readUInt8(1)) {
        const packet = buffer.subarray(0, 2 + buffer.readUInt8(1));
        buffer = buffer.subarray(packet.length);
        if (packet[0] === 0x10) socket.write(Buffer.of(0x20, 6, 0, 0, 3, 0x21, 0, this.#receiveMaximum));
        if (packet[0] !== 0x32) continue;
        const [id, payload] = [packet.subarray(4 + packet.readUInt16BE(2)).subarray(0, 2), String(packet.subarray(-1))];
        this.received += payload;
        this.inflightMax = Math.max(this.inflightMax, this.#unanswered.push({ socket, id, payload }));
        this.#server.emit("publish");
      }
      if (this.#codeOf !== null) this.respond(this.#codeOf);
    });
  }
}

describe("the batches for another broker", () => {
  it("are sent before the earlier batches are acknowledged", async () => {
    await using broker = await DistantBroker.start();
    const results = broker.write("ab c de");
    await broker.receives("abcde");
    broker.respond();
    assert.deepEqual([(await results).map(({ written }) => written), broker.received], [[2, 1, 2], "abcde"]);
  });

  it("are marked only for their steps and their encoding, and take no buffer per message", async (t) => {
    await using broker = await DistantBroker.start();
    broker.respond();
    const marks = broker.marks;
    const results = broker.write("abcdefghij klmnopqrst");
    const allocations = t.mock.method(Buffer, "allocUnsafeSlow");
    await results;
    assert.deepEqual([broker.marks - marks, allocations.mock.callCount()], [4, 0]);
  });

  it("share the Receive Maximum", async () => {
    await using broker = await DistantBroker.start(3);
    const results = broker.write("ab cd ef g");
    await broker.receives("abc");
    broker.respond();
    await results;
    assert.deepEqual([broker.received, broker.inflightMax], ["abcdefg", 3]);
  });

  for (const [acknowledged, repeated] of [
    [0, "abcde"],
    [1, "bcde"],
    [3, "de"],
    [5, ""],
  ] as const) {
    it(`continue in order after a reconnect that follows ${acknowledged} acknowledgements`, async () => {
      await using broker = await DistantBroker.start();
      const results = broker.write("ab c de");
      await broker.receives("abcde");
      broker.disconnectAfter(acknowledged);
      await results;
      assert.equal(broker.received, `abcde${repeated}`);
    });
  }

  for (const code of [0x97, 0x83]) {
    it(`end with the newest message after a temporary rejection with 0x${code.toString(16)}`, async () => {
      await using broker = await DistantBroker.start();
      const results = broker.write("ab c de");
      await broker.receives("abcde");
      let rejections = 0;
      broker.respond((payload) => (payload === "c" && rejections++ === 0 ? code : 0));
      await results;
      assert.equal(broker.received, "abcdecde");
    });
  }

  it("are not repeated because of a dead letter", async () => {
    await using broker = await DistantBroker.start();
    const results = broker.write("ab c de");
    await broker.receives("abcde");
    broker.respond((payload) => (payload === "c" ? 0x87 : 0));
    assert.deepEqual([(await results).map(({ dead }) => dead.length), broker.received], [[0, 1, 0], "abcde"]);
  });
});

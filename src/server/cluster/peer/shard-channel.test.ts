import assert from "node:assert/strict";
import type { Socket } from "node:net";
import { Writable } from "node:stream";
import { test } from "node:test";
import { ManualClock, nextTurn } from "../../../foundation/base/mod.ts";
import { newChannel } from "../../../mqtt/mesh/mod.ts";
import { Frame } from "./frame.ts";
import { NodeLink } from "./node-link.ts";
import { sendToPeer } from "./shard-channel.ts";

/** Sends a batch, and returns whether it is freed before and after the peer's acknowledgement. */
async function freedAroundAck(writes: "complete" | "pending") {
  const socket = new Writable({ write: (_, __, done) => (writes === "complete" ? done() : undefined) }) as Socket;
  const link = new NodeLink({ clock: new ManualClock(), onFrame: () => {}, hasRoom: () => true });
  link.attach(socket, 0);
  const [end] = newChannel();
  const shards = new Map([[1, new Map([[0, { ...end, counts: new Int32Array(end.waiting) }]])]]);
  const bytes = new Uint8Array(10_000);
  sendToPeer({ link, shards }, 0, { node: 1, shard: 1, bytes });
  await nextTurn();
  const before = bytes.buffer.detached;
  link.take(socket, Frame.taken, Buffer.alloc(24).fill(1, 5, 6));
  link.close();
  end.port.close();
  return [before, bytes.buffer.detached];
}

test("a batch is kept for retransmission, and freed when the peer acknowledges it", async () => {
  assert.deepEqual(await freedAroundAck("complete"), [false, true]);
});

test("a premature acknowledgement does not free a batch that is still being written", async () => {
  assert.deepEqual(await freedAroundAck("pending"), [false, false]);
});

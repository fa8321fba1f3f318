import assert from "node:assert/strict";
import { Socket } from "node:net";
import { test } from "node:test";
import { Frame, frameHead, readFrames } from "./frame.ts";

const body = Buffer.alloc(10_000, "body");

/** Receives a frame in a chunk whose buffer has `moreBytes` of other data. */
function receive(moreBytes: number) {
  const frame = Buffer.concat([frameHead(Frame.batch, 0, body.length), body]);
  const memory = Buffer.alloc(frame.length + moreBytes, frame);
  const socket = new Socket();
  const bodies: Buffer[] = [];
  readFrames(socket, (_, received) => void bodies.push(received));
  socket.emit("data", memory.subarray(0, frame.length));
  socket.destroy();
  return { bodies, isFreed: memory.buffer.detached };
}

test("a chunk is freed when its frames have been copied", () => {
  assert.deepEqual(receive(0), { bodies: [body], isFreed: true });
});

test("a chunk that shares its buffer is not freed", () => {
  assert.deepEqual(receive(1), { bodies: [body], isFreed: false });
});

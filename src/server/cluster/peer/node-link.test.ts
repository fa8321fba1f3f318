import assert from "node:assert/strict";
import { Socket } from "node:net";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import { ManualClock } from "../../../foundation/base/mod.ts";
import { Frame, frameHead } from "./frame.ts";
import { NodeLink } from "./node-link.ts";

test("a node counts as silent while a response is overdue, but not while the link is idle", () => {
  const clock = new ManualClock();
  const link = new NodeLink({ clock, onFrame: () => {}, hasRoom: () => true });
  clock.advance(500);
  assert.equal(link.silence, 500);
  link.attach(new Socket(), 0);
  clock.advance(60_000);
  assert.equal(link.silence, 0);
  link.send(frameHead(Frame.listed, 0, 0));
  clock.advance(2000);
  assert.equal(link.silence, 2000);
  link.close();
});

/** A link with one unacknowledged frame. `report` delivers an acknowledgement that accepts no frame. */
function sendingLink() {
  const clock = new ManualClock();
  const link = new NodeLink({ clock, onFrame: () => {}, hasRoom: () => true });
  const socket = new PassThrough() as unknown as Socket;
  link.attach(socket, 0);
  link.send(frameHead(Frame.batch, 0, 100), Buffer.alloc(100));
  const report = (frames: number, bytes: number): void =>
    link.take(socket, Frame.taken, Buffer.alloc(24).fill(frames, 17, 18).fill(bytes, 23));
  const everySecond = (seconds: number, run: (second: number) => void): void => {
    for (let second = 1; second <= seconds; second++) {
      clock.advance(500);
      clock.advance(500);
      run(second);
    }
  };
  return { link, report, everySecond };
}

test("a link is slow while bytes arrive, and reconnects when only the acknowledgements continue", () => {
  const { link, report, everySecond } = sendingLink();
  everySecond(60, (second) => report(0, second));
  assert.deepEqual([link.isConnected, link.status], [true, { state: "slow", delaySeconds: 60, pendingBytes: 100 }]);
  everySecond(4, () => report(0, 60));
  assert.deepEqual([link.isConnected, link.status.state], [false, "stalled"]);
});

test("a link to a congested peer that has received everything stays connected", () => {
  const { link, report, everySecond } = sendingLink();
  everySecond(60, () => report(1, 105));
  assert.deepEqual([link.isConnected, link.silence], [true, 0]);
});

test("a heartbeat at the end of a large frame does not make a slow link look fast", () => {
  const clock = new ManualClock();
  const link = new NodeLink({ clock, onFrame: () => {}, hasRoom: () => true });
  const send = (bytes: number, milliseconds: number): void => {
    link.send(frameHead(Frame.listed, 0, bytes), Buffer.alloc(bytes));
    clock.advance(milliseconds);
  };
  send(1_000_000, 390);
  send(0, 10);
  link.attach(new Socket(), link.sent);
  const { windowBytes } = link.state;
  link.close();
  // 2,500 bytes per millisecond, for the round trip plus 100 ms.
  assert.equal(Math.round(windowBytes / 2500), 110);
});

test("both ends of a link report a large frame that is slow, but not a small frame", () => {
  for (const bytes of [100, 1_000_000]) {
    const clock = new ManualClock();
    const socket = new PassThrough() as unknown as Socket;
    const options = { clock, onFrame: () => {}, hasRoom: () => true };
    const [sender, receiver] = [new NodeLink(options), new NodeLink(options)];
    for (const link of [sender, receiver]) link.attach(socket, 0);
    sender.send(frameHead(Frame.batch, 0, bytes), Buffer.alloc(bytes));
    receiver.takeBytes(socket, bytes / 4);
    clock.advance(200);
    receiver.takeBytes(socket, bytes / 4);
    sender.take(socket, Frame.taken, Buffer.alloc(24).fill(1, 23));
    for (const { state } of [sender, receiver])
      assert.equal(state.transferAge(clock.now()), bytes > 100 ? 0 : Infinity);
  }
});

test("a lone frame is acknowledged without a timer, and the frames that follow it share an acknowledgement", () => {
  const clock = new ManualClock();
  const link = new NodeLink({ clock, onFrame: () => {}, hasRoom: () => true });
  const socket = new PassThrough() as unknown as Socket;
  link.attach(socket, 0);
  const acksAfter = (milliseconds: number): number => {
    clock.advance(milliseconds);
    link.takeBytes(socket, 20);
    return socket.writableLength / frameHead(Frame.taken, 24, 0).length;
  };
  assert.deepEqual([100, 20, 20, 20, 20].map(acksAfter), [1, 1, 1, 1, 2]);
});

import assert from "node:assert/strict";
import { Socket } from "node:net";
import { test } from "node:test";
import { ManualClock } from "../../base/mod.ts";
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

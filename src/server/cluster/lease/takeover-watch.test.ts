import assert from "node:assert/strict";
import { test } from "node:test";
import { TakeoverWatch } from "./takeover-watch.ts";

const oneSilent = { isLeaseOver: true, peers: 2, audible: 1 };

test("a node keeps its clients if its renewal is late while one of its two peers is paused", () => {
  const watch = new TakeoverWatch();
  assert.equal(watch.mayBeTaken(oneSilent, 0), false);
  assert.equal(watch.mayBeTaken(oneSilent, 5000), false);
  assert.equal(watch.mayBeTaken({ ...oneSilent, isLeaseOver: false }, 6000), false);
  assert.equal(watch.mayBeTaken(oneSilent, 12_000), false);
});

test("a node that stays without a lease gives up its clients, because the silent peer may have its sessions", () => {
  const watch = new TakeoverWatch();
  watch.mayBeTaken(oneSilent, 0);
  assert.equal(watch.mayBeTaken(oneSilent, 10_000), true);
});

test("an isolated node gives up its clients when its lease ends", () => {
  assert.equal(new TakeoverWatch().mayBeTaken({ ...oneSilent, audible: 0 }, 0), true);
});

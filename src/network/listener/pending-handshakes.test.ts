import assert from "node:assert/strict";
import { test } from "node:test";
import { Denials, ManualClock, silentLogger } from "../../foundation/base/mod.ts";
import { PendingHandshakes, type PendingHandshake } from "./pending-handshakes.ts";
import { newHandshakeCounters } from "./handshake-counters.ts";

function handshakes(pendingMax = 2, pendingOf = (_address: string): number => Infinity, timeoutMilliseconds = 10_000) {
  const clock = new ManualClock();
  const counters = newHandshakeCounters();
  const step = new PendingHandshakes({
    name: "mqtts",
    clock,
    denials: new Denials(silentLogger, () => clock.now()),
    counters,
    timeoutMilliseconds,
    pendingMax,
    pendingOf,
  });
  const closed: number[] = [];
  let count = 0;
  const enter = (): PendingHandshake | null => {
    const number = ++count;
    return step.enter(
      () => "192.0.2.7:1",
      () => closed.push(number),
    );
  };
  return { clock, counters, step, closed, enter };
}

test("a handshake that times out is closed and counted once", () => {
  const { clock, counters, closed, enter } = handshakes();
  enter();
  clock.advance(9999);
  assert.deepEqual([closed, counters.pending], [[], 1]);
  clock.advance(1);
  assert.deepEqual([closed, counters.pending, counters.failed.timeout], [[1], 0, 1]);
});

test("a handshake that completed while the process stalled is not refused, even after two stalls", () => {
  const { clock, closed, enter } = handshakes();
  const [handshake] = [enter(), enter()];
  for (let time = 0; time < 2; time++) {
    clock.standStill(20_000);
    clock.advance(100);
  }
  assert.deepEqual(closed, []);
  handshake?.over();
  clock.advance(1000);
  assert.deepEqual(closed, [2]);
});

test("a completed handshake has no timeout", () => {
  const { clock, counters, closed, enter } = handshakes();
  const handshake = enter();
  handshake?.over();
  handshake?.over();
  handshake?.refuse("tls", "too late");
  clock.advance(100_000);
  assert.deepEqual([closed, counters.pending, counters.failed.timeout, counters.failed.tls], [[], 0, 0, 0]);
});

test("handshakes beyond the limit are closed immediately, until one completes", () => {
  const { counters, closed, enter } = handshakes(2);
  const [first] = [enter(), enter()];
  assert.equal(enter(), null);
  assert.deepEqual([closed, counters.failed.too_many, counters.pending], [[3], 1, 2]);
  first?.over();
  assert.notEqual(enter(), null);
});

test("an address has no more than its share, and gets a slot back when one of its handshakes completes", () => {
  const { counters, closed, enter } = handshakes(5, (address) => (address === "192.0.2.9" ? Infinity : 1));
  const first = enter();
  assert.equal(first?.comesFrom("2001:db8::1"), true);
  assert.equal(enter()?.comesFrom("2001:db8::2"), false);
  for (const address of ["192.0.2.8", "192.0.2.9", "192.0.2.9"]) assert.equal(enter()?.comesFrom(address), true);
  assert.deepEqual([closed, counters.failed.too_many, counters.pending], [[2], 1, 4]);
  first?.over();
  assert.equal(enter()?.comesFrom("2001:db8::2"), true);
});

test("a refusal closes and counts why", () => {
  const { counters, closed, enter } = handshakes();
  enter()?.refuse("certificate", "it sends none");
  assert.deepEqual([closed, counters.failed.certificate, counters.pending], [[1], 1, 0]);
});

test("a closing listener ends pending handshakes without counting them as refused", () => {
  const { clock, counters, step, closed, enter } = handshakes();
  enter();
  enter();
  step.clear();
  clock.advance(100_000);
  assert.deepEqual([closed, counters.pending, counters.failed.timeout], [[1, 2], 0, 0]);
});

test("at the limit, a new connection replaces a slow handshake, and not a recent one", () => {
  const { clock, counters, closed, enter } = handshakes(2, undefined, 90_000);
  enter();
  clock.advance(12_000);
  enter();
  assert.deepEqual(closed, []);
  assert.notEqual(enter(), null);
  assert.equal(enter(), null);
  assert.deepEqual([closed, counters.pending, counters.failed.timeout], [[1, 4], 2, 1]);
});

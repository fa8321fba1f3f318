import assert from "node:assert/strict";
import { it } from "node:test";
import { FailureBreaker } from "./failure-breaker.ts";

const small = { publisherId: "other", payloadBytes: 20 };

it("slow failures of one client disable the module only for that client, for a minute", () => {
  const breaker = new FailureBreaker();
  const message = { ...small, publisherId: "bad" };
  for (let count = 0; count < 10; count++) breaker.count(message, 0, 5000);
  assert.deepEqual([breaker.disabledFor(message, 1), breaker.disabledFor(small, 1)], ["client", null]);
  assert.equal(breaker.disabledFor(message, 60_000), null);
});

it("large failing messages under changing client identifiers do not affect small messages", () => {
  const breaker = new FailureBreaker();
  for (let count = 0; count < 100; count++) breaker.count({ publisherId: `c${count}`, payloadBytes: 6000 }, 0, 0);
  assert.equal(breaker.disabledFor({ ...small, payloadBytes: 7000 }, 1), "size");
  assert.equal(breaker.disabledFor(small, 1), null);
});

it("a module that hangs for every client runs for about a second per minute", () => {
  const breaker = new FailureBreaker();
  let calls = 0;
  for (let now = 0; now < 60_000; now += 50) {
    const message = { ...small, publisherId: `c${now}` };
    if (breaker.disabledFor(message, now) !== null) continue;
    calls++;
    breaker.count(message, now, 50);
  }
  assert.equal(calls, 20);
});

it("each failure in a disabled size class pauses it, except for the clients whose messages pass", () => {
  const breaker = new FailureBreaker();
  for (let count = 0; count < 100; count++) breaker.count({ ...small, publisherId: `c${count}` }, 0, 0);
  assert.equal(breaker.pausedUntil, 0);
  breaker.countSuccess(small);
  assert.deepEqual(
    [breaker.disabledFor(small, 1), breaker.disabledFor({ ...small, publisherId: "new" }, 1)],
    [null, "size"],
  );
  breaker.count(small, 100, 50);
  breaker.count(small, 150, 50);
  assert.deepEqual([breaker.disabledFor(small, 150), breaker.pausedUntil], ["size", 500]);
});

it("two slow failures make only their client a suspect, for a minute", () => {
  const breaker = new FailureBreaker();
  const message = { ...small, publisherId: "bad" };
  breaker.count(message, 0, 250);
  assert.equal(breaker.isSuspect(message, 1), false);
  breaker.count(message, 1, 250);
  assert.deepEqual([breaker.isSuspect(message, 2), breaker.isSuspect(small, 2)], [true, false]);
  assert.equal(breaker.isSuspect(message, 60_000), false);
});

import assert from "node:assert/strict";
import { it } from "node:test";
import { ManualClock } from "../base/mod.ts";
import { PendingCalls } from "./pending-calls.ts";

const discard = (): void => {};

it("matches replies that arrive out of order, and ignores unknown ids", async () => {
  const calls = new PendingCalls<string>();
  const ids: number[] = [];
  const replies = [calls.call((id) => void ids.push(id)), calls.call((id) => void ids.push(id))];
  calls.resolve(99, "unknown");
  for (const id of ids.toReversed()) calls.resolve(id, `reply ${id}`);
  assert.deepEqual(await Promise.all(replies), ["reply 1", "reply 2"]);
});

it("resolves with the fallback after the timeout, and ignores the late reply", async () => {
  const calls = new PendingCalls<string>();
  const clock = new ManualClock();
  const options = { timeout: { clock, milliseconds: 100, reply: "timeout" } };
  const replies = [calls.call(discard, options), calls.call(discard, options)];
  clock.advance(99);
  calls.resolve(1, "in time");
  clock.advance(1);
  calls.resolve(2, "late");
  assert.deepEqual(await Promise.all(replies), ["in time", "timeout"]);
});

it("ends the calls to one peer and leaves the others pending", async () => {
  const calls = new PendingCalls<string>();
  const [first, second] = [calls.call(discard, { peer: 0 }), calls.call(discard, { peer: 1 })];
  calls.resolveAll("gone", 0);
  calls.rejectAll(new Error("closed"));
  assert.equal(await first, "gone");
  await assert.rejects(second, /closed/);
});

it("rejects a call whose request cannot be sent", async () => {
  const reply = new PendingCalls().call(() => assert.fail("cannot be cloned"));
  await assert.rejects(reply, /cannot be cloned/);
});

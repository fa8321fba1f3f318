import assert from "node:assert/strict";
import { test } from "node:test";
import { checkedTimeouts, timeouts } from "./timing.ts";

for (const [change, relation] of [
  [{ confirmation: timeouts.eviction }, /SUBACK outlasts a confirmation/],
  [{ reconfirm: timeouts.confirmation / 2 }, /etcd is asked twice/],
  [{ pause: timeouts.stall }, /notices every pause/],
  [{ frames: timeouts.progress }, /do not fail a commit/],
  [{ offer: timeouts.claim }, /remembers a claim/],
] as const) {
  test(`timeouts with ${JSON.stringify(change)} are rejected`, () => {
    assert.throws(() => checkedTimeouts({ ...timeouts, ...change }), relation);
  });
}

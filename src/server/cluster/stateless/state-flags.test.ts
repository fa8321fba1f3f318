import assert from "node:assert/strict";
import { it } from "node:test";

import { decodeState, encodeState } from "./state-flags.ts";

const sizes = { kind: "state", storeBytes: 7, lostBytes: 3 } as const;
const none = { failing: false, refuses: false, outOfRoom: false, isAlmostFull: false };

for (const [state, flags] of [
  ["open", {}],
  ["almost_full", { isAlmostFull: true }],
  ["full", { refuses: true, outOfRoom: true }],
  ["degraded", { refuses: true }],
  ["failing", { failing: true, refuses: true }],
  ["failing_full", { failing: true, refuses: true, outOfRoom: true }],
] as const) {
  it(`exchanges the state ${state} in the format of 0.8.0`, () => {
    assert.deepEqual(encodeState({ ...sizes, state }), { ...sizes, ...none, ...flags });
    assert.deepEqual(decodeState({ ...sizes, ...none, ...flags }), { ...sizes, state });
  });
}

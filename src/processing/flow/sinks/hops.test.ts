import assert from "node:assert/strict";
import { it } from "node:test";
import type { Properties } from "../../../foundation/protocol/mod.ts";
import { countHop } from "./hops.ts";

/** Times that a message passes on, of ten at most. */
function hopsOf(given: string | null): number {
  let properties: Properties | null = given === null ? {} : { userProperties: [["akasa-hops", given]] };
  for (let hops = 0; hops < 10; hops++) {
    properties = countHop(properties, 2);
    if (properties === null) return hops;
  }
  return 10;
}

it("a message goes round no longer, whatever its publisher says about its way", () => {
  assert.deepEqual([null, "1", "5", "x", "-100", ""].map(hopsOf), [2, 1, 0, 2, 2, 2]);
});

import assert from "node:assert/strict";
import { it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { ManualClock } from "../../../foundation/base/mod.ts";
import { derivedId } from "../steps/derived-ids.ts";
import { ReceivingLoop } from "./source.ts";

it("an id that is derived from the last message number fits a signed 64-bit column", () => {
  assert.ok(derivedId(2 ** 48 - 1, 32_767) < 2n ** 63n);
});

it("a source that never connected has closed only when the previous source has", async () => {
  const previous = Promise.withResolvers<void>();
  const receiver = { receive: () => assert.fail("connected"), finish: () => Promise.resolve() };
  const source = new ReceivingLoop(receiver, { clock: new ManualClock(), onUpdate() {}, after: previous.promise });
  const closed = source.close().then(() => "closed");
  assert.equal(await Promise.race([closed, turn("waiting")]), "waiting");
  previous.resolve();
  assert.equal(await closed, "closed");
});

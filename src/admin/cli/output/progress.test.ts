import assert from "node:assert/strict";
import { it } from "node:test";
import { ManualClock } from "../../../foundation/base/mod.ts";
import { Progress } from "./progress.ts";

it("progress is shown on one line once a command takes longer than a second, and is gone when it ends", () => {
  const clock = new ManualClock();
  const written: string[] = [];
  const output = { write: (text: string) => void written.push(text) };
  const shown = (): string => written.join("");
  {
    using progress = new Progress("lines", output, clock);
    progress.add(1000);
    assert.equal(shown(), "");
    clock.advance(1000);
    progress.add(500);
    progress.add(500);
    assert.equal(shown(), "\r\u001B[K1,500 lines");
    clock.advance(200);
    progress.add(1);
    assert.equal(shown(), "\r\u001B[K1,500 lines\r\u001B[K2,001 lines");
  }
  assert.ok(shown().endsWith("lines\r\u001B[K"));
  assert.doesNotMatch(shown(), /\n/);
});

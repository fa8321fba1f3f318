import assert from "node:assert/strict";
import { test } from "node:test";
import { LimitedRetry, PartlyWritten } from "../driver.ts";
import { checkedSink } from "./checked-sink.ts";

const row = { id: 1, values: {} };

/** Writes with a driver that lacks `close`. */
async function writeWith(result: unknown): Promise<unknown> {
  const driver = await checkedSink({ open: () => ({ write: () => result }) }).open({});
  return driver.write([row], new AbortController().signal).finally(() => driver.close());
}

test("a write that returns nothing has stored every row", async () => {
  assert.deepEqual(await writeWith(undefined), []);
});

test("a write may refuse rows of its batch", async () => {
  assert.deepEqual(await writeWith([{ row, reason: "large" }]), [{ row, reason: "large" }]);
});

test("any other result of a write pauses the flow", async () => {
  for (const result of [false, "OK", [row], [{ row }], [{ row: { ...row }, reason: "a copy" }]])
    await assert.rejects(writeWith(result), { name: "SetupError" });
});

test("an error may name only rows of its batch", async () => {
  const cause = new Error("down");
  await assert.rejects(writeWith(Promise.reject(new PartlyWritten(cause, new Set([row]), []))), PartlyWritten);
  const copy = { ...row };
  for (const error of [
    new PartlyWritten(cause, new Set([copy]), []),
    new PartlyWritten(cause, new Set([row]), [{ row: copy, reason: "a copy" }]),
    new LimitedRetry(cause, [copy], 1),
  ]) {
    await assert.rejects(writeWith(Promise.reject(error)), { name: "SetupError" });
  }
});

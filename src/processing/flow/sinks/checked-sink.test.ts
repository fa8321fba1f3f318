import assert from "node:assert/strict";
import { test } from "node:test";
import { checkedSink } from "./checked-sink.ts";

const row = { id: 1 };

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

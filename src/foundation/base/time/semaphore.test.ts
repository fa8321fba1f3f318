import assert from "node:assert/strict";
import { it } from "node:test";
import { Semaphore } from "./semaphore.ts";

it("tasks run in order and within the concurrency limit, even if some fail", async () => {
  const semaphore = new Semaphore(3);
  const started: number[] = [];
  let running = 0;
  let most = 0;
  const results = await Promise.allSettled(
    Array.from({ length: 20 }, (_, index) =>
      semaphore.run(async () => {
        started.push(index);
        running++;
        most = Math.max(most, running);
        await new Promise((resolve) => setImmediate(resolve));
        running--;
        if (index % 5 === 0) throw new Error("failed");
        return index;
      }),
    ),
  );
  assert.equal(most, 3);
  assert.deepEqual(
    started,
    Array.from({ length: 20 }, (_, index) => index),
  );
  assert.equal(results.filter(({ status }) => status === "rejected").length, 4);
});

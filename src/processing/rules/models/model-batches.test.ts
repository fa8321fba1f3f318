import assert from "node:assert/strict";
import { it } from "node:test";

import type { ThreadMessage } from "../thread/batch.ts";
import { GuestTrap } from "../wasm/guest.ts";
import { ModelBatches, type PrepareJob } from "./model-batches.ts";
import type { ModelInput } from "./tensors.ts";

/** Runs topics as rows of their length. Returns the rows of each call, and the rows that have failed. */
async function run(topics: string, { isBatched = true, millisecondsPerRow = 0 } = {}) {
  const calls: string[] = [];
  let now = 0;
  const session = {
    async run(inputs: readonly ModelInput[]) {
      const rows = inputs.map(([tensor]) => tensor?.values[0]);
      calls.push(rows.join(" "));
      now += rows.length * millisecondsPerRow;
      if (rows.includes("!")) throw new GuestTrap("input", "rejected");
      return rows.map(() => []);
    },
  };
  const prepare: PrepareJob<ThreadMessage, "dropped"> = ({ topic }) => ({
    input: [{ values: [topic], dims: [topic.length], isRow: true }],
    finish: () => "dropped",
  });
  const messages = topics.split(" ").map((topic) => ({ topic }) as ThreadMessage);
  const outcomes = await new ModelBatches(session, prepare, { isBatched }).run(messages, {
    now: () => now,
  });
  return { calls, failed: messages.filter((_, at) => outcomes[at] instanceof GuestTrap).map(({ topic }) => topic) };
}

it("after the first call, waiting rows of equal length share a call", async () => {
  assert.deepEqual((await run("a b cc d ee")).calls, ["a", "b d", "cc ee"]);
});

it("an unbatched model gets one row per call", async () => {
  assert.deepEqual((await run("a b c", { isBatched: false })).calls, ["a", "b", "c"]);
});

it("a slow model responds after each row", async () => {
  assert.deepEqual((await run("a b c", { millisecondsPerRow: 100 })).calls, ["a"]);
});

it("a row that fails its batch is the only failure", async () => {
  assert.deepEqual(await run("a b ! c"), { calls: ["a", "b ! c", "b", "!", "c"], failed: ["!"] });
});

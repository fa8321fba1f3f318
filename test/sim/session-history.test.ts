import assert from "node:assert/strict";
import { test } from "node:test";
import { inMemory, onDisk, run } from "../fuzz/shard/session-history.ts";

// The same in every run, so that a change is refused for what it does. `npm run fuzz` looks for new histories.
const seed = Number(process.env["TEST_SEED"] ?? 20_260_104);

test(`random histories of three clients go as the model says (seed ${seed})`, async () => {
  assert.equal(await run({ seed, runs: 300 }), 300);
});

test(`the same if the clients are spread over three shards (seed ${seed})`, async () => {
  assert.equal(await run({ seed, runs: 100 }, inMemory(3)), 100);
});

test(`the same if three shards share a store (seed ${seed})`, async () => {
  assert.equal(await run({ seed, runs: 40 }, onDisk(3)), 40);
});

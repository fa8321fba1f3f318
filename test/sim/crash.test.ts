import assert from "node:assert/strict";
import { test } from "node:test";
import { runCrashHistory } from "./crash/crash-history.ts";
import { runMovingHistory } from "./crash/moving-history.ts";

const kills = Number(process.env["TEST_CRASH_KILLS"] ?? 12);
/** The same in every run; TEST_CRASH_SEED names another one, and TEST_CRASH_KILLS makes it longer. */
const seed = Number(process.env["TEST_CRASH_SEED"] ?? 20_260_104);

test(`nothing acknowledged is lost, doubled at QoS 2 or out of order over ${kills} kills (seed ${seed})`, async () => {
  assert.ok((await runCrashHistory({ kills, seed })) > 0);
});

test(`the same if two shards share the store, over ${Math.ceil(kills / 3)} kills (seed ${seed})`, async () => {
  assert.ok((await runCrashHistory({ kills: Math.ceil(kills / 3), seed, shards: 2 })) > 0);
});

test(`no session or message is lost if shards crash during handoffs (seeds from ${seed})`, async () => {
  for (let history = 0; history < 20; history++) await runMovingHistory(seed + history);
});

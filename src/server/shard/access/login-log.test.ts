import assert from "node:assert/strict";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { ManualClock, silentLogger } from "../../../foundation/base/mod.ts";
import { LoginLog } from "./login-log.ts";

function open(folder: string, slot: number, clock = new ManualClock()): LoginLog {
  return new LoginLog({ folder, slot, localShards: slot + 1, clock, logger: silentLogger });
}

test("a login writes nothing, and is found after a restart with fewer shards", async () => {
  const folder = temporaryFolder("logins");
  const log = open(folder, 3);
  log.add("users", "ann b", 7);
  const query = { users: ["ann b"], certificates: [] };
  assert.equal((await log.find(query)).users.get("ann b"), 7);
  assert.deepEqual(readdirSync(folder), []);
  await log.close();
  assert.equal((await open(folder, 0).find(query)).users.get("ann b"), 7);
});

test("the file does not grow with the number of reconnects", async () => {
  const [folder, clock] = [temporaryFolder("logins"), new ManualClock()];
  const log = open(folder, 0, clock);
  log.add("certificates", "ab", 1);
  for (let round = 1; round <= 30; round++) {
    for (let user = 0; user < 500; user++) log.add("users", String(user).padEnd(200, "x"), round);
    clock.advance(10_000);
  }
  await log.close();
  assert.ok(statSync(join(folder, "0")).size < 1_500_000);
  assert.deepEqual([...(await log.find({ users: [], certificates: "all" })).certificates], [["ab", 1]]);
});

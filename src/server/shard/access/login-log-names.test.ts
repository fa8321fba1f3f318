import assert from "node:assert/strict";
import { test } from "node:test";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { ManualClock, silentLogger as logger } from "../../../foundation/base/mod.ts";
import { LoginLog } from "./login-log.ts";

test("a user name that is too long or has a line break is not recorded", async () => {
  const folder = temporaryFolder("logins");
  const log = new LoginLog({ folder, slot: 0, localShards: 1, clock: new ManualClock(), logger });
  const users = ["ann", "eve\nbob", "x".repeat(257)];
  for (const name of users) log.add("users", name, 7);
  assert.deepEqual([...(await log.find({ users, certificates: [] })).users.keys()], ["ann"]);
  await log.close();
});

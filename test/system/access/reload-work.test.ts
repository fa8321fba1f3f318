import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { StepCounter } from "../../kit/count-work.ts";
import { startEmbedded } from "../../kit/embedded-under-test.ts";
import { temporaryFolder } from "../../kit/mod.ts";
import { Statistics } from "../../../src/mqtt/session/mod.ts";

it("a reload checks the subscriptions of all sessions only if the access rules have changed", async () => {
  const folder = temporaryFolder("reload");
  const [file, bans_file] = [join(folder, "access.acl"), join(folder, "bans")];
  writeFileSync(file, "allow all #\n");
  writeFileSync(bans_file, "");
  await using site = await startEmbedded({}, { acl: { file }, bans_file });
  await (await site.connect()).client.subscribeAsync("a");
  await site.broker.reload();
  using checks = new StepCounter([[Object.getPrototypeOf(new Statistics().refusedSubscriptions), ["check"], 1]]);
  writeFileSync(bans_file, "client thief\n");
  await site.broker.reload();
  assert.equal(checks.steps, 0);
  writeFileSync(file, "allow all b/#\n");
  await site.broker.reload();
  assert.equal(checks.steps, 1);
});

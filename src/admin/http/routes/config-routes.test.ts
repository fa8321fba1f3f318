import assert from "node:assert/strict";
import { it } from "node:test";
import { fastify } from "fastify";
import { startTestAdmin } from "../../../../test/kit/admin-under-test.ts";
import { systemClock } from "../../../foundation/base/mod.ts";
import { createConfig } from "../../../foundation/config/mod.ts";
import { addConfigRoutes } from "./config-routes.ts";
import { FileThread } from "../files/file-thread.ts";

it("the configuration is shown with the lines of its keys, for which not every user is looked up", async () => {
  await using admin = await startTestAdmin();
  const user = { hashed_password: "ab".repeat(32), iterations: 4096, salt: "ab".repeat(16) };
  const asked: string[] = [];
  const control = {
    current: createConfig({ max_sessions: 7, scram_users: { ann: user } }),
    file: "akasa.yaml",
    lineOf: (path: readonly string[]): number => asked.push(path.join(".")),
    check: () => assert.fail("nobody asks for a check"),
    reload: () => assert.fail("nobody asks for a reload"),
  };
  const app = fastify();
  addConfigRoutes(app, { broker: admin.broker, control, clock: systemClock, thread: new FileThread(systemClock) });
  const answer: { readonly config: object; readonly lines: object } = (await app.inject("/config")).json();
  await app.close();
  assert.ok("scram_users" in answer.config && "max_sessions" in answer.lines);
  assert.deepEqual(
    asked.filter((name) => name.startsWith("scram_users")),
    ["scram_users"],
  );
});

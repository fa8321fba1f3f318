import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { type Logger, silentLogger } from "../../../foundation/base/mod.ts";
import { type ConfigSettings, createConfig } from "../../../foundation/config/mod.ts";
import { problemsInFiles } from "../settings/check-files.ts";

async function warningCount(settings: ConfigSettings): Promise<number> {
  const warnings: string[] = [];
  const logger: Logger = { ...silentLogger, warn: (message) => void warnings.push(message) };
  assert.deepEqual(await problemsInFiles(createConfig({ acl: { default: "deny" }, ...settings }), logger), []);
  return warnings.filter((message) => message.includes("can bypass access rules")).length;
}

type HookEntry = { module: string; options?: Record<string, unknown> };

const rule = (options: Record<string, unknown>): HookEntry => ({ module: "akasa:rule", options });

const rewrite = (to: string, action?: string): HookEntry => ({
  module: "akasa:topic-rewrite",
  options: { rules: [{ filter: "in/#", pattern: "in/(?<rest>.+)", to, action }] },
});

const folder = temporaryFolder("unchecked-targets");

function file(name: string, content: string): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

describe("the warning about unchecked topic rewrites", () => {
  for (const [name, hook, count] of [
    ["a topic from the payload", rule({ topic: "payload.to" }), 1],
    ["a topic from a property", rule({ topic: "properties.responseTopic" }), 1],
    ["a topic from the client identifier", rule({ topic: '"out/" + clientId' }), 1],
    ["a rule in its own file", rule({ file: file("rule.yaml", "topic: levels[1]\n") }), 1],
    ["a fixed topic", rule({ topic: '"payload/topic"', where: "payload.alarm" }), 0],
    ["a rule that keeps the topic", rule({ set: { from: "clientId" } }), 0],
    ["a rewrite with a group", rewrite("$1"), 1],
    ["a rewrite with a named group", rewrite("out/$<rest>"), 1],
    ["a rewrite with the client identifier", rewrite("out/%c"), 1],
    ["a rewrite to a fixed topic", rewrite("$events/out"), 0],
    ["a rewrite of subscriptions", rewrite("$1", "subscribe"), 0],
    ["delayed publishing", { module: "akasa:delayed-publish" }, 0],
    ["a beforePublish hook", { module: file("before.mjs", "export default { beforePublish() {} };") }, 1],
    ["another hook", { module: file("after.mjs", "export default { afterPublish() {} };") }, 0],
  ] as const) {
    it(`is ${count === 0 ? "not " : ""}logged for ${name}`, async () => {
      assert.equal(await warningCount({ hooks: [hook] }), count);
    });
  }

  const hooks = [rule({ topic: "payload.to" })];

  it("is not logged without access rules", async () => {
    assert.equal(await warningCount({ hooks, acl: {} }), 0);
  });

  it("is not logged if rewritten topics are checked", async () => {
    assert.equal(await warningCount({ hooks, acl: { default: "deny", check_rewritten_topics: true } }), 0);
  });
});

describe("the warning about flows that republish", () => {
  for (const [topic, count] of [
    ["payload.to", 1],
    ['"l" + payload.to', 1],
    ['"alerts/" + payload.to', 0],
    ['"alerts"', 0],
    ["topic", 0],
  ] as const) {
    it(`is ${count === 0 ? "not " : ""}logged for the topic ${topic}, even if rewritten topics are checked`, async () => {
      const flows_dir = temporaryFolder("unchecked-flows");
      writeFileSync(join(flows_dir, "copy.yaml"), JSON.stringify({ from: ["in/#"], to: { topic } }));
      assert.equal(await warningCount({ flows_dir, acl: { default: "deny", check_rewritten_topics: true } }), count);
    });
  }
});

import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { RawClient } from "../../kit/mod.ts";
import { scenario } from "../kit/scenario.ts";
import { ProblemSite } from "../problems/problem-site.ts";

async function start(site: ProblemSite, rule: object): Promise<void> {
  const rules_dir = join(site.folder, "rules");
  mkdirSync(rules_dir);
  site.write("rules/own.yaml", { filter: "own", on_error: "pass", ...rule });
  await site.start({ rules_dir });
}

/** Publishes to the rule's topic and then to another topic. Returns the topic that arrives first. */
async function firstTopic(site: ProblemSite): Promise<string> {
  using client = await RawClient.connected(site, 5);
  await client.subscribe("+");
  for (const topic of ["own", "other"]) client.publish(topic, "");
  return (await client.receive()).topic;
}

const guard = { decode: { protobuf: "a.proto" }, refuse_unless: "payload.n < 5" };

for (const [name, rule] of Object.entries({
  "a missing schema": guard,
  "a missing module": { wasm: "own.wasm" },
  "a missing model": { model: "own.model", input: "payload", drop_unless: "output[0] > 1" },
  "an invalid expression": { refuse_unless: "size >" },
})) {
  scenario(`a guard with ${name} stops only its own messages`, async () => {
    await using site = new ProblemSite();
    await start(site, rule);
    assert.equal(await firstTopic(site), "other");
    assert.match(await (await site.request("GET", "/status")).text(), /own: cannot be loaded/);
  });
}

scenario("a rule that cannot load and has no guard follows on_error: pass", async () => {
  await using site = new ProblemSite();
  await start(site, { model: "own.model", input: "payload", set: { score: "output" } });
  assert.equal(await firstTopic(site), "own");
});

scenario("a rule starts once its missing file is there", async () => {
  await using site = new ProblemSite();
  await start(site, guard);
  site.write("rules/a.proto", 'syntax = "proto3"; message A { int32 n = 1; }');
  await site.broker.reload();
  assert.equal(await firstTopic(site), "own");
});

scenario("a rule with a misspelled key prevents the start, because the key may be a guard", async () => {
  await using site = new ProblemSite();
  await assert.rejects(start(site, { refuse_unles: "false" }), { code: "hook_invalid" });
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { decideByRules, type EmqxRule, readEmqxAcl } from "./emqx-acl.ts";

const rule = { permission: "allow", action: "all", topic: "t" };

function rulesWith(fields: object): EmqxRule[] {
  return readEmqxAcl([{ ...rule, ...fields }], {})?.list ?? assert.fail();
}

for (const [mistake, acl] of Object.entries({
  "a string in place of the list": "",
  "an unknown permission": [{ ...rule, permission: "ignore" }],
  "an unknown action": [{ ...rule, action: "write" }],
  "a topic that is not a string": [{ ...rule, topic: 7 }],
})) {
  test(`an acl with ${mistake} is invalid`, () => {
    assert.equal(readEmqxAcl(acl, {}), null);
  });
}

test("a rule allows only its own action", () => {
  const rules = rulesWith({ action: "subscribe" });
  assert.equal(decideByRules(rules, "subscribe", "t"), "allow");
  assert.equal(decideByRules(rules, "publish", "t"), undefined);
});

test("a leading wildcard does not allow $SYS", () => {
  for (const topic of ["#", "+/uptime"])
    assert.equal(decideByRules(rulesWith({ topic }), "subscribe", "$SYS/uptime"), undefined);
});

test("a single-level wildcard does not allow a multi-level subscription", () => {
  assert.equal(decideByRules(rulesWith({ topic: "t/+" }), "subscribe", "t/#"), undefined);
});

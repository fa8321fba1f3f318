import assert from "node:assert/strict";
import { it } from "node:test";
import { mayPublishAnything } from "./may-publish.ts";
import { parseRules } from "./rule-file.ts";

const cases = [
  ["", "allow", true],
  ["", "deny", false],
  ["allow all # user=bob\nallow subscribe #", "deny", false],
  ["allow publish devices/%c/#", "deny", true],
  ["allow publish a client=pump address=10.0.0.0/8", "deny", true],
  ["deny publish # user=ann\nallow all a/+", "allow", false],
  ["deny publish # client=pump\nallow all a/+", "deny", true],
  ["user ann\ntopic read #", "deny", false],
] as const;

for (const [text, fallback, expected] of cases) {
  it(`ann ${expected ? "may" : "may not"} publish with ${JSON.stringify(text)} and the default ${fallback}`, () => {
    const rules = parseRules(text, "rules", { format: "auto", fallback });
    assert.equal(mayPublishAnything(rules, { userName: "ann" }, fallback), expected);
  });
}

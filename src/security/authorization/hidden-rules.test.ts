import assert from "node:assert/strict";
import { test } from "node:test";
import { findHiddenRules } from "./hidden-rules.ts";
import { parseRules } from "./rule-file.ts";

function hiddenIn(...lines: readonly string[]): string[] {
  const { items } = findHiddenRules(parseRules(lines.join("\n"), "rules", { format: "auto", fallback: null }));
  return items.map(
    ({ line, hiddenBy, before, isRedundant }) =>
      `${line} by ${hiddenBy.line}${before === null ? "" : ` before ${before}`}${isRedundant ? " redundant" : ""}`,
  );
}

const fleet = ["allow all meters/# user=backend", "allow all meters/%u/#", "deny all #"];

for (const [rule, expected] of [
  ["deny publish meters/meter-1/# user=meter-1", "4 by 2 before 2"],
  ["deny all # user=meter-1", "4 by 2 before 2"],
  ["deny publish meters/+/config", "4 by 2 before 2"],
  ["deny publish meters/%u/a user=meter-1 user=backend", "4 by 1 before 1"],
  ["allow subscribe $SYS/# user=backend", "4 by 3 before 3"],
  ["allow publish meters/a user=backend", "4 by 1 redundant"],
] as const) {
  test(`"${rule}" is hidden below the rules of a fleet`, () => assert.deepEqual(hiddenIn(...fleet, rule), [expected]));
}

for (const [wide, narrow] of [
  ["connect client=m*", "connect client=meter* client=m1"],
  ["connect address=192.0.2.0/24", "connect address=192.0.2.0/25"],
  ["connect group=a group=b", "connect group=b"],
  ["connect tenant=a", "connect tenant=a listener=ws"],
  ["connect", "connect anonymous"],
  ["publish a/%c", "publish a/x client=x"],
  ["publish a/+", "publish a/%u"],
  ["publish a/#", "publish a/+/#"],
  ["all a", "subscribe a"],
]) {
  test(`"${wide}" hides "${narrow}", but not the other way round`, () => {
    assert.deepEqual(hiddenIn(`allow ${wide}`, `deny ${narrow}`), ["2 by 1 before 1"]);
    assert.deepEqual(hiddenIn(`deny ${narrow}`, `allow ${wide}`), []);
  });
}

test("rules that take effect are not reported", () => {
  assert.deepEqual(hiddenIn(...fleet, "forbid all # user=meter-1", "deny connect user=meter-2"), []);
  assert.deepEqual(hiddenIn("allow all #", "deny all $SYS/#"), []);
  assert.deepEqual(hiddenIn("allow all a/%u", "deny all a/%c"), []);
});

test("several rules can hide a rule together", () => {
  assert.deepEqual(hiddenIn("allow publish a", "allow subscribe a", "deny all a"), ["3 by 1 before 1"]);
});

test("a permission is not moved above its exceptions", () => {
  assert.deepEqual(hiddenIn("deny all a/secret", "deny all #", "allow all a/#"), ["3 by 2 before 2"]);
});

test("no position helps against forbid, or against a denial in mosquitto's format", () => {
  assert.deepEqual(hiddenIn("allow all a", "forbid all #"), ["1 by 2"]);
  assert.deepEqual(hiddenIn("user ann", "topic read a", "topic deny #"), ["2 by 3"]);
});

test("a hidden rule is found among many rules for all clients", () => {
  const many = Array.from({ length: 300 }, (_, index) => `allow all t/${index}/#`);
  assert.deepEqual(hiddenIn(...many, "deny all t/7/+/#"), ["301 by 8 before 8"]);
});

import assert from "node:assert/strict";
import { it } from "node:test";
import { patchYaml } from "./patch-yaml.ts";
import { readYaml } from "./yaml-source.ts";

const text = `# Readings
from: ["a/#"] # all of a
steps:
  # only warm
  - where: payload.t > 20
  # rename
  - select: { c: payload.t }
to:
  table: old # the table
`;

it("a changed value keeps all comments and the style of the other values", () => {
  const { values } = readYaml(text);
  const expected = text.replace("old", "new").replace("{ c: payload.t }", "{c: payload.t}");
  assert.equal(patchYaml(text, { ...values, to: { table: "new" } }), expected);
  assert.equal(patchYaml(text, values), text);
});

it("a list item keeps its comment when another item is removed", () => {
  const patched = patchYaml(text, { ...readYaml(text).values, steps: [{ select: { c: "payload.t" } }] });
  assert.match(patched, /# rename\n {2}- select/);
  assert.doesNotMatch(patched, /where/);
});

it("the heading of a file survives the removal of its first key", () => {
  assert.match(patchYaml(text, { to: { table: "old" } }), /^# Readings\n/);
});

it("CRLF line endings stay", () => {
  assert.equal(patchYaml("a: 1 # one\r\nb: 2\r\n", { a: 1, b: 3 }), "a: 1 # one\r\nb: 3\r\n");
});

it("a change to an anchored value does not change its aliases", () => {
  const anchored = "a: &shared { n: 1 } # kept\nb: *shared\n";
  for (const values of [{ a: { n: 2 }, b: { n: 1 } }, { b: { n: 1 } }]) {
    assert.deepEqual(readYaml(patchYaml(anchored, values)).values, values);
  }
});

it("strings that look like other types stay strings", () => {
  const values = { a: "1", b: "true", c: "#", d: "'x'", e: "a: b", f: "********", g: "" };
  assert.deepEqual(readYaml(patchYaml("", values)).values, values);
});

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { configSchema, keyPaths } from "../src/config/mod.ts";
import { configJsonSchema, configReference } from "./config-reference.ts";

/** The words of a schema and of those in it; the names of keys, which may be any word, are not among them. */
function wordsOf(schema: unknown): Set<string> {
  const words = new Set<string>();
  const visit = (node: unknown): void => {
    if (typeof node !== "object" || node === null) return;
    for (const [word, value] of Object.entries(node)) {
      if (!Array.isArray(node)) words.add(word);
      for (const inner of word === "properties" ? Object.values(value as object) : [value]) visit(inner);
    }
  };
  visit(schema);
  return words;
}

describe("the schema of the configuration", () => {
  it("has a row for every key in the reference", () => {
    const reference = configReference();
    for (const path of keyPaths(configSchema))
      assert.ok(reference.includes(`| \`${path.join(".")}\` |`), path.join("."));
  });

  it("becomes a JSON Schema without custom keywords", () => {
    const schema = JSON.parse(configJsonSchema());
    const words = wordsOf(schema);
    for (const word of ["noEffect", "expects", "unit", "format", "several", "secret"])
      assert.ok(!words.has(word), word);
    assert.equal(schema.properties.max_allowed_qos.default, 2);
  });
});

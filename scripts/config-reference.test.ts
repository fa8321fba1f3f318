import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { configSchema, keyPaths } from "../src/foundation/config/mod.ts";
import { configJsonSchema, configReference, referenceKeys } from "./config-reference.ts";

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
  it("has a row for every key in the reference, or a row that names the section that describes it", () => {
    const reference = configReference();
    const shared = [...reference.matchAll(/^\| `(\S+)\.\*` .* As in `(\S+)`: (.*)/gm)];
    const isDescribed = (key: string): boolean =>
      reference.includes(`| \`${key}\` |`) ||
      shared.some(([, section = "", origin = "", names = ""]) => {
        const rest = key.slice(section.length);
        return (
          key.startsWith(`${section}.`) && names.includes(`\`${rest.split(".")[1]}\``) && isDescribed(origin + rest)
        );
      });
    for (const key of [...keyPaths(configSchema).map((path) => path.join(".")), ...referenceKeys()])
      assert.ok(isDescribed(key), key);
  });

  it("describes the keys that listeners share once", () => {
    assert.equal(configReference().match(/^\| `listeners\.\w+\.limits\.max_qos`/gm)?.length, 1);
  });

  it("marks a key without a default as required only if the schema requires it", () => {
    assert.deepEqual(configReference().match(/(?<=proxy_roles\.NUMBER\.)\w+(?=`.*\| required \|)/g), ["role"]);
  });

  it("lists the keys that a reload applies, and no key that needs a restart", () => {
    const [, section = ""] = configReference().split("## Reloadable keys");
    const keys = ["log_level", "listeners.mqtts", "acl.check_rewritten_topics", "listeners.http", "acl", "shards"];
    assert.deepEqual(
      keys.filter((key) => section.includes(`\`${key}\``)),
      keys.slice(0, 3),
    );
  });

  it("becomes a JSON Schema without custom keywords", () => {
    const schema = JSON.parse(configJsonSchema());
    const words = wordsOf(schema);
    for (const word of ["noEffect", "expects", "unit", "format", "several", "secret"])
      assert.ok(!words.has(word), word);
    assert.equal(schema.properties.max_allowed_qos.default, 2);
  });
});

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { variableOf, variables } from "./environment.ts";
import { isSection, keyAt } from "./key-schema.ts";
import { configSchema } from "./schema.ts";
import { keyPaths } from "./validate.ts";

describe("the schema of the configuration", () => {
  it("gives every key its own environment variable", () => {
    const settable = keyPaths(configSchema).filter((path) => {
      const key = keyAt(configSchema, path);
      return key !== undefined && !(isSection(key) && key.type === "object");
    });
    assert.equal(variables(configSchema).size, settable.length);
    assert.equal(variableOf(["listeners", "mqtt", "addr"]), "AKASA_LISTENERS_MQTT_ADDR");
  });

  it("says the unit in the name or in the schema of every number that has one", () => {
    for (const path of keyPaths(configSchema)) {
      const name = path.at(-1) ?? "";
      const unit = keyAt(configSchema, path)?.unit;
      if (name.endsWith("_seconds")) assert.equal(unit, "seconds", name);
      if (name.includes("_bytes")) assert.equal(unit, "bytes", name);
    }
  });
});

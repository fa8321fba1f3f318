import assert from "node:assert/strict";
import { it } from "node:test";
import { Check } from "typebox/schema";

import { fitsSchema } from "./fits-schema.ts";
import { keyAt } from "./key-schema.ts";
import { configSchema } from "./schema.ts";
import { keyPaths } from "./validate.ts";

/** Of every kind, and where keys have a limit, beside it. */
const samples: readonly unknown[] = [
  [null, true, false, 0, 1, -1, 2, 64, 65, 1.5, 65_535, 65_536, 4_294_967_295, 1e300, NaN, Infinity],
  ["", "a", "auto", "local", "memory", "Normal", "deny", "1.2", "a b", "0600", "9999", "https://a.example/x"],
  ["https://u:p@a.example", "\0", "x".repeat(65), "TLSv1.3", "cn", "/mqtt", "é", "😀"],
  [[], ["a"], [1], [{}], {}, { a: 1 }, [{ filter: "a/#", level: "memory" }], [{ filter: "a/#" }]],
].flat();

it("a configuration value is accepted if and only if JSON Schema accepts it", () => {
  const keys = keyPaths(configSchema).map((path) => [path.join("."), keyAt(configSchema, path)] as const);
  for (const [name, schema] of keys) {
    assert.ok(schema !== undefined);
    for (const value of [...samples, schema.default, schema.minimum, schema.maximum, ...(schema.enum ?? [])]) {
      assert.equal(fitsSchema(schema, value), Check(schema, value), `${name}: ${JSON.stringify(value)}`);
    }
  }
});

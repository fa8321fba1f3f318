import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { graphFactsOf } from "./model-graph.ts";

for (const [model, columns] of Object.entries({
  "sklearn-imputer": [true, true, true],
  "sklearn-columns": [true, false, true, false],
  "sliced-imputer": [false, true, true],
  label: [false, false],
})) {
  it(`${model} takes missing values only in the columns that it imputes`, () => {
    const bytes = readFileSync(join(import.meta.dirname, `../../../../test/fixtures/models/${model}.onnx`));
    assert.deepEqual([...graphFactsOf(bytes).handlesMissing.values()], [columns]);
  });
}

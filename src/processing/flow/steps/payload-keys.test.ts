import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";

import { temporaryFolder } from "../../../../test/kit/mod.ts";
import { FlowTrial } from "./flow-trial.ts";

const file = join(temporaryFolder("payload-keys"), "flow.yaml");

/** The output payloads for one message, as JSON. */
async function run(steps: readonly object[], text: string): Promise<string> {
  writeFileSync(file, JSON.stringify({ from: ["t"], steps, to: { topic: "'out'" } }));
  const trial = FlowTrial.open(file);
  const head = { topic: "t", qos: 1, retain: false, properties: {}, clientId: "c", at: 0 } as const;
  const { rows, problem } = await trial.run({ ...head, payload: Buffer.from(text) });
  trial.close();
  assert.equal(problem, null);
  return JSON.stringify(rows.map((row) => row["payload"]));
}

describe("a payload key that JavaScript objects also have", () => {
  for (const key of ["constructor", "__proto__", "prototype", "toString", "valueOf", "toJSON", "size", "length"]) {
    const inner = `{"${key}":2}`;
    const payload = `{"${key}":${inner},"list":[${inner}],"empty":{}}`;

    it(`is data in conditions: ${key}`, async () => {
      const steps = [
        `has(payload.${key}.${key}) && !has(payload.empty.${key})`,
        `payload.${key}.${key} == 2 && payload.list[0]["${key}"] == 2 && payload.?${key}.?${key}.hasValue()`,
        `"${key}" in payload && !("${key}" in payload.empty) && !payload.empty.?${key}.hasValue()`,
        `size(payload) == 3 && type(payload.${key}) == map && payload.exists(name, name == "${key}")`,
        `payload.${key} == ${inner} && payload.${key} in payload.list && payload.${key} != {"other": 2}`,
      ].map((where) => ({ where }));
      assert.equal(await run([...steps, { select: { n: "1" } }], payload), '[{"n":1}]');
    });

    it(`is data in results: ${key}`, async () => {
      const select = { item: "item", built: `{"${key}": item.${key}}`, all: `payload.list.map(x, x.${key})` };
      const steps = [{ for_each: "payload.list" }, { select }, { where: `built.${key} == 2` }];
      assert.equal(await run(steps, payload), `[{"item":${inner},"built":${inner},"all":[2]}]`);
    });
  }
});

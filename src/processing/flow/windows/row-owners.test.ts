// The columns that identify the rows of each sink, and the results that may share a row.
import assert from "node:assert/strict";
import { it } from "node:test";

import { WindowedFlow } from "../../../../test/fixtures/flow/windowed-flow.ts";
import { expressionsOf, rowKeyOf } from "../sinks/mod.ts";

const point = { measurement: "'air'", time: "at", tags: {}, fields: { n: "size(window)" }, all_fields: null };
const table = { table: "air", upsert: ["at"], values: { at: "at" }, all_fields: null };
const wide = { ...table, all_fields: "{topic: size(window)}" };
const only = (topic: string): string => `topic == '${topic}' ? dyn(size(window)) : null`;

for (const [name, system, target, deadLetters] of [
  ["the same fields of a point", "influxdb", point, 1],
  ["different fields of a point", "influxdb", { ...point, fields: { a: only("a"), b: only("b") } }, 0],
  ["a common field of a point", "influxdb", { ...point, fields: { ...point.fields, a: only("a") } }, 1],
  ["points with different tags", "influxdb", { ...point, tags: { room: "topic" } }, 0],
  ["different measurements", "influxdb", { ...point, measurement: "topic" }, 0],
  ["nulls in different columns", "postgresql", { ...table, values: { at: "at", a: only("a"), b: only("b") } }, 1],
  ["different keys of all_fields", "mysql", wide, 0],
  ["a common column beside all_fields", "mysql", { ...wide, values: { at: "at", n: "size(window)" } }, 1],
  ["their topic beside all_fields", "mysql", { ...wide, values: { at: "at", source: "topic" } }, 0],
  ["a key column in another case", "mysql", { ...table, upsert: ["AT"] }, 1],
  ["one key in all_fields", "postgresql", { ...table, upsert: ["at", "room"], all_fields: "{'room': 1, 'n': 1}" }, 1],
  [
    "two keys in all_fields",
    "postgresql",
    { ...table, upsert: ["at", "room"], all_fields: "{'room': topic, 'n': topic}" },
    0,
  ],
] as const) {
  it(`two topics that write ${name} give ${deadLetters} dead letters`, async () => {
    const sink = { rowKey: rowKeyOf(system, target), values: expressionsOf(system, target) };
    await using setup = new WindowedFlow([{ window: { seconds: 60 } }], "1", { sink });
    await setup.send([1], "a");
    await setup.send([2], "b");
    await setup.wait(130);
    assert.deepEqual([setup.rows.length, setup.flow.read().deadLetters], [2 - deadLetters, deadLetters]);
  });
}

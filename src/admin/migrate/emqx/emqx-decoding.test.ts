import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { deflateSync, gzipSync } from "node:zlib";

import { temporaryFolder } from "../../../../test/kit/mod.ts";
import { sparkplugPayload } from "../../../../test/kit/sparkplug.ts";
import { filterCovers, type TopicFilter, type TopicName } from "../../../foundation/protocol/mod.ts";
import { translateEmqxSql } from "./emqx-sql.ts";
import { FlowTrial } from "../../../processing/flow/mod.ts";

const folder = temporaryFolder("emqx-decoding");
const file = join(folder, "flow.yaml");
writeFileSync(
  join(folder, "plant.proto"),
  'syntax = "proto3"; message Tank { string name = 1; int32 level = 2; repeated int32 history = 3; }',
);

/** Runs the imported flow on the messages that its filters match. Returns the output payloads and the problems. */
async function run(sql: string, ...messages: (readonly [topic: string, payload: Buffer | string])[]): Promise<unknown> {
  const { filters, steps } = translateEmqxSql(sql);
  writeFileSync(file, JSON.stringify({ from: filters, steps, to: { topic: "'out'" } }));
  const trial = FlowTrial.open(file);
  const head = { qos: 0, retain: false, properties: {}, clientId: "c", at: 0 } as const;
  const results: unknown[] = [];
  for (const [topic, payload] of messages) {
    if (!filters.some((filter) => filterCovers(filter as TopicFilter, topic as TopicName))) continue;
    const { rows, problem } = await trial.run({ ...head, topic, payload: Buffer.from(payload) });
    results.push(...rows.map((row) => row["payload"]), ...(problem === null ? [] : ["dead letter"]));
  }
  trial.close();
  return results;
}

const json = '{"level":7,"list":[1,2]}';
const binary = Buffer.of(0xfb, 0xff);
/** Name "a", level 200, history 1 and 2. */
const tank = Buffer.from("0a016110c8011a020102", "hex");
const wrapped = (data: Buffer): string => JSON.stringify({ site: "north", data: data.toString("base64") });

describe("an imported EMQX rule that decodes", () => {
  for (const [fields, payload, expected] of [
    ["base64_decode(payload) AS x", btoa("on"), { x: "on" }],
    ["base64_decode(payload.data) AS x", wrapped(Buffer.from("25°C")), { x: "25°C" }],
    ["base64_decode(payload.missing) AS x", "{}", { x: null }],
    ["bin2hexstr(base64_decode(payload, 'urlsafe', 'no_padding')) AS x", "-_8", { x: "FBFF" }],
    ["base64_encode(payload) AS x, bytesize(payload) AS n", binary, { x: "+/8=", n: 2 }],
    ["payload, hexstr2bin('FBFF') AS x", binary, { payload: "+/8=", x: "+/8=" }],
    ["upper(gunzip(payload)) AS x", gzipSync("tür"), { x: "TÜR" }],
    ["map_get('level', json_decode(zip_uncompress(payload))) AS x", deflateSync(json), { x: 7 }],
    ["gunzip(base64_decode(payload.data)) AS d, d.level AS x", wrapped(gzipSync(json)), { d: json, x: 7 }],
    ["map_get('level', schema_decode('plant', payload, 'Tank')) AS x", tank, { x: 200 }],
    ["map_get('name', schema_decode('plant', gunzip(payload), 'Tank')) AS x", gzipSync(tank), { x: "a" }],
    [
      "payload.site, map_get('level', schema_decode('plant', base64_decode(payload.data), 'Tank')) AS x",
      wrapped(tank),
      { site: "north", x: 200 },
    ],
  ] as const) {
    it(`selects ${fields}`, async () => {
      assert.deepEqual(await run(`SELECT ${fields} FROM "t"`, ["t", payload]), [expected]);
    });
  }

  it("filters by a Protobuf field, keeps the payload, and continues after an invalid message", async () => {
    const sql = `SELECT schema_decode('plant', payload, 'Tank') AS tank, payload FROM "t" WHERE tank.level > 100`;
    assert.deepEqual(await run(sql, ["t", binary], ["t", Buffer.of(0x10, 1)], ["t", tank]), [
      "dead letter",
      { tank: { name: "a", level: 200, history: [1, 2] }, payload: tank.toString("base64") },
    ]);
  });

  it("splits a list in compressed JSON", async () => {
    const sql = 'FOREACH json_decode(gunzip(payload)) AS d, d.list DO item, d.level FROM "t"';
    assert.deepEqual(await run(sql, ["t", gzipSync(json)]), [
      { item: 1, level: 7 },
      { item: 2, level: 7 },
    ]);
  });

  it("splits a list in Protobuf", async () => {
    const sql = `FOREACH schema_decode('plant', payload, 'Tank') AS d, d.history DO item, d.name INCASE item > 1 FROM "t"`;
    assert.deepEqual(await run(sql, ["t", tank]), [{ item: 2, name: "a" }]);
  });

  it("reads Sparkplug metrics by EMQX's field names, with the aliases of births outside of FROM", async () => {
    const sql = `FOREACH spb_decode(payload) AS d, d.metrics AS m
      DO m.name, m.datatype, m.int_value, m.double_value, d.metrics[-1].double_value AS last
      FROM "spBv1.0/g/NDATA/+"`;
    const birth = sparkplugPayload(
      { name: "level", alias: 1, type: 3, int: 0 },
      { name: "flow", alias: 2, type: 10, double: 0 },
    );
    const data = sparkplugPayload({ alias: 1, int: 12 }, { alias: 2, double: 0.5 });
    assert.deepEqual(await run(sql, ["spBv1.0/g/NBIRTH/n", birth], ["spBv1.0/g/NDATA/n", data]), [
      { name: "level", datatype: 3, int_value: 12, double_value: null, last: 0.5 },
      { name: "flow", datatype: 10, int_value: null, double_value: 0.5, last: 0.5 },
    ]);
  });

  for (const [fields, reason] of [
    ["schema_decode('avro', payload)", /only for Protobuf/],
    ["schema_decode('../a', payload, 'A')", /only with a schema name/],
    ["schema_decode('a', payload, 'A'), schema_decode('a', payload, 'B')", /decodes other data/],
    ["spb_decode(payload.data)", /only for the whole payload/],
    ["spb_decode(payload), payload", /payload outside of spb_decode/],
    ["spb_decode(payload) AS d, d.metrics[1].dataset_value", /dataset_value has no equivalent/],
  ] as const) {
    it(`is rejected with a reason: ${fields}`, () => {
      assert.throws(() => translateEmqxSql(`SELECT ${fields} FROM "t"`), { name: "TranslationError", message: reason });
    });
  }
});

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";

import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";
import { RuleHooks } from "../rules/mod.ts";
import { RuleTrial } from "./rule-trial.ts";

const head = { topic: "a", qos: 1, retain: false, properties: {}, clientId: "c", userName: null, at: 0 } as const;

/** `{"t":21}` */
const cbor = Buffer.from("a1617415", "hex");

/** The published payload as Latin-1, or the kind of any other outcome. */
async function run(rule: object, payload: Buffer | string, file = "rule.yaml"): Promise<string> {
  const trial = await RuleTrial.ofExpressions(JSON.stringify(rule), file);
  const { outcome } = await trial.run({ ...head, payload: Buffer.from(payload) });
  return outcome.kind === "published" ? outcome.message.payload.toString("latin1") : outcome.kind;
}

describe("a rule with max_values", () => {
  const [small, large] = [3, 30].map((length) => JSON.stringify({ t: 1, list: Array.from({ length }, () => 0) }));
  const rules = [
    { refuse_unless: "payload.t == 1" },
    { where: "has(payload.t)", refuse_unless: "payload.t == 1" },
    { where: "payload.t == 1", refuse_unless: "size < 50", on_error: "pass" },
    { decode: "json", refuse_unless: "payload.t == 1", on_error: "pass" },
    { where: "raw.json().t == 1", refuse_unless: "size < 50" },
    { where: "text.decode('json').t == 1", refuse_unless: "size < 50" },
  ];
  for (const rule of rules) {
    it(`refuses a payload with more values: ${JSON.stringify(rule)}`, async () => {
      assert.equal(await run({ ...rule, max_values: 10 }, small ?? ""), small);
      assert.equal(await run({ ...rule, max_values: 10 }, large ?? ""), "refused");
    });
  }
});

describe("a rule with decode", () => {
  const cases = [
    ["leaves the payload unchanged", { refuse_unless: "payload.t == 21" }, cbor, cbor.toString("latin1")],
    ["converts the payload with select", { select: "payload" }, cbor, '{"t":21}'],
    ["converts the payload with set", { set: { half: "payload.t / 2" } }, cbor, '{"t":21,"half":10.5}'],
    ["refuses an undecodable message by default", { where: "payload.t > 1" }, "xy", "refused"],
    ["follows on_error", { select: "payload", on_error: "pass" }, "xy", "xy"],
    [
      "does not let an undecodable message bypass a condition",
      { drop_unless: true, on_error: "pass" },
      "xy",
      "dropped",
    ],
    ["ignores an undecodable message that where exempts", { where: "topic == 'b'" }, "xy", "xy"],
    ["applies max_text_bytes", { max_text_bytes: 3 }, cbor, "refused"],
  ] as const;
  for (const [name, rule, payload, expected] of cases) {
    it(name, async () => assert.equal(await run({ decode: "cbor", ...rule }, payload), expected));
  }

  it("reads only its own .proto file in a draft or an upload", async () => {
    const folder = temporaryFolder("rule-proto");
    const file = join(folder, "rule.yaml");
    for (const name of ["own", "other"]) {
      writeFileSync(join(folder, `${name}.proto`), 'syntax = "proto3"; message A { int32 a = 1; }');
    }
    const [own, other] = ["own", "other"].map((name) => ({ decode: { protobuf: `${name}.proto` }, select: "payload" }));
    writeFileSync(file, JSON.stringify(own));
    assert.equal(await run({ ...own }, "\x08\x01", file), '{"a":1}');
    const refusal = /other\.proto is not a \.proto file that this rule already uses/;
    await assert.rejects(run({ ...other }, "", file), refusal);
    const hooks = await RuleHooks.open({ file }, folder);
    await assert.rejects(hooks.change({ action: "replace", content: Buffer.from(JSON.stringify(other)) }), refusal);
    assert.equal(readFileSync(file, "utf8"), JSON.stringify(own));
  });
});

describe("a rule without decode", () => {
  it("reads JSON with NaN and trailing NULs, and writes valid JSON", async () => {
    const rule = { where: "payload.a == 1", set: { c: "payload.b" } };
    assert.equal(await run(rule, '{"a":1,"b":NaN}\0'), '{"a":1,"b":null,"c":null}');
  });

  it("still refuses a bare ON if it expects JSON", async () => {
    assert.equal(await run({ refuse_unless: "payload != null" }, "ON"), "refused");
  });

  it("reads numbers from bytes", async () => {
    const select = "[raw.at(0), raw.intBE(0, 2) / 10, raw.uintLE(0, 8), raw.floatLE(4, 4), raw.slice(6).hex(), isText]";
    const payload = Buffer.from("ff9b00006666aa41", "hex");
    assert.equal(await run({ select }, payload), `[255,-10.1,${payload.readBigUInt64LE()},21.3,"aa41",false]`);
  });

  it("fails on a range outside of the bytes", async () => {
    assert.equal(await run({ select: "raw.uintBE(1, 2)" }, "ab"), "refused");
  });

  it("decodes a member", async () => {
    const select = 'payload.data.decode("base64").decode("cbor").t';
    assert.equal(await run({ select }, JSON.stringify({ data: cbor.toString("base64") })), "21");
  });
});

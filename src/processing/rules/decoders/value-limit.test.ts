import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import fc from "fast-check";

import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { measureJson } from "../../../foundation/base/mod.ts";
import { plainValue } from "../expressions/plain-value.ts";
import { BirthTable } from "./birth-table.ts";
import { Decoder } from "./decoder.ts";
import { formatsOf } from "./formats.ts";
import { TooManyValues, ValueLimit } from "./value-limit.ts";

const directory = temporaryFolder("value-limit");
writeFileSync(
  join(directory, "a.proto"),
  `syntax = "proto3"; import "google/protobuf/any.proto"; import "google/protobuf/struct.proto";
  message A { repeated sint64 numbers = 1; map<string, A> named = 2; repeated google.protobuf.Any any = 3; }
  message Keys { map<string, Keys> inner = 1; }
  message Fields { int32 constructor = 1; string toString = 2; repeated int32 hasOwnProperty = 3; int32 toJSON = 4;
    map<string, int32> valueOf = 5; int32 then = 6; }`,
);

function decoded(format: unknown, payload: Uint8Array | string, valuesMax = 100, topic = "a"): unknown {
  const decoder = new Decoder(formatsOf(format), { directory, bytesMax: 1 << 24, limit: new ValueLimit(valuesMax) });
  const context = { topic, births: new BirthTable(), number: 1, at: 0, isRetry: false };
  return decoder.decode(Buffer.from(payload), context).value;
}

/** True if the error, or the error of a decoder that it wraps, is a {@link TooManyValues}. */
function isTooManyValues(error: unknown): boolean {
  return error instanceof TooManyValues || (error instanceof Error && error.cause instanceof TooManyValues);
}

const hex = (digits: string): Buffer => Buffer.from(digits, "hex");
const proto = (message: string): object => ({ protobuf: "a.proto", message });
const objects = (count: number): string => JSON.stringify(Array.from({ length: count }, () => ({})));

/** A length-delimited Protobuf field of less than 16 KiB. */
function field(number: number, ...parts: readonly (Buffer | string)[]): Buffer {
  const content = Buffer.concat(parts.map((part) => Buffer.from(part)));
  const tag = number < 16 ? [(number << 3) | 2] : [((number << 3) & 0x7f) | 0x82, number >> 4];
  return Buffer.concat([Buffer.of(...tag, (content.length & 0x7f) | 0x80, content.length >> 7), content]);
}

const times = (count: number, make: (index: number) => Buffer): Buffer =>
  Buffer.concat(Array.from({ length: count }, (_, index) => make(index)));

describe("max_values", () => {
  const cases: readonly (readonly [name: string, format: unknown, payloadOf: (count: number) => Buffer | string])[] = [
    ["JSON", "json", objects],
    ["JSON with NaN", "json", (count) => `[${"NaN,".repeat(count)}0]`],
    ["a chain", ["base64", "gzip", "json"], (count) => gzipSync(objects(count)).toString("base64")],
    ["CBOR", "cbor", (count) => hex(`9f${"a0".repeat(count)}ff`)],
    ["MessagePack", "msgpack", (count) => Buffer.concat([Buffer.of(0xdc, 0, count), hex("80".repeat(count))])],
    ["a packed Protobuf list", proto("A"), (count) => field(1, Buffer.alloc(count))],
    ["a Protobuf map", proto("A"), (count) => times(count, (index) => field(2, field(1, `k${index}`)))],
    [
      "the contents of all Any fields together",
      proto("A"),
      (count) => times(count / 5, () => field(3, field(1, "x/A"), field(2, hex("7800".repeat(5))))),
    ],
    ["Sparkplug metrics", "sparkplug", (count) => times(count, () => field(2, field(1, "a")))],
    ["a Sparkplug array", "sparkplug", (count) => field(2, field(1, "a"), hex("2016"), field(16, Buffer.alloc(count)))],
  ];
  for (const [name, format, payloadOf] of cases) {
    it(`applies to ${name}`, () => {
      assert.ok(decoded(format, payloadOf(10)));
      assert.throws(() => decoded(format, payloadOf(120)), isTooManyValues);
    });
  }

  it("applies to a Sparkplug STATE message", () => {
    assert.throws(() => decoded("sparkplug", `{"a":${objects(120)}}`, 100, "spBv1.0/STATE/h"), isTooManyValues);
  });

  it("applies to invalid JSON before it is repaired", () => {
    for (const token of ['""', "nan "]) assert.throws(() => decoded("json", token.repeat(120)), isTooManyValues);
  });

  it("counts exactly the values and keys of JSON", () => {
    const count = (value: unknown): number => {
      const inner = typeof value === "object" && value !== null ? Object.values(value) : [];
      return inner.reduce((sum: number, one) => sum + count(one), 1 + (Array.isArray(value) ? 0 : inner.length));
    };
    const property = fc.property(fc.jsonValue(), fc.nat(2), (value, indent) => {
      assert.equal(measureJson(JSON.stringify(value, null, indent), Infinity).values, count(value));
    });
    fc.assert(property, { seed: 20_261_227, numRuns: 200 });
  });
});

describe("keys that JavaScript treats specially", () => {
  const keys = ["constructor", "__proto__", "toString", "valueOf", "hasOwnProperty", "toJSON", "then", "length"];
  const sized = (head: number, key: string): Buffer => Buffer.concat([Buffer.of(head + key.length), Buffer.from(key)]);
  const nested = (head: Buffer, end: string): Buffer => Buffer.concat([head, head, hex(end)]);
  for (const key of [...keys, "$type", "0", "1000", "4294967294", "-1", ""]) {
    it(`are data in every format: "${key}"`, () => {
      const json = (format: unknown, payload: Buffer | string): string =>
        JSON.stringify(plainValue(decoded(format, payload)));
      const text = `{"${key}":{"${key}":{}}}`;
      assert.equal(json("json", text), text);
      const exact = `{"${key}":{"${key}":12345678901234567890}}`;
      assert.equal(json("json", exact), exact);
      assert.equal(json("cbor", nested(Buffer.concat([hex("a1"), sized(0x60, key)]), "a0")), text);
      assert.equal(json("msgpack", nested(Buffer.concat([hex("81"), sized(0xa0, key)]), "80")), text);
      const entry = (value: Buffer | string): Buffer => field(1, field(1, key), field(2, value));
      assert.equal(json(proto("Keys"), entry(entry(""))), `{"inner":{"${key}":{"inner":{"${key}":{"inner":{}}}}}}`);
      assert.equal(json(proto("google.protobuf.Struct"), entry(field(5, entry(field(5))))), text);
      const properties = field(9, field(1, key), field(2, hex("3801")));
      const sparkplug = json("sparkplug", field(2, field(1, key || "a"), properties, hex("7001")));
      assert.ok(sparkplug.endsWith(`"properties":{"${key}":true}}],"values":{"${key || "a"}":true}}`), sparkplug);
    });
  }

  it("are valid names of Protobuf fields", () => {
    const json = (payload: Buffer): string => JSON.stringify(plainValue(decoded(proto("Fields"), payload)));
    assert.equal(json(hex("")), '{"constructor":0,"toString":"","hasOwnProperty":[],"toJSON":0,"valueOf":{},"then":0}');
    assert.equal(
      json(Buffer.concat([hex("0801120161180220033004"), field(5, field(1, "k"), hex("1005"))])),
      '{"constructor":1,"toString":"a","hasOwnProperty":[2],"toJSON":3,"valueOf":{"k":5},"then":4}',
    );
  });
});

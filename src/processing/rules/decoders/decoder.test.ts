import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { encode as encodeMessagePack } from "@msgpack/msgpack";
import { encode as encodeCbor } from "cbor2";
import fc from "fast-check";
import protobuf from "protobufjs";

import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { errorSummary } from "../../../foundation/base/mod.ts";
import { plainValue } from "../expressions/plain-value.ts";
import { Decoder } from "./decoder.ts";
import { formatsOf } from "./formats.ts";

const seeded = { seed: 20_261_226, numRuns: 200 };

function decoderOf(format: unknown, directory = "."): Decoder {
  return new Decoder(formatsOf(format), { directory, bytesMax: 256 * 1024 });
}

function jsonOf(decoder: Decoder, payload: Uint8Array | string): string {
  return JSON.stringify(plainValue(decoder.decode(Buffer.from(payload)).value));
}

const json = (format: unknown, payload: Uint8Array | string): string => jsonOf(decoderOf(format), payload);
const hex = (digits: string): Buffer => Buffer.from(digits.replaceAll(" ", ""), "hex");

function folderWith(files: Readonly<Record<string, string>>): string {
  const folder = temporaryFolder("proto");
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  return folder;
}

describe("text formats", () => {
  const cases = [
    ["number", "\ufeff +021.50\r\n\0", "21.5"],
    ["number", "-.5", "-0.5"],
    ["number", "18446744073709551615", "18446744073709551615"],
    ["number", "nan", "null"],
    ["boolean", " On\n", "true"],
    ["boolean", "FALSE", "false"],
    ["plain", "off", "false"],
    ["plain", "1", "1"],
    ["plain", " offline ", '"offline"'],
    ["text", "42\0", '"42"'],
    [
      "json",
      '{"a":NaN,"b":[-Infinity,-nan,inf],"c":"NaN \\" nan"}\0\0',
      '{"a":null,"b":[null,null,null],"c":"NaN \\" nan"}',
    ],
    [["hex", "text"], "0x48 69", '"Hi"'],
    [["json", "base64", "text"], '"SGk"', '"Hi"'],
  ] as const;
  for (const [format, payload, expected] of cases) {
    it(`${String(format)} reads ${JSON.stringify(payload)}`, () => assert.equal(json(format, payload), expected));
  }

  it("rejects what is not in the format, and names the format", () => {
    const invalid = {
      number: "",
      boolean: "2",
      base64: "a$b=",
      hex: "abc",
      json: '{"a":nano}',
      gzip: "x",
      text: hex("ff"),
    };
    for (const [format, payload] of Object.entries(invalid)) {
      assert.throws(() => json(format, payload), new RegExp(`cannot decode ${format}: `));
    }
  });

  it("does not quote the payload in the summary of an error", () => {
    assert.throws(
      () => json("json", "secret"),
      (error) => errorSummary(error) === "cannot decode json: malformed data",
    );
  });

  it("stops decompressing at the size limit", () => {
    assert.throws(() => json("gzip", gzipSync(Buffer.alloc(300_000))), /larger than 262144 bytes/);
  });

  it("rejects an invalid list of formats", () => {
    for (const formats of [
      [],
      "xml",
      ["number", "json"],
      { protobuf: "/etc/hosts" },
      { protobuf: "a.proto", type: 1 },
    ]) {
      assert.throws(() => formatsOf(formats), TypeError);
    }
  });
});

describe("CBOR", () => {
  const cases = [
    ["a decimal fraction", "c4 82 21 19 6ab3", "273.15"],
    ["a long decimal fraction", "c4 82 22 3b 7fffffffffffffff", "-9223372036854775.808"],
    ["a bignum", "c2 49 010000000000000000", "18446744073709551616"],
    ["an epoch time", "c1 fb 41d452d9ec200000", '"2013-03-21T20:04:00.500Z"'],
    ["indefinite lengths", "bf 7f 6161 6162 ff 9f 01 f7 f9 7e00 ff ff", '{"ab":[1,null,null]}'],
    ["integer keys", "a2 01 02 20 03", '{"1":2,"-1":3}'],
    ["an unknown tag", "d8 64 01", '{"tag":100,"value":1}'],
    ["the key __proto__", "a1 69 5f5f70726f746f5f5f a1 6161 01", '{"__proto__":{"a":1}}'],
  ] as const;
  for (const [name, digits, expected] of cases)
    it(`reads ${name}`, () => assert.equal(json("cbor", hex(digits)), expected));

  it("rejects data that it would have to change or cut", () => {
    for (const digits of ["", "01 02", "82 01", "62 c328", "a2 01 00 6131 00", "9b ffffffffffffffff", "f0"]) {
      assert.throws(() => json("cbor", hex(digits)), /cannot decode cbor/, digits);
    }
  });

  it("limits the depth and the number of values", () => {
    for (const level of ["81", "c6", "9f", "a100"])
      assert.throws(() => json("cbor", hex(`${level.repeat(5000)}00`)), /depth/i);
    assert.throws(() => json("cbor", hex(`9f${"a0".repeat(40_000)}ff`)), /more than 32768 values/);
  });
});

describe("MessagePack", () => {
  it("keeps __proto__, integer keys, nanoseconds and unknown extensions", () => {
    const payload = hex("83 a9 5f5f70726f746f5f5f 81 a161 01  07 d7ff 1d6f3454 6955b900  a178 d405 01");
    const expected = '{"7":"2026-01-01T00:00:00.123456789Z","__proto__":{"a":1},"x":{"type":5,"data":"AQ=="}}';
    assert.equal(json("msgpack", payload), expected);
  });

  it("rejects data that it would have to change or cut", () => {
    for (const digits of ["", "01 02", "92 01", "a2 c328", "c1", "dd ffffffff", "82 01 00 a131 00"]) {
      assert.throws(() => json("msgpack", hex(digits)), /cannot decode msgpack/, digits);
    }
  });

  it("rejects nested arrays before it allocates them", () => {
    assert.throws(() => json("msgpack", hex("dcffff".repeat(80_000))), /nested more than 100 levels/);
  });
});

describe("Protobuf", () => {
  const files = {
    "plant/v1/reading.proto": `\ufeffsyntax = "proto3";\r\npackage plant;\r\nimport "plant/v1/unit.proto";\r
      import "google/protobuf/timestamp.proto"; import "google/protobuf/struct.proto";
      import "google/protobuf/wrappers.proto"; import "google/protobuf/duration.proto";
      import "google/protobuf/any.proto"; import "google/protobuf/descriptor.proto";
      message Reading {
        float air_temp = 1; Unit unit = 2; optional int32 level = 3; map<sint64, string> labels = 4;
        google.protobuf.Timestamp at = 5; google.protobuf.Struct extra = 6; google.protobuf.Int64Value count = 7;
        google.protobuf.Duration age = 8; google.protobuf.Any detail = 9; map<string, int32> tags = 10;
        oneof state { bool on = 11; string fault = 12; }
      }
      message Tree { Tree child = 1; repeated Reading readings = 2; }`,
    "plant/v1/unit.proto": 'syntax = "proto3"; package plant; enum Unit { CELSIUS = 0; KELVIN = 1; }',
  };
  const open = (message: string): Decoder =>
    decoderOf({ protobuf: "plant/v1/reading.proto", message }, folderWith(files));

  it("fills in the zero values that proto3 omits", () => {
    assert.equal(jsonOf(open("plant.Reading"), ""), '{"air_temp":0,"unit":"CELSIUS","labels":{},"tags":{}}');
  });

  it("reads enums, maps, oneofs and well-known types", () => {
    const fields = [
      "0d 6666aa41 1001 1800 2205 0801 120161",
      "2a0b 0880f2d6ca06 10959aef3a 3209 0a07 0a0161 1202 2001 3a00 4208 0801 1080cab5ee01",
      `4a0e 0a0c ${Buffer.from("x/plant.Tree").toString("hex")} 520d 0a09 5f5f70726f746f5f5f 1001 620178 5800`,
    ];
    const payload = hex(fields.join(""));
    assert.deepEqual(JSON.parse(jsonOf(open("Reading"), payload)), {
      air_temp: 21.3,
      unit: "KELVIN",
      level: 0,
      labels: { "-1": "a" },
      at: "2026-01-01T00:00:00.123456789Z",
      extra: { a: true },
      count: 0,
      age: "1.5s",
      detail: { "@type": "x/plant.Tree", value: { readings: [] } },
      tags: { ["__proto__"]: 1 },
      on: false,
    });
  });

  it("limits the number of values", () => {
    assert.throws(() => jsonOf(open("Tree"), hex("1200".repeat(10_000))), /more than 32768 values/);
    assert.throws(() => jsonOf(open("Tree"), hex("1200".repeat(100_000))), /more than 32768 values/);
  });

  it("lists the types if the message type is unknown", () => {
    assert.throws(() => open("Other"), /one of its message types: plant.Reading, plant.Tree/);
  });

  it("names a missing import", () => {
    const folder = folderWith({ "a.proto": 'syntax = "proto3"; import "absent-unit.proto";' });
    assert.throws(() => decoderOf({ protobuf: "a.proto" }, folder), /cannot find the imported file absent-unit.proto/);
  });

  it("reloads a changed file, and keeps the previous version while the file is invalid", () => {
    const folder = folderWith({ "a.proto": 'syntax = "proto3"; message A { int32 a = 1; }' });
    const decoder = decoderOf({ protobuf: "a.proto" }, folder);
    writeFileSync(join(folder, "a.proto"), "message {");
    assert.throws(() => decoder.refresh(), /a\.proto/);
    assert.equal(jsonOf(decoder, hex("0801")), '{"a":1}');
    writeFileSync(join(folder, "a.proto"), 'syntax = "proto3"; message A { int32 renamed = 1; }');
    decoder.refresh();
    assert.equal(jsonOf(decoder, hex("0801")), '{"renamed":1}');
  });
});

describe(`exact values (seed ${seeded.seed})`, () => {
  const schema =
    'syntax = "proto3"; message M { sint64 s = 1; uint64 u = 2; double d = 3; bytes b = 4; string t = 5; }';
  const type = protobuf.parse(schema).root.lookupType("M");
  const values = fc.record({
    s: fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n),
    u: fc.bigInt(0n, 2n ** 64n - 1n),
    d: fc.double({ noNaN: true, noDefaultInfinity: true }),
    b: fc.uint8Array(),
    t: fc.string({ unit: "binary" }),
  });
  type Values = typeof values extends fc.Arbitrary<infer Value> ? Value : never;
  const textOf = ({ s, u, d, b, t }: Values): string =>
    `{"s":${s},"u":${u},"d":${JSON.stringify(d)},"b":"${Buffer.from(b).toString("base64")}","t":${JSON.stringify(t)}}`;
  const cases: readonly (readonly [string, unknown, (value: Values) => Uint8Array | string])[] = [
    ["CBOR", "cbor", (value) => encodeCbor({ ...value })],
    ["MessagePack", "msgpack", (value) => encodeMessagePack(value, { useBigInt64: true, forceIntegerToFloat: true })],
    [
      "Protobuf",
      { protobuf: "m.proto" },
      (one) => type.encode(type.fromObject({ ...one, s: `${one.s}`, u: `${one.u}` })).finish(),
    ],
    ["base64, gzip and JSON", ["base64", "gzip", "json"], (value) => gzipSync(textOf(value)).toString("base64url")],
  ];
  for (const [name, format, encode] of cases) {
    it(`${name} keeps 64-bit integers, doubles, bytes and strings`, () => {
      const decoder = decoderOf(format, folderWith({ "m.proto": schema }));
      fc.assert(
        fc.property(values, (value) => assert.equal(jsonOf(decoder, encode(value)), textOf(value))),
        seeded,
      );
    });

    it(`${name} decodes arbitrary bytes to a JSON value, or reports an error`, () => {
      const decoder = decoderOf(format, folderWith({ "m.proto": schema }));
      const check = (bytes: Uint8Array): void => {
        try {
          jsonOf(decoder, bytes);
        } catch (error) {
          assert.match(errorSummary(error), /^cannot decode /);
        }
      };
      fc.assert(fc.property(fc.uint8Array({ maxLength: 12 }), check), { ...seeded, numRuns: 2000 });
    });
  }
});

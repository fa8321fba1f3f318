import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import fc from "fast-check";

import { sequencedPayload, sparkplugPayload, type TestMetric } from "../../../../test/kit/sparkplug.ts";
import { plainValue } from "../expressions/plain-value.ts";
import { birthLimits, BirthTable } from "./birth-table.ts";
import { Decoder } from "./decoder.ts";

const seeded = { seed: 20_261_226, numRuns: 200 };
const decoder = new Decoder(["sparkplug"], { directory: ".", bytesMax: 256 * 1024 });

interface Result {
  readonly metrics: readonly { readonly value: unknown }[];
  readonly values: unknown;
  readonly errors?: readonly string[];
}

/** Decodes a sequence of messages. Topics are relative to `spBv1.0/g/`. */
class Stream {
  births = new BirthTable([]);
  number = 0;
  at = 0;

  send(topic: string, payload: Buffer, retryOf?: number): Result {
    const order = {
      number: retryOf ?? ++this.number,
      at: this.at,
      mayBeOvertaken: true,
      isRetry: retryOf !== undefined,
      sequenceCheck: () => "all" as const,
    };
    const context = { ...order, topic: topic.includes("spBv1.0") ? topic : `spBv1.0/g/${topic}`, births: this.births };
    return plainValue(decoder.decode(payload, context).value) as Result;
  }

  birth(topic: string, name: string, ...more: readonly TestMetric[]): void {
    this.send(topic, sparkplugPayload({ name, alias: 1, type: 3, int: 0 }, ...more));
  }

  data(topic: string, retryOf?: number): unknown {
    return this.send(topic, sparkplugPayload({ alias: 1, int: -5 }), retryOf).values;
  }
}

function valueOf(type: number, value: TestMetric): string {
  const stream = new Stream();
  stream.send("NBIRTH/n", sparkplugPayload({ name: "m", alias: 2n ** 64n - 1n, type, isNull: true }));
  return JSON.stringify(
    stream.send("NDATA/n", sparkplugPayload({ alias: 2n ** 64n - 1n, ...value })).metrics[0]?.value,
  );
}

const hex = (digits: string): TestMetric => ({ bytes: Buffer.from(digits, "hex") });

describe("Sparkplug values", () => {
  const cases: readonly (readonly [string, number, TestMetric, string])[] = [
    ["Int8 in 8 bits", 1, { int: 0xe9 }, "-23"],
    ["Int8 in 32 bits", 1, { int: -23 }, "-23"],
    ["UInt32 in the 64-bit member", 7, { long: 4_294_967_295n }, "4294967295"],
    ["Float", 9, { float: 21.3 }, "21.3"],
    ["NaN", 10, { double: NaN }, "null"],
    ["false", 11, { boolean: false }, "false"],
    ["null", 3, { isNull: true }, "null"],
    ["DateTime", 13, { long: 1_767_225_600_123n }, '"2026-01-01T00:00:00.123Z"'],
    ["Bytes", 17, hex("ff00"), '"/wA="'],
    ["Int16Array", 23, hex("d08a3075"), "[-30000,30000]"],
    ["UInt64Array", 29, hex("ffffffffffffffff"), "[18446744073709551615]"],
    ["FloatArray", 30, hex("6666aa41"), "[21.3]"],
    ["BooleanArray", 32, hex("03000000a0"), "[true,false,true]"],
    ["StringArray", 33, hex("4100004200"), '["A","","B"]'],
    [
      "DataSet",
      16,
      { hex: "8a01 0c 120161 1801 2205 0a03 08ff01" },
      '{"columns":["a"],"types":["Int8"],"rows":[[-1]]}',
    ],
  ];
  for (const [name, type, value, expected] of cases)
    it(`reads ${name}`, () => assert.equal(valueOf(type, value), expected));

  it(`keeps integers of every type exact (seed ${seeded.seed})`, () => {
    const check = (type: number, bits: bigint): void => {
      const width = 8 << ((type - 1) % 4);
      const value = type <= 4 ? BigInt.asIntN(width, bits) : BigInt.asUintN(width, bits);
      assert.equal(valueOf(type, width === 64 ? { long: value } : { int: Number(value) }), String(value));
    };
    fc.assert(fc.property(fc.integer({ min: 1, max: 8 }), fc.bigInt(0n, 2n ** 64n - 1n), check), seeded);
  });

  it("rejects an integer whose sign is unknown, or that does not fit its type", () => {
    assert.throws(() => new Stream().send("NDATA/n", sparkplugPayload({ name: "m", int: -1 })), /no data type/);
    assert.throws(() => valueOf(1, { int: 300 }), /does not fit/);
  });

  it("takes the types of template members from the birth", () => {
    const stream = new Stream();
    stream.send(
      "NBIRTH/n",
      sparkplugPayload({ name: "t", alias: 1, type: 19, members: [{ name: "m", type: 2, int: 0 }] }),
    );
    const { metrics } = stream.send("NDATA/n", sparkplugPayload({ alias: 1, members: [{ name: "m", int: 0xffff }] }));
    assert.partialDeepStrictEqual(metrics, [{ name: "t", type: "Template", value: { values: { m: -1 } } }]);
  });

  it("reads the properties and the timestamp of a metric", () => {
    const metric = { name: "m", type: 10, double: 1, timestamp: 5, hex: "4a0a 0a0175 1205 080c 420156" };
    const { metrics } = new Stream().send("NDATA/n", sparkplugPayload(metric));
    const expected = {
      name: "m",
      type: "Double",
      timestamp: 5,
      value: 1,
      isHistorical: false,
      properties: { u: "V" },
    };
    assert.deepEqual(metrics, [expected]);
  });

  it("distinguishes absent fields from zero", () => {
    const stream = new Stream();
    stream.send("NBIRTH/n", sparkplugPayload({ name: "zero", alias: 0, type: 11 }, { name: "none", type: 11 }));
    const timestamp = Date.UTC(2026, 0, 1);
    assert.deepEqual(stream.send("NDATA/n", sparkplugPayload({ alias: 0, boolean: true })), {
      timestamp,
      seq: null,
      metrics: [{ name: "zero", alias: 0, type: "Boolean", timestamp, value: true, isHistorical: false }],
      values: { zero: true },
    });
    assert.throws(() => stream.send("NDATA/n", sparkplugPayload({ boolean: true })), /neither a name nor an alias/);
  });

  it("reads a compressed payload", () => {
    const body = gzipSync(sparkplugPayload({ name: "m", type: 12, string: "a" }));
    const payload = Buffer.concat([Buffer.from("\x22\x12SPBV1.0_COMPRESSED"), Buffer.from([0x2a, body.length]), body]);
    assert.deepEqual(new Stream().send("NDATA/n", payload).values, { m: "a" });
  });

  it("reads the STATE of a host application as a message without metrics", () => {
    const state = new Stream().send("spBv1.0/STATE/scada", Buffer.from('{"online":true,"timestamp":1}'));
    assert.deepEqual(state, { timestamp: 1, seq: null, online: true, metrics: [], values: {} });
  });
});

describe("Sparkplug aliases", () => {
  const session = (number: bigint): TestMetric => ({ name: "bdSeq", type: 4, long: number });

  it("apply only to the edge node or device whose birth defined them", () => {
    const stream = new Stream();
    stream.birth("NBIRTH/n", "node");
    stream.birth("DBIRTH/n/d", "device");
    assert.deepEqual([stream.data("NDATA/n"), stream.data("DDATA/n/d")], [{ node: -5 }, { device: -5 }]);
    for (const topic of ["NDATA/other", "DDATA/n/other", "site/spBv1.0/g/NDATA/n", "spBv1.0/h/NDATA/n"]) {
      assert.throws(() => stream.data(topic), /unknown alias, because no known birth preceded the message: 1/);
    }
  });

  it("of devices end with a new NBIRTH, but not with its retained copy", () => {
    const stream = new Stream();
    stream.birth("$sparkplug/certificates/spBv1.0/g/DBIRTH/n/d", "device");
    stream.birth("$sparkplug/certificates/spBv1.0/g/NBIRTH/n", "node");
    assert.deepEqual(stream.data("DDATA/n/d"), { device: -5 });
    stream.birth("NBIRTH/n", "node");
    assert.throws(() => stream.data("DDATA/n/d"), /unknown alias/);
  });

  it("end with the matching NDEATH, but not with the will of an earlier connection", () => {
    const stream = new Stream();
    stream.birth("NBIRTH/n", "a", session(8n));
    stream.send("NDEATH/n", sparkplugPayload(session(7n)));
    assert.deepEqual(stream.data("NDATA/n"), { a: -5 });
    stream.send("NDEATH/n", sparkplugPayload(session(8n)));
    assert.throws(() => stream.data("NDATA/n"), /unknown alias/);
  });

  it("end with an unreadable birth, also for a retry after the old birth has been repeated", () => {
    const stream = new Stream();
    stream.birth("NBIRTH/n", "a");
    assert.throws(() => stream.send("NBIRTH/n", Buffer.from([0x12, 0x7f])), /malformed/);
    assert.throws(() => stream.data("NDATA/n"), /unknown alias/);
    stream.birth("NBIRTH/n", "a");
    assert.throws(() => stream.data("NDATA/n", 3), /unknown alias/);
  });

  it("are not resolved if two metrics share one", () => {
    const stream = new Stream();
    stream.birth("NBIRTH/n", "a", { name: "b", alias: 1, type: 3, int: 0 });
    assert.throws(() => stream.data("NDATA/n"), /ambiguous alias/);
  });

  it(`never resolve a retry with another birth, even after a restore (seed ${seeded.seed})`, () => {
    const step = fc.constantFrom("a", "b", "data", "data", "node", "retry", "restore");
    const check = (steps: readonly string[]): void => {
      const stream = new Stream();
      const stored = new Map<string, string | null>();
      const sent: (() => void)[] = [];
      let current: string | null = null;
      for (const next of steps) {
        const number = stream.number + 1;
        const name: string | null = current;
        if (next === "restore") stream.births = new BirthTable([...stored]);
        else if (next === "retry") for (const retry of sent) retry();
        else if (next === "data") {
          if (name === null) assert.throws(() => stream.data("DDATA/n/d"), /unknown alias/);
          else assert.deepEqual(stream.data("DDATA/n/d"), { [name]: -5 });
          sent.push(() => {
            try {
              assert.deepEqual(stream.data("DDATA/n/d", number), { [name ?? ""]: -5 });
            } catch (error) {
              assert.match(String(error), /unknown alias/);
            }
          });
        } else {
          const topic = next === "node" ? "NBIRTH/n" : "DBIRTH/n/d";
          const payload = sparkplugPayload({ name: next, alias: 1, type: 3, int: 0 });
          stream.send(topic, payload);
          sent.push(() => void stream.send(topic, payload, number));
          current = next === "node" ? null : next;
        }
        for (const [key, json] of stream.births.takeChanges()) stored.set(key, json);
      }
    };
    fc.assert(fc.property(fc.array(step, { maxLength: 25, size: "max" }), check), seeded);
  });

  it("resolve a retry after any number of identical rebirths and one that differs", () => {
    const stream = new Stream();
    stream.birth("NBIRTH/n", "old");
    stream.data("NDATA/n");
    for (let count = 0; count < 20; count++) stream.birth("NBIRTH/n", "old");
    stream.birth("NBIRTH/n", "new");
    assert.deepEqual(stream.data("NDATA/n", 2), { old: -5 });
  });

  it("follow the arrival times of messages that were moved from another queue", () => {
    const stream = new Stream();
    const moved = 2 ** 40;
    stream.at = 2000;
    stream.birth("NBIRTH/n", "new");
    stream.at = 1000;
    stream.send("NBIRTH/n", sparkplugPayload({ name: "old", alias: 1, type: 3, int: 0 }), moved);
    assert.throws(() => stream.data("NDATA/n", moved + 1), /unknown alias/);
    stream.at = 3000;
    assert.deepEqual([stream.data("NDATA/n", moved + 2), stream.data("NDATA/n")], [{ new: -5 }, { new: -5 }]);
  });

  it("are not resolved with a different birth that has overtaken the message, nor ended by an overtaken death", () => {
    const stream = new Stream();
    stream.birth("NBIRTH/n", "old", session(0n));
    stream.at = 20;
    stream.birth("NBIRTH/n", "new", session(0n));
    stream.at = 10;
    assert.throws(() => stream.data("NDATA/n"), /unknown alias/);
    stream.send("NDEATH/n", sparkplugPayload(session(0n)));
    stream.at = 30;
    assert.deepEqual(stream.data("NDATA/n"), { new: -5 });
  });

  it("of the oldest births are forgotten when the table is full", () => {
    const table = new BirthTable();
    const order = { number: 1, at: 0, isRetry: false };
    for (let node = 0; node <= birthLimits.scopes; node++)
      table.define({ node: `g/${node}`, device: "" }, order, { metrics: [] });
    assert.equal(table.records().length, birthLimits.scopes);
    assert.equal(table.birthFor({ node: "g/0", device: "" }, order).metrics, null);
  });
});

describe("the seq of a Sparkplug edge node", () => {
  const born = (): Stream => {
    const stream = new Stream();
    stream.send("NBIRTH/n", sequencedPayload(0, [{ name: "a", alias: 1, type: 3, int: 0 }]));
    return stream;
  };
  const data = (stream: Stream, seq: number, int = 1): unknown =>
    stream.send("NDATA/n", sequencedPayload(seq, [{ alias: 1, int }])).values;

  const harmless: Readonly<Record<string, (index: number) => number>> = {
    "wraps after 255": (index) => index % 256,
    "counts beyond 255": (index) => index,
    "is always 0": () => 0,
  };
  for (const [name, seqOf] of Object.entries(harmless)) {
    it(`has no gap if it ${name}`, () => {
      const stream = born();
      for (let index = 1; index < 600; index++) assert.deepEqual(data(stream, seqOf(index), index), { a: index });
    });
  }

  it("has no gap if messages are redelivered, but if another message repeats a number", () => {
    const stream = born();
    for (const seq of [1, 2, 3, 2, 3, 4]) assert.deepEqual(data(stream, seq), { a: 1 });
    assert.throws(() => data(stream, 4, 950), /gap in seq/);
  });

  it("may start at any number, and is not affected by the late will of an earlier connection", () => {
    const stream = new Stream();
    stream.send("NBIRTH/n", sequencedPayload(200, [{ name: "a", alias: 1, type: 3, int: 0 }]));
    stream.send("NDEATH/n", sequencedPayload(0, [{ name: "bdSeq", type: 4, long: 7n }]));
    assert.deepEqual(data(stream, 201), { a: 1 });
  });

  it("has no gap after a malformed message", () => {
    const stream = born();
    assert.throws(() => stream.send("NDATA/n", Buffer.from([0x12, 0x7f])), /malformed/);
    assert.deepEqual(data(stream, 2), { a: 1 });
  });

  it("is shared with the devices, whose aliases a gap ends too", () => {
    const stream = born();
    const birth = (device: string, seq: number): unknown =>
      stream.send(`DBIRTH/n/${device}`, sequencedPayload(seq, [{ name: device, alias: 1, type: 3, int: 0 }]));
    birth("before", 1);
    birth("after", 3);
    assert.throws(() => stream.send("DDATA/n/before", sequencedPayload(4, [{ alias: 1, int: 1 }])), /gap in seq/);
    assert.deepEqual(stream.send("DDATA/n/after", sequencedPayload(5, [{ alias: 1, int: 1 }])).values, { after: 1 });
  });

  it("does not matter to a metric with a name", () => {
    assert.deepEqual(born().send("NDATA/n", sequencedPayload(9, [{ name: "a", int: -1 }])).values, { a: -1 });
  });

  it("survives a restore, and a retry from before the gap keeps its birth", () => {
    const stream = born();
    data(stream, 1);
    stream.births = new BirthTable(stream.births.takeChanges());
    assert.throws(() => data(stream, 3), /gap in seq/);
    assert.deepEqual(stream.data("NDATA/n", 2), { a: -5 });
  });
});

describe("a part of a Sparkplug message that cannot be read", () => {
  const text = (hexadecimal: string): TestMetric => ({ name: "m", type: 12, string: "v", hex: hexadecimal });
  const cases: readonly (readonly [string, TestMetric, object, RegExp])[] = [
    [
      "a Latin-1 property",
      text("4a14 0a0175 0a0176 1205 080c 4201b0 1205 080c 420156"),
      { properties: { v: "V" } },
      /^m: property: .*UTF-8/,
    ],
    ["a Latin-1 key", text("4a0a 0a01b0 1205 080c 420156"), { properties: {} }, /UTF-8/],
    ["a key without a value", text("4a03 0a0175"), { properties: {} }, /different numbers/],
    ["a property without a type", text("4a07 0a0175 1202 1801"), { properties: {} }, /no data type/],
    ["a repeated property", text("4a0a 0a0175 0a0175 1200 1200"), { properties: {} }, /duplicate/],
    ["a Latin-1 description", text("4205 1807 4201b0"), { metadata: { size: 7 } }, /^m: metadata: /],
  ];
  for (const [name, metric, details, error] of cases) {
    it(`is omitted: ${name}`, () => {
      const { metrics, errors } = new Stream().send("NBIRTH/n", sparkplugPayload(metric));
      const head = { name: "m", type: "String", timestamp: Date.UTC(2026, 0, 1), value: "v", isHistorical: false };
      assert.deepEqual(metrics, [{ ...head, ...details }]);
      assert.match(String(errors), error);
    });
  }

  it("is omitted: a Latin-1 value, also in a template, without affecting the alias", () => {
    const stream = new Stream();
    const unit = { name: "unit", alias: 1, type: 12, hex: "7a02b043" };
    const template = { name: "t", type: 19, members: [unit, { name: "m", type: 11, boolean: true }] };
    const { metrics, errors } = stream.send("NBIRTH/n", sparkplugPayload(unit, template));
    assert.partialDeepStrictEqual(metrics, [{ name: "t", value: { values: { m: true } } }]);
    assert.deepEqual(errors, ["unit: a string is not UTF-8", "unit: a string is not UTF-8"]);
    assert.deepEqual(stream.send("NDATA/n", sparkplugPayload({ alias: 1, string: "K" })).values, { unit: "K" });
  });
});

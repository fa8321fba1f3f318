// A message that counts as written is in the destination, unchanged. Every other message is a dead letter.

import assert from "node:assert/strict";
import type { DeclareTest } from "./driver-contract.ts";
import { batchOf, openWriter, type SystemKind, type ValueKind } from "./system-under-test.ts";

/** The JSON of `payload.value`, and what must be read back. Null: the message must become a dead letter. */
interface Sample {
  readonly json: string;
  readonly stored: string | null;
  /** The system may reject the message instead. */
  readonly isOptional?: boolean;
}

const texts: readonly Sample[] = [
  ...["", " padded ", "null", "NULL", "a,b=c d", `'"`, "back\\slash\\", "\\n", "a\nb\r\n", "\t", "ü€😀", "$1 ? {}"].map(
    (text) => ({ json: JSON.stringify(text), stored: text }),
  ),
  ...["a\0b", "\ud83d"].map((text) => ({ json: JSON.stringify(text), stored: text, isOptional: true })),
];

const integers: readonly Sample[] = [
  ...["0", "-9007199254740991"].map((digits) => ({ json: digits, stored: digits })),
  ...["9007199254740993", "1767225600123456789", "-9223372036854775807"].map((digits) => ({
    json: digits,
    stored: digits,
    isOptional: true,
  })),
];

const times: readonly Sample[] = [
  ...["1767225600", '"1767225600"', '"2026-01-01T00:00:00Z"', '"2025-12-31T19:00:00-05:00"'].map((json) => ({
    json,
    stored: "2026-01-01T00:00:00.000Z",
  })),
  ...[
    "1767225600.123",
    "1767225600123",
    "1767225600123000",
    "1767225600123000000",
    '"2026-01-01T05:30:00.123+05:30"',
  ].map((json) => ({ json, stored: "2026-01-01T00:00:00.123Z" })),
  // This hour does not exist in New York, and the next one occurs twice in Berlin.
  { json: '"2026-03-08T02:30:00Z"', stored: "2026-03-08T02:30:00.000Z" },
  { json: '"2026-10-25T02:30:00Z"', stored: "2026-10-25T02:30:00.000Z" },
  ...["0", "86400", "-1", "true", '""', '"now"', '"epoch"', '"01/02/2026"', '"2026-02-30T00:00:00Z"', "{}"].map(
    (json) => ({ json, stored: null }),
  ),
];

const samples: Readonly<Record<ValueKind, readonly Sample[]>> = { text: texts, integer: integers, time: times };

/** Declares the tests that compare values with what the real server returns. */
export function testValues(kind: SystemKind, test: DeclareTest): void {
  for (const valueKind of kind.valueKinds ?? []) {
    test(`stores each ${valueKind} unchanged or makes it a dead letter`, async (running) => {
      assert.ok(running.valueStore !== undefined);
      const { target, read } = await running.valueStore(valueKind);
      await using opened = openWriter(kind.name, { connection: running.connection, target });
      const payloads = samples[valueKind].map(({ json }, index) => `{"index":${index},"value":${json}}`);
      const { written, dead } = await opened.writer.write(batchOf(payloads, 1));
      const rejected = new Set(dead.map(({ index }) => index));
      const expected = new Map<number, string>();
      for (const [index, { stored, isOptional = false }] of samples[valueKind].entries()) {
        if (stored !== null && !(isOptional && rejected.has(index))) expected.set(index, stored);
      }
      assert.deepEqual(await read(), expected);
      assert.deepEqual([written, dead.length], [expected.size, payloads.length - expected.size]);
    });
  }
}

/** Reads back JSON lines of the form that {@link testValues} publishes, without rounding their numbers. */
export function valuesInJson(lines: readonly string[]): ReadonlyMap<number, string> {
  const exact = (_key: string, value: unknown, context?: { readonly source?: string }): unknown =>
    typeof value === "number" ? context?.source : value;
  const parsed = lines.map((line) => JSON.parse(line, exact) as { index: string; value: string });
  return new Map(parsed.map(({ index, value }) => [Number(index), value]));
}

// Random JSON objects with odd keys and changing types, for the tests that every value of `all_fields` is either stored
// exactly or reported. The checks know nothing about how a sink names its columns.

import assert from "node:assert/strict";
import fc from "fast-check";

/** Printed in the names of the tests. */
export const readingsSeed = 20_261_227;

/** A value that is not a map with keys. `text` is the string itself, or else the value as JSON. */
export interface Leaf {
  readonly type: "number" | "string" | "boolean" | "json";
  readonly text: string;
}

/** A payload, and its values that are not null. */
export interface Reading {
  readonly json: string;
  readonly leaves: readonly Leaf[];
}

/** Keys that databases reserve, confuse, or cannot take. */
const oddKeys = [
  ["xmin", "ctid", "DB_ROW_ID", "akasa_id", "akasa_at", "time", "time_", "select", "PRIMARY", "__proto__"],
  ["t", "T", "t_", "t__text", "t_x", "é", "e", "", " ", "a ", "a,b=c", "`\"'?", "\\", "a\nb", "\0", "\ud800", "😀"],
  ["k".repeat(63), "k".repeat(64), "温".repeat(30)],
].flat();

const integers = fc.oneof(fc.integer({ min: -2, max: 2 }), fc.bigInt({ min: -(2n ** 65n), max: 2n ** 65n }));
const numberTexts = fc.oneof(
  integers.map(String),
  // JSON has no negative zero.
  fc.double({ noNaN: true, noDefaultInfinity: true }).map((value) => String(value + 0)),
  fc.integer({ min: -9999, max: 9999 }).map((value) => String(value / 100)),
  fc.constantFrom("0.12345678901234567890123", "21.50", "1e21", "9007199254740993"),
);
const strings = fc.oneof(
  fc.constantFrom(
    "",
    "0017",
    "17",
    "1.10",
    "1e3",
    "+1",
    " 1",
    "-0",
    "0x1F",
    "NaN",
    "true",
    "null",
    "[1]",
    "a\\",
    "a\0",
  ),
  fc.constantFrom("previous", "ON", "2026-01-01", "trailing ", "line\nbreak", "\udc00"),
  fc.string({ unit: "grapheme", maxLength: 5 }),
);
const lists = fc.array(fc.oneof(fc.nat(99), fc.boolean(), fc.constantFrom("a", "0017", null)), { maxLength: 3 });

const leaf = (type: Leaf["type"], text: string): Reading => ({
  json: type === "string" ? JSON.stringify(text) : text,
  leaves: [{ type, text }],
});

const scalars: fc.Arbitrary<Reading> = fc.oneof(
  { weight: 4, arbitrary: numberTexts.map((text) => leaf("number", text)) },
  { weight: 4, arbitrary: strings.map((text) => leaf("string", text)) },
  fc.boolean().map((value) => leaf("boolean", String(value))),
  fc.oneof(lists, fc.constant({})).map((value) => leaf("json", JSON.stringify(value))),
  fc.constant({ json: "null", leaves: [] }),
);

function objectOf(entries: readonly (readonly [key: string, value: Reading])[]): Reading {
  return {
    json: `{${entries.map(([key, { json }]) => `${JSON.stringify(key)}:${json}`).join(",")}}`,
    leaves: entries.flatMap(([, { leaves }]) => leaves),
  };
}

/** The readings of one table. They share a few keys, so that each key changes its type often. */
export function randomReadings(round: number, count: number): readonly Reading[] {
  const seed = readingsSeed + round;
  const randomKeys = fc.sample(fc.string({ unit: "binary", maxLength: 4 }), { seed, numRuns: 3 });
  const keys = [...new Set([...oddKeys.filter((_, index) => (index + round) % 3 !== 0), ...randomKeys])];
  const nested = scalars.map((value) => objectOf([["x", value]]));
  const entry = fc.tuple(fc.constantFrom(...keys), fc.oneof({ weight: 9, arbitrary: scalars }, nested));
  const entries = fc.uniqueArray(entry, { minLength: 1, maxLength: 4, selector: ([key]) => key });
  return fc.sample(entries.map(objectOf), { seed, numRuns: count });
}

/** True if two decimal notations have the same value. */
export function isSameNumber(one: string, other: string): boolean {
  const normalized = (text: string): string => {
    const match = /^(-?)(\d+)(?:\.(\d+))?(?:e([+-]?\d+))?$/i.exec(text);
    if (match === null) return text;
    const [, sign = "", whole = "", fraction = "", exponent = "0"] = match;
    const digits = (whole + fraction).replace(/^0+/, "");
    const significant = digits.replace(/0+$/, "");
    const scale = Number(exponent) - fraction.length + digits.length - significant.length;
    return significant === "" ? "0" : `${sign}${significant}e${scale}`;
  };
  return normalized(one) === normalized(other);
}

/** True if a text column or string field has the value. */
export function isSameText({ type, text }: Leaf, stored: string): boolean {
  return type === "number" ? isSameNumber(text, stored) : text === stored;
}

/**
 * Asserts that a reading is either reported and absent, or stored with one cell for each value.
 * @param cells the stored values that are not null; undefined if there is no row
 */
export function assertStoredOrReported<Cell>(
  { json, leaves }: Reading,
  { cells, reason }: { readonly cells: readonly Cell[] | undefined; readonly reason: string | undefined },
  isExact: (leaf: Leaf, cell: Cell) => boolean,
): void {
  const matches = ([first, ...others]: readonly Leaf[], left: readonly Cell[]): boolean =>
    first === undefined
      ? left.length === 0
      : left.some((cell, index) => isExact(first, cell) && matches(others, left.toSpliced(index, 1)));
  const found = `${json} is stored as ${JSON.stringify(cells)}`;
  if (reason === undefined) assert.ok(cells !== undefined && matches(leaves, cells), found);
  else assert.equal(cells, undefined, `${found}, and is also a dead letter: ${reason}`);
}

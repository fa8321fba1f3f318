/** Interprets the values of Sparkplug B by their data type. */
import {
  bufferOf,
  doubleValue,
  floatValue,
  integerValue,
  mapValue,
  timestampValue,
  undecodable,
} from "./decoded-value.ts";
import { bitsOf } from "./protobuf.ts";
import { type SparkplugProblems, textOf } from "./sparkplug-problems.ts";
import type { WireDataSet, WireProperties, WireValue } from "./sparkplug-schema.ts";

const integers = ["Int8", "Int16", "Int32", "Int64", "UInt8", "UInt16", "UInt32", "UInt64"];
const elements = [...integers, "Float", "Double", "Boolean", "String", "DateTime"];
const others = ["Text", "UUID", "DataSet", "Bytes", "File", "Template", "PropertySet", "PropertySetList"];
const typeNames: readonly string[] = ["Unknown", ...elements, ...others, ...elements.map((name) => `${name}Array`)];

/** The name of a data type number. */
export function typeNameOf(type: number): string {
  return typeNames[type] ?? "Unknown";
}

/** Returns null for a value that is null or absent. */
export function valueOf(value: WireValue, type: number): unknown {
  if (value.isNull === true) return null;
  const name = typeNameOf(type);
  switch (value.member ?? "") {
    case "intValue":
      // Without this, a negative Int64 in the 32-bit member would become a large positive number.
      return integerAs(name, BigInt(name === "Int64" ? value.intValue | 0 : value.intValue));
    case "longValue":
      return integerAs(name, bitsOf(value.longValue));
    case "floatValue":
      return floatValue(value.floatValue);
    case "doubleValue":
      return doubleValue(value.doubleValue);
    case "booleanValue":
      return value.booleanValue;
    case "stringValue":
      return textOf(value.stringValue);
    case "bytesValue":
      return bytesAs(name, bufferOf(value.bytesValue));
    default:
      return null;
  }
}

/** Leaves out the properties that cannot be read. */
export function propertiesOf({ keys, values }: WireProperties, problems: SparkplugProblems): Record<string, unknown> {
  const [pairs = []] = problems.attempt("property", () => {
    if (keys.length !== values.length) throw undecodable("a property set has different numbers of keys and values");
    return values;
  });
  const entries = pairs.flatMap((value, index) =>
    problems.attempt("property", (): [string, unknown] => [
      textOf(keys[index] as Uint8Array),
      propertyOf(value, problems),
    ]),
  );
  return uniqueEntries(entries, "property", problems);
}

function propertyOf(value: WireProperties["values"][number], problems: SparkplugProblems): unknown {
  if (value.isNull === true) return null;
  if (value.member === "set") return propertiesOf(value.set, problems);
  if (value.member === "setList") return value.setList.sets.map((set) => propertiesOf(set, problems));
  return valueOf(value, value.type);
}

/** Creates a map without the keys that occur several times. */
export function uniqueEntries(
  entries: readonly (readonly [string, unknown])[],
  part: "property" | "parameter",
  problems: SparkplugProblems,
): Record<string, unknown> {
  const groups = Array.from(Map.groupBy(entries, ([key]) => key).values());
  return mapValue(groups.flatMap((group) => problems.attempt(part, () => Object.entries(mapValue(group))).flat()));
}

/** Rows are lists, because repeating long column names in each row would multiply the size. */
export function dataSetOf({ columns, types, rows }: WireDataSet): Record<string, unknown> {
  return {
    columns: columns.map(textOf),
    types: types.map(typeNameOf),
    rows: rows.map(({ cells }) => cells.map((cell, index) => valueOf(cell, types[index] ?? 0))),
  };
}

function bitsOfType(name: string): number {
  return Number(/^U?Int(\d+)$/.exec(name)?.[1] ?? 0);
}

/** The error for an integer without a data type. */
export function untypedInteger(): TypeError {
  return undecodable("an integer has no data type, so its sign is unknown; no birth defines it");
}

/** Signed integers are sent in unsigned fields, in two's complement of their own width or sign-extended. */
function integerAs(name: string, bits: bigint): unknown {
  if (name === "DateTime") return dateTimeOf(bits);
  if (name === "Unknown") throw untypedInteger();
  const width = bitsOfType(name);
  if (width === 0) throw undecodable("an integer value does not match its data type", name);
  if (name.startsWith("U")) return integerValue(bits);
  const signed = BigInt.asIntN(width, bits);
  if (![width, 32, 64].some((sent) => BigInt.asUintN(sent, signed) === BigInt.asUintN(64, bits))) {
    throw undecodable("an integer value does not fit its data type", name);
  }
  return integerValue(signed);
}

function dateTimeOf(bits: bigint): string {
  const milliseconds = Number(BigInt.asIntN(64, bits));
  const seconds = Math.floor(milliseconds / 1000);
  return timestampValue(seconds, (milliseconds - seconds * 1000) * 1e6);
}

/** The bytes of one array element; for strings, the minimum. */
function sizeOf(element: string): number {
  if (element === "Boolean") return 1 / 8;
  if (element === "String") return 1;
  return element === "Float" ? 4 : bitsOfType(element) / 8 || 8;
}

/** An upper bound for the number of elements; 0 if the value is not an array. */
export function arrayLengthMaxOf({ member, bytesValue }: WireValue, type: number): number {
  const name = typeNameOf(type);
  return member === "bytesValue" && name.endsWith("Array") ? bytesValue.length / sizeOf(name.slice(0, -5)) : 0;
}

/** The number of elements, without decoding them; 0 if the value is not an array. */
export function arrayLengthOf(value: WireValue, type: number): number {
  const lengthMax = arrayLengthMaxOf(value, type);
  if (lengthMax === 0) return 0;
  const [name, bytes] = [typeNameOf(type), bufferOf(value.bytesValue)];
  if (name === "StringArray") return bytes.reduce((count, byte) => count + Number(byte === 0), 0);
  return name === "BooleanArray" && bytes.length >= 4 ? Math.min(lengthMax, bytes.readUInt32LE(0)) : lengthMax;
}

function bytesAs(name: string, bytes: Buffer): unknown {
  if (!name.endsWith("Array")) return bytes;
  const element = name.slice(0, -"Array".length);
  if (element === "Boolean") return booleansIn(bytes);
  if (element === "String") return stringsIn(bytes);
  const size = sizeOf(element);
  if (bytes.length % size !== 0) throw undecodable("an array is truncated", name);
  return Array.from({ length: bytes.length / size }, (_, index) => {
    const at = index * size;
    if (element === "Float") return floatValue(bytes.readFloatLE(at));
    if (element === "Double") return doubleValue(bytes.readDoubleLE(at));
    if (size === 8) return integerAs(element, bytes.readBigUInt64LE(at));
    return element.startsWith("U") ? bytes.readUIntLE(at, size) : bytes.readIntLE(at, size);
  });
}

/** A little-endian count, followed by the bits, most significant first. */
function booleansIn(bytes: Buffer): boolean[] {
  const length = bytes.length < 4 ? Infinity : bytes.readUInt32LE(0);
  if (length > (bytes.length - 4) * 8) throw undecodable("an array is truncated", "BooleanArray");
  return Array.from({ length }, (_, index) => (bytes.readUInt8(4 + (index >> 3)) & (0x80 >> (index & 7))) !== 0);
}

/** Each string ends with NUL. */
function stringsIn(bytes: Buffer): string[] {
  return bytes.length === 0 ? [] : textOf(bytes).replace(/\0$/, "").split("\0");
}

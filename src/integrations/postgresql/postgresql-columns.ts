import {
  boundedText,
  type ColumnEncoder,
  fixedPoint,
  floatingPoint,
  timeOfDay,
  timestamp,
  unchecked,
  Unstorable,
} from "../fields/column-encoders.ts";
import type { ColumnKind, NewColumnType } from "../sql/table-layout.ts";

/** The types of the columns that `create` adds. */
export const postgresqlTypes: Readonly<Record<NewColumnType, string>> = {
  boolean: "boolean",
  integer: "bigint",
  double: "double precision",
  wideInteger: "numeric",
  decimal: "numeric",
  text: "text",
  time: "timestamptz",
  bytes: "bytea",
  json: "jsonb",
};

/**
 * Classifies a PostgreSQL column.
 * @param type as `format_type` prints it
 * @param category its `pg_type.typcategory`
 */
export function postgresqlKind(type: string, category: string): ColumnKind {
  if (type === "json" || type === "jsonb") return "json";
  if (type === "bytea") return "bytes";
  if (type === "boolean") return "boolean";
  if (type === "date" || type.startsWith("timestamp")) return "time";
  if (category === "N") return "number";
  return category === "S" ? "text" : "other";
}

/** A time with a named zone. Only the server knows the zone, and no session setting changes the result. */
const namedZonePatterns: readonly RegExp[] = [
  /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d(?::\d\d(?:\.\d{1,6})?)? [A-Za-z]+\/[\w/+-]+$/,
  /^(?:[A-Z][a-z]{2}, )?\d\d? [A-Z][a-z]{2} \d{4} \d\d:\d\d:\d\d (?:GMT|UTC|[+-]\d{4})$/,
];

/**
 * Returns the encoder for a PostgreSQL column.
 * @param type as `format_type` prints it, such as `numeric(5,2)` or `timestamp(3) with time zone`
 */
export function postgresqlEncoder(type: string): ColumnEncoder {
  const [modifier = "", first, second = "0"] = /\((\d+)(?:,(-?\d+))?\)/.exec(type) ?? [];
  const size = first === undefined ? null : Number(first);
  switch (type.replace(modifier, "")) {
    case "smallint":
    case "integer":
    case "bigint":
      return fixedPoint(0);
    case "numeric":
      return size === null ? unchecked : fixedPoint(Number(second));
    case "money":
      return fixedPoint(2);
    case "real":
      return floatingPoint(32);
    case "double precision":
      return floatingPoint(64);
    case "date":
      return timestamp({ precision: "date", zone: "" });
    case "timestamp without time zone":
      return timestamp({ precision: size ?? 6, zone: "" });
    case "timestamp with time zone":
      return zonedTimestamp(size ?? 6);
    case "time without time zone":
    case "time with time zone":
    case "interval":
      return timeOfDay(size ?? 6);
    case "character":
    case "character varying":
      return size === null ? unchecked : boundedText(size);
    case "name":
      return boundedBytes(63);
    case '"char"':
      return boundedBytes(1);
    case "bytea":
      // The server would interpret the backslashes of a string.
      return (value) => (typeof value === "string" ? Buffer.from(value) : value);
    default:
      return unchecked;
  }
}

function zonedTimestamp(precision: number): ColumnEncoder {
  const encode = timestamp({ precision, zone: "Z" });
  const checkPrecision = timeOfDay(precision);
  return (value) => {
    const hasNamedZone = typeof value === "string" && namedZonePatterns.some((pattern) => pattern.test(value));
    return hasNamedZone ? checkPrecision(value) : encode(value);
  };
}

function boundedBytes(bytesMax: number): ColumnEncoder {
  const tooLong = new Unstorable(`the text is too long: the column stores ${bytesMax} bytes`);
  return (value) => (value !== null && Buffer.byteLength(String(value)) > bytesMax ? tooLong : value);
}

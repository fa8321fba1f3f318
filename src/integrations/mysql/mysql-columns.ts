import { ExactTime } from "../../sink.ts";
import {
  type ColumnEncoder,
  fixedPoint,
  floatingPoint,
  integerDigits,
  type SqlValue,
  timeOfDay,
  timestamp,
  unchecked,
  Unstorable,
} from "../fields/column-encoders.ts";
import type { ColumnKind, NewColumnType } from "../sql/table-layout.ts";

/** The types of the columns that `create` adds. */
export const mysqlTypes: Readonly<Record<NewColumnType, string>> = {
  boolean: "BOOLEAN",
  integer: "BIGINT",
  double: "DOUBLE",
  wideInteger: "DECIMAL(65,0)",
  decimal: "DECIMAL(65,30)",
  text: "LONGTEXT CHARACTER SET utf8mb4",
  time: "DATETIME(6)",
  bytes: "LONGBLOB",
  json: "JSON",
};

const kinds: readonly (readonly [type: RegExp, kind: ColumnKind])[] = [
  [/^tinyint\(1\)/, "boolean"],
  [/^(?:(?:tiny|small|medium|big)?int|decimal|float|double)\b/, "number"],
  [/^(?:(?:var)?char|\w*text)\b/, "text"],
  [/^(?:date|datetime|timestamp)\b/, "time"],
  [/^json\b/, "json"],
  // The server reads these types from a binary string.
  [/^(?:(?:var)?binary|\w*blob|bit|uuid|inet[46]|vector|geom\w+|\w*(?:point|linestring|polygon))\b/, "bytes"],
];

/** Classifies a MySQL or MariaDB column. @param type as `SHOW COLUMNS` prints it */
export function mysqlKind(type: string): ColumnKind {
  return kinds.find(([pattern]) => pattern.test(type))?.[1] ?? "other";
}

/** A row of `SHOW COLUMNS`. */
export interface MysqlColumn {
  /** Such as `decimal(5,2) unsigned`. */
  readonly type: string;
  readonly isNullable: boolean;
}

/** Returns the encoder for a MySQL or MariaDB column. */
export function mysqlEncoder({ type, isNullable }: MysqlColumn): ColumnEncoder {
  const [, name = "", size = "0", scale] = /^(\w+)(?:\((\d+)(?:,(\d+))?\))?/.exec(type) ?? [];
  switch (name) {
    case "tinyint":
    case "smallint":
    case "mediumint":
    case "int":
    case "bigint":
    case "bit":
      return fixedPoint(0);
    case "decimal":
      return both(fixedPoint(Number(scale ?? 0)), integerDigits(Number(size) - Number(scale ?? 0)));
    case "float":
    case "double": {
      const encode = floatingPoint(name === "float" ? 32 : 64);
      return scale === undefined ? encode : both(fixedPoint(Number(scale)), encode);
    }
    case "date":
      return timestamp({ precision: "date", zone: "" });
    case "datetime":
      return timestamp({ precision: Number(size), zone: "" });
    case "timestamp": {
      const encode = timestamp({ precision: Number(size), zone: "" });
      return isNullable
        ? encode
        : both(
            rejecting((value) => value === null, "cannot be null"),
            encode,
          );
    }
    case "time":
      return timeOfDay(Number(size));
    case "year":
      return rejecting((value) => value !== null && !/^\d{4}$/.test(String(value)), "expected a year with four digits");
    case "char":
      return both(numberAsText, rejecting(hasTrailingSpace, "a CHAR column would drop the trailing spaces"));
    case "varchar":
    case "varbinary":
    case "tinytext":
    case "text":
    case "mediumtext":
    case "longtext":
      return numberAsText;
    case "binary":
      return both(numberAsText, fixedBytes(Number(size)));
    case "enum":
      return enumeration(type);
    case "json":
      return rejecting(hasInexactNumber, "the JSON column would round a number that needs more than 64 bits");
    default:
      return unchecked;
  }
}

function both(first: ColumnEncoder, second: ColumnEncoder): ColumnEncoder {
  return (value) => {
    const encoded = first(value);
    return encoded instanceof Unstorable ? encoded : second(encoded);
  };
}

function rejecting(isRejected: (value: SqlValue) => boolean, reason: string): ColumnEncoder {
  const unstorable = new Unstorable(reason);
  return (value) => (isRejected(value) ? unstorable : value);
}

/** The server would round a floating-point literal, to the length of the column or to fewer digits than it needs. */
function numberAsText(value: SqlValue): SqlValue {
  return typeof value === "number" ? String(value) : timeAsText(value);
}

/** The client library would cut a device's time to milliseconds. */
function timeAsText(value: SqlValue): SqlValue {
  return value instanceof ExactTime ? value.toISOString() : value;
}

function hasTrailingSpace(value: SqlValue): boolean {
  return typeof value === "string" && value.endsWith(" ");
}

function fixedBytes(bytes: number): ColumnEncoder {
  const isShorter = (value: SqlValue): boolean =>
    (typeof value === "string" || Buffer.isBuffer(value)) && Buffer.byteLength(value) < bytes;
  return rejecting(isShorter, `the column would pad the value to ${bytes} bytes`);
}

/** The server would take a number as the position of a member, and ignore case and accents. */
function enumeration(type: string): ColumnEncoder {
  const members = new Set(
    Array.from(type.matchAll(/'((?:[^']|'')*)'/g), ([, member = ""]) => member.replaceAll(/(['\\])\1/g, "$1")),
  );
  const unknown = new Unstorable("the value is not a member of the ENUM");
  return (value) => {
    if (value === null) return null;
    return members.has(String(value)) ? String(value) : unknown;
  };
}

const float64 = floatingPoint(64);

/** A double holds every number with fewer digits and a shorter exponent. */
const longNumber = /[\d.]{16}|\d[eE][+-]?\d{3}/;

/** MySQL stores a JSON number as a 64-bit integer if possible, and otherwise as a double. */
function hasInexactNumber(json: SqlValue): boolean {
  if (typeof json !== "string" || !longNumber.test(json)) return false;
  // Matches strings too, in order to skip the digits inside them.
  for (const [token] of json.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g)) {
    const isInteger = /^-?\d{1,20}$/.test(token) && BigInt(token) < 2n ** 64n && BigInt(token) >= -(2n ** 63n);
    if (!isInteger && float64(token) instanceof Unstorable) return true;
  }
  return false;
}

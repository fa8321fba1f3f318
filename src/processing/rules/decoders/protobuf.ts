/** Decodes Protobuf messages. Field names come from the `.proto` file. */
import type { Enum, FieldBase, MapField, Type } from "protobufjs";

import {
  bufferOf,
  depthMax,
  doubleValue,
  floatValue,
  integerValue,
  mapOf,
  timestampValue,
  undecodable,
} from "./decoded-value.ts";
import { loadProtobuf } from "./libraries.ts";
import { ProtobufSize } from "./protobuf-size.ts";

type Fields = Readonly<Record<string, unknown>>;

/** How the library represents a 64-bit integer. */
export interface LongBits {
  readonly low: number;
  readonly high: number;
}

/** The 64 bits of an integer field, as an unsigned number. */
export function bitsOf(value: LongBits | number): bigint {
  if (typeof value === "number") return BigInt.asUintN(64, BigInt(value));
  return (BigInt(value.high >>> 0) << 32n) | BigInt(value.low >>> 0);
}

/** @throws Error if the message is malformed, or has more values than `size` still allows */
export function parseMessage(type: Type, bytes: Uint8Array, size: ProtobufSize): unknown {
  size.addMessage(type, bytes);
  return type.decode(bytes);
}

export function decodeProtobuf(type: Type, bytes: Buffer, valuesMax: number): unknown {
  return new Conversion(valuesMax).decode(type, bytes, 0);
}

/** Converts one decoded message to plain values. */
class Conversion {
  readonly #input: ProtobufSize;
  /** Includes default values, which take no space in the input. */
  readonly #output: ProtobufSize;

  constructor(valuesMax: number) {
    this.#input = new ProtobufSize(valuesMax);
    this.#output = new ProtobufSize(valuesMax);
  }

  decode(type: Type, bytes: Uint8Array, depth: number): unknown {
    return this.#message(type, parseMessage(type, bytes, this.#input) as Fields, depth);
  }

  #message(type: Type, message: Fields, depth: number): unknown {
    if (depth > depthMax) throw undecodable(`the data is nested more than ${depthMax} levels deep`);
    const entries = type.fieldsArray.flatMap((field): [string, unknown][] => {
      const { name, partOf } = field;
      // If the data sets several members of a oneof, the last one counts.
      if (partOf !== null && message[partOf.name] !== name) return [];
      const value = Object.hasOwn(message, name) ? message[name] : undefined;
      if (field.map) return [[name, this.#map(field as unknown as MapField, (value ?? {}) as Fields, depth)]];
      if (field.repeated) return [[name, this.#list(field, (value ?? []) as readonly unknown[], depth)]];
      if (value !== undefined) return [[name, this.#value(field, value, depth)]];
      // proto3 does not transmit zero, so a reading of 0 must not look like a missing field.
      if (field.hasPresence || isMessage(field.resolvedType)) return [];
      return [[name, this.#value(field, field.typeDefault, depth)]];
    });
    this.#output.add(entries.length);
    const fields = Object.fromEntries(entries);
    return type.fullName.startsWith(".google.protobuf.") ? this.#wellKnown(type, fields, depth) : fields;
  }

  #list(field: FieldBase, list: readonly unknown[], depth: number): unknown[] {
    this.#output.add(list.length);
    return list.map((one) => this.#value(field, one, depth));
  }

  #map(field: MapField, map: Fields, depth: number): Fields {
    const { util, types } = loadProtobuf();
    const { keyType } = field;
    const keyOf = (key: string): string =>
      Object.hasOwn(types.long, keyType) ? String(longOf(keyType, util.longFromHash(key))) : key;
    return mapOf(Object.entries(map).map(([key, one]) => [keyOf(key), this.#value(field, one, depth)]));
  }

  #value({ type, resolvedType }: FieldBase, value: unknown, depth: number): unknown {
    if (isMessage(resolvedType)) return this.#message(resolvedType, value as Fields, depth + 1);
    if (resolvedType?.fullName === ".google.protobuf.NullValue") return null;
    if (resolvedType !== null) return resolvedType.valuesById[value as number] ?? value;
    if (type.endsWith("64")) return integerValue(longOf(type, value as LongBits | number));
    if (type === "float") return floatValue(value as number);
    if (type === "double") return doubleValue(value as number);
    if (type === "bytes") return value instanceof Uint8Array ? bufferOf(value) : Buffer.alloc(0);
    return value;
  }

  /** Follows the JSON mapping of Protobuf. */
  #wellKnown(type: Type, fields: Fields, depth: number): unknown {
    const [seconds, nanoseconds] = [fields["seconds"] ?? 0, Number(fields["nanos"] ?? 0)];
    switch (type.name) {
      case "Timestamp":
        return timestampValue(Number(seconds), nanoseconds);
      case "Duration":
        return durationText(Number(seconds), nanoseconds);
      case "Struct":
        return fields["fields"];
      case "ListValue":
        return fields["values"];
      case "Value":
        return Object.values(fields)[0] ?? null;
      case "Any":
        return this.#any(type, fields, depth);
      default:
        return wrapperPattern.test(type.name) ? fields["value"] : fields;
    }
  }

  /** The content stays bytes if the schema lacks its type. */
  #any(any: Type, { type_url: url, value }: Fields, depth: number): unknown {
    const name = typeof url === "string" ? url.slice(url.lastIndexOf("/") + 1) : "";
    const type = /^\w[\w.]{0,500}$/.test(name) ? typeNamed(any, name) : null;
    const isKnown = type !== null && value instanceof Uint8Array;
    return { "@type": url, value: isKnown ? this.decode(type, value, depth + 1) : value };
  }
}

const wrapperPattern = /^(?:Double|Float|U?Int(?:32|64)|Bool|String|Bytes)Value$/;

/** Does not use the library's `lookup`, which caches every name that a client sends. */
function typeNamed({ root }: Type, name: string): Type | null {
  const { Namespace, Type } = loadProtobuf();
  let found: unknown = root;
  for (const part of name.split(".")) {
    found = found instanceof Namespace ? found.nestedArray.find((inner) => inner.name === part) : undefined;
  }
  return found instanceof Type ? found : null;
}

function isMessage(type: Type | Enum | null): type is Type {
  return type !== null && "fieldsArray" in type;
}

function longOf(type: string, value: LongBits | number): bigint {
  return type === "uint64" || type === "fixed64" ? bitsOf(value) : BigInt.asIntN(64, bitsOf(value));
}

function durationText(seconds: number, nanoseconds: number): string {
  if (!Number.isSafeInteger(seconds) || Math.abs(nanoseconds) >= 1e9 || seconds * nanoseconds < 0) {
    throw undecodable("a duration is out of range");
  }
  const decimals = `.${String(Math.abs(nanoseconds)).padStart(9, "0")}`.replace(/\.?0*$/, "");
  return `${seconds < 0 || nanoseconds < 0 ? "-" : ""}${Math.abs(seconds)}${decimals}s`;
}

/** Counts the values of a Protobuf message before the library allocates them: a byte or two can become an object. */
import type { Field, MapField, Reader, Type } from "protobufjs";

import { depthMax, undecodable } from "./decoded-value.ts";
import { loadProtobuf } from "./libraries.ts";
import { TooManyValues } from "./value-limit.ts";

const WireType = { varint: 0, fixed64: 1, delimited: 2, startGroup: 3, endGroup: 4 } as const;

/** The message type of a field; null for a scalar or an enum. */
function messageTypeOf({ resolvedType }: Field | MapField): Type | null {
  return resolvedType !== null && "fieldsArray" in resolvedType ? resolvedType : null;
}

/** Counts the values of one payload, which may consist of several messages. */
export class ProtobufSize {
  readonly #valuesMax: number;
  readonly #library = loadProtobuf();
  readonly #containers = new Map<Type, number>();
  #values = 0;

  constructor(valuesMax: number) {
    this.#valuesMax = valuesMax;
  }

  /** @throws Error if the limit is exceeded, or the message is malformed */
  addMessage(type: Type, bytes: Uint8Array): void {
    this.#message(type, this.#library.Reader.create(bytes), bytes.length, 0);
  }

  /** @throws TooManyValues */
  add(values: number): void {
    this.#values += values;
    if (this.#values > this.#valuesMax) throw new TooManyValues(this.#valuesMax);
  }

  /** Reads up to `end`, or to the end of a group. */
  #message(type: Type, reader: Reader, end: number, depth: number): void {
    if (depth > depthMax) throw undecodable(`the data is nested more than ${depthMax} levels deep`);
    this.add(this.#containersOf(type));
    while (reader.pos < end) {
      const tag = reader.tag();
      const [field, wireType] = [type.fieldsById[tag >>> 3], tag & 7];
      if (wireType === WireType.endGroup) return;
      const inner = field === undefined ? null : messageTypeOf(field);
      if (wireType === WireType.delimited && field !== undefined) {
        const fieldEnd = endOf(reader, end);
        if (field.map) this.#entry(inner, reader, fieldEnd, depth);
        else if (inner === null) this.add(this.#packedValues(field, reader, fieldEnd));
        else this.#nested(inner, reader, fieldEnd, depth);
        reader.pos = fieldEnd;
      } else if (wireType === WireType.startGroup && inner !== null) this.#nested(inner, reader, end, depth);
      else {
        this.add(1);
        reader.skipType(wireType, depth, tag >>> 3);
      }
    }
  }

  #nested(type: Type, reader: Reader, end: number, depth: number): void {
    this.add(1);
    this.#message(type, reader, end, depth + 1);
  }

  /** An entry without a value still gets an empty message. */
  #entry(type: Type | null, reader: Reader, end: number, depth: number): void {
    this.add(2);
    if (type === null) return;
    let hasValue = false;
    while (reader.pos < end) {
      const tag = reader.tag();
      if (tag === ((2 << 3) | WireType.delimited)) {
        const valueEnd = endOf(reader, end);
        this.#message(type, reader, valueEnd, depth + 1);
        [reader.pos, hasValue] = [valueEnd, true];
      } else reader.skipType(tag & 7, depth, tag >>> 3);
    }
    if (!hasValue) this.add(this.#containersOf(type));
  }

  /** The elements of a packed list; 1 for a string or bytes. */
  #packedValues({ repeated, type, resolvedType }: Field, { buf, pos }: Reader, end: number): number {
    const packed: Readonly<Record<string, number>> = this.#library.types.packed;
    const wireType = resolvedType === null ? packed[type] : WireType.varint;
    if (!repeated || wireType === undefined) return 1;
    if (wireType !== WireType.varint) return Math.ceil((end - pos) / (wireType === WireType.fixed64 ? 8 : 4));
    let values = 0;
    for (let at = pos; at < end; at++) if ((buf[at] as number) < 0x80) values++;
    return values;
  }

  /** The lists and maps of a message, which exist even if the data omits them. */
  #containersOf(type: Type): number {
    const count = this.#containers.get(type) ?? type.fieldsArray.filter(({ repeated, map }) => repeated || map).length;
    this.#containers.set(type, count);
    return count;
  }
}

/** Reads the length of a field, and returns its end. */
function endOf(reader: Reader, outerEnd: number): number {
  const end = reader.uint32() + reader.pos;
  if (end > outerEnd) throw undecodable("malformed data", "a field is truncated");
  return end;
}

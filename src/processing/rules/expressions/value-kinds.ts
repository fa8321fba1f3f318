// The CEL type of a JavaScript value. It never depends on a property of the value, because a client chooses the keys.
import { Optional } from "@marcbachmann/cel-js";
import { Duration, UnsignedInt } from "@marcbachmann/cel-js/evaluator";

import { ExactNumber } from "../../../foundation/base/mod.ts";
import { evaluationError } from "./evaluation-error.ts";

export const timestampKind = "google.protobuf.Timestamp";
export const durationKind = "google.protobuf.Duration";

/** A map. Its keys are strings, as in JSON. */
export type MapValue = Readonly<Record<string, unknown>>;

/** The result of `type()`, and the value of a type name such as `string`. */
export class TypeValue {
  readonly name: string;

  constructor(name: string) {
    this.name = name;
  }
}

export function isMap(value: unknown): value is MapValue {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null;
}

/** The name of a value's type in function signatures, without type parameters. An `ExactNumber` is a `number`. */
export function kindOf(value: unknown): string {
  switch (typeof value) {
    case "string":
      return "string";
    case "number":
      return "double";
    case "bigint":
      return "int";
    case "boolean":
      return "bool";
    default:
      return value === null ? "null" : kindOfObject(value);
  }
}

function kindOfObject(value: unknown): string {
  if (Array.isArray(value)) return "list";
  if (isMap(value)) return "map";
  if (value instanceof ExactNumber) return "number";
  if (value instanceof Uint8Array) return "bytes";
  if (value instanceof Date) return timestampKind;
  if (value instanceof Duration) return durationKind;
  if (value instanceof UnsignedInt) return "uint";
  if (value instanceof Optional) return "optional";
  if (value instanceof TypeValue) return "type";
  throw evaluationError("unsupported_type", "the value has no type in CEL");
}

/** The type names that differ from the kind. Every JSON number is a `double`. */
const typeNames: Readonly<Record<string, string>> = { number: "double", null: "null_type", optional: "optional_type" };

/** Implements `type()`. */
export function typeOf(value: unknown): TypeValue {
  const kind = kindOf(value);
  return new TypeValue(typeNames[kind] ?? kind);
}

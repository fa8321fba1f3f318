import { ModuleError, type WasmReader, type WasmWriter } from "./wasm-bytes.ts";

const codes = { i32: 0x7f, i64: 0x7e, f32: 0x7d, f64: 0x7c, v128: 0x7b, funcref: 0x70, externref: 0x6f, exnref: 0x69 };

/** A value type, named as in the text format. */
export type ValueType = keyof typeof codes;

/** A function signature. */
export interface FunctionType {
  readonly parameters: readonly ValueType[];
  readonly results: readonly ValueType[];
}

const names = new Map(Object.entries(codes).map(([name, code]) => [code, name as ValueType]));

/** @throws ModuleError if the section has a type that is not a function type */
export function readTypes(reader: WasmReader): FunctionType[] {
  if (reader.end === 0) return [];
  return Array.from({ length: reader.u32() }, () => {
    if (reader.byte() !== 0x60) throw garbageCollected();
    return { parameters: readValues(reader), results: readValues(reader) };
  });
}

function readValues(reader: WasmReader): ValueType[] {
  return Array.from({ length: reader.u32() }, () => readValueType(reader));
}

/** @throws ModuleError unless the type is a number, a vector or a plain reference */
export function readValueType(reader: WasmReader): ValueType {
  const name = names.get(reader.byte());
  if (name === undefined) throw garbageCollected();
  return name;
}

/** V8 keeps garbage-collected objects outside the module's memory, where the host cannot limit them. */
export function garbageCollected(): ModuleError {
  return new ModuleError("uses garbage collection types, which are not supported: compile it to linear memory");
}

export function writeType(output: WasmWriter, { parameters, results }: FunctionType): void {
  output.raw(0x60);
  for (const list of [parameters, results]) output.u32(list.length).raw(...list.map((name) => codes[name]));
}

/** `(i32, i32) -> i64` */
export function typeText({ parameters, results }: FunctionType): string {
  return `(${parameters.join(", ")}) -> ${results.length === 1 ? results[0] : `(${results.join(", ")})`}`;
}

/** True if the byte encodes a value type. */
export function isValueType(code: number): boolean {
  return names.has(code);
}

// EMQX's functions for binary data. Most become `decode()` in an expression. Protobuf and Sparkplug B need a `decode`
// step, which replaces the payload.
import { typeNameOf } from "../../../processing/rules/mod.ts";
import {
  allOf,
  computed,
  constantOf,
  type Decoding,
  defined,
  entryOf,
  isNull,
  matchOf,
  operand,
  type TranslatedStep,
  TranslationError,
  type Value,
} from "./emqx-values.ts";

/** The variable that keeps the published payload for the steps after `for_each` or `decode`. */
export const original = "original";

/** EMQX has one type for strings and bytes. @param bytes CEL for the bytes */
export function binaryOf(bytes: string, inputs: readonly Value[] = []): Value {
  const parsed = computed({ text: `${bytes}.decode("json")`, type: "json" }, inputs);
  const output = `cel.bind(data, ${bytes}, data.isText() ? dyn(string(data)) : data)`;
  return computed({ text: `string(${bytes})`, type: "string", bytes, output, parsed }, inputs);
}

/** CEL for the bytes of a value. */
export function bytesOf(value: Value): string {
  return value.bytes ?? `bytes(${value.text})`;
}

export function decodedAs(format: "base64" | "hex" | "gzip", data: Value): Value {
  const value = binaryOf(`${data.bytes ?? operand(data)}.decode("${format}")`, [data]);
  return data.formats === undefined ? value : { ...value, formats: [...data.formats, format] };
}

/** The decoder accepts both alphabets, with or without padding, so the options change nothing. */
export function base64Decoded(data: Value, ...options: Value[]): Value {
  const unknown = options.find(({ constant }) => constant !== "urlsafe" && constant !== "no_padding");
  if (unknown !== undefined) throw new TranslationError(`base64_decode() with ${unknown.text} has no equivalent`);
  return decodedAs("base64", data);
}

export function schemaDecoded({ constant: name }: Value, input: Value, type?: Value): Value {
  if (type === undefined) {
    throw new TranslationError("schema_decode() has an equivalent only for Protobuf, with a message type");
  }
  const message = type.constant;
  if (typeof name !== "string" || typeof message !== "string" || !/^\w[\w.-]*$/u.test(name)) {
    throw new TranslationError("schema_decode() has an equivalent only with a schema name and a type in quotes");
  }
  return { text: "payload", type: "json", decoding: { input, format: { protobuf: `./${name}.proto`, message } } };
}

export function sparkplugDecoded(input: Value): Value {
  if (input.formats === undefined) {
    throw new TranslationError("spb_decode() has an equivalent only for the whole payload");
  }
  return { text: "payload", type: "json", entry: sparkplugEntry, decoding: { input, format: "sparkplug" } };
}

/** The data types whose value Sparkplug B sends in each field. Libraries disagree about UInt32. */
const valueFields: ReadonlyMap<string, readonly string[]> = new Map([
  ["int_value", ["Int8", "Int16", "Int32", "UInt8", "UInt16", "UInt32"]],
  ["long_value", ["UInt32", "Int64", "UInt64", "DateTime"]],
  ["float_value", ["Float"]],
  ["double_value", ["Double"]],
  ["boolean_value", ["Boolean"]],
  ["string_value", ["String", "Text", "UUID"]],
  ["bytes_value", ["Bytes", "File"]],
]);

/** Sparkplug B numbers its data types from 0. */
const typeCount = 35;

const renamedFields: ReadonlyMap<string, string> = new Map([
  ["is_historical", "isHistorical"],
  ["is_transient", "isTransient"],
]);

/** Fields whose content has another structure in a flow. */
const restructuredFields: ReadonlySet<string> = new Set(
  "properties metadata dataset_value template_value extension_value".split(" "),
);

/** EMQX exposes the fields of the wire format, where a decoded metric has `type` and `value`. */
function sparkplugEntry(container: Value, key: string): Value {
  const owner = { ...container, entry: undefined };
  const name = key.slice(1, -1);
  if (restructuredFields.has(name)) throw new TranslationError(`the Sparkplug field ${name} has no equivalent`);
  const [type, value] = [entryOf(owner, '"type"'), entryOf(owner, '"value"')];
  if (name === "is_null") return isNull(value);
  if (name === "datatype") {
    const numbers = Object.fromEntries(
      Array.from({ length: typeCount }, (_one, number) => [typeNameOf(number), number]),
    );
    return computed({ text: `${JSON.stringify(numbers)}[${type.text}]`, type: "number" }, [type]);
  }
  const types = valueFields.get(name);
  if (types !== undefined) {
    const guards = [...defined(type), `${type.text} in ${JSON.stringify(types)}`, `${value.text} != null`];
    return { text: value.text, type: "json", guards };
  }
  const renamed = renamedFields.get(name);
  return { ...entryOf(owner, renamed === undefined ? key : JSON.stringify(renamed)), entry: sparkplugEntry };
}

/** The steps that make the decoded value the payload. */
export function decodingSteps({ input, format }: Decoding): TranslatedStep[] {
  const formats = [...(input.formats ?? []), format];
  const decode = { decode: formats.length === 1 ? format : formats };
  if (input.formats !== undefined) return [decode];
  // A part of the payload becomes the payload as the only element of a list.
  const list = `[${bytesOf(input)}]`;
  const conditions = defined(input);
  return [{ for_each: conditions.length === 0 ? list : `${allOf(conditions).text} ? ${list} : []` }, decode];
}

/** Widens filters to the births, which define aliases and data types. `where` restores the rule's own selection. */
export function withBirths(filters: readonly string[]): { filters: string[]; where: string | null } {
  const widened = filters.map((filter) => {
    const [, group, node] = /^((?:.*\/)?spBv1\.0\/[^/]+)\/[^/]+\/([^/]+)/u.exec(filter) ?? [];
    if (group === undefined) return filter;
    return node === "#" || node === "+" ? `${group}/#` : `${group}/+/${node}/#`;
  });
  if (widened.every((filter, index) => filter === filters[index])) return { filters: widened, where: null };
  const matches = filters.map((filter) => matchOf({ text: "topic", type: "string" }, constantOf(filter)).text);
  return { filters: [...new Set(widened)], where: matches.join(" || ") };
}

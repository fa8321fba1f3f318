// The functions of EMQX's SQL that have an equivalent in CEL.
import { base64Decoded, bytesOf, decodedAs, schemaDecoded, sparkplugDecoded } from "./emqx-decoding.ts";
import { milliseconds } from "./emqx-fields.ts";
import {
  allOf,
  asDynamic,
  Binding,
  computed,
  defined,
  elementOf,
  entryOf,
  isNull,
  operand,
  orElse,
  TranslationError,
  truthOf,
  usable,
  type Value,
} from "./emqx-values.ts";

interface Translation {
  /** The smallest and the largest number of parameters. Further parameters would change the function's meaning. */
  readonly counts: readonly [least: number, most: number];
  readonly translate: (...parameters: Value[]) => Value;
}

/** A function whose result is missing if a parameter is missing. `textOf` gets the parameters as receivers. */
function plain(type: Value["type"], textOf: (...parameters: string[]) => string): Translation {
  return {
    counts: [textOf.length, textOf.length],
    translate: (...parameters) =>
      computed({ text: textOf(...parameters.map((one) => operand(one))), type }, parameters),
  };
}

function exact(translate: Translation["translate"]): Translation {
  return { counts: [translate.length, translate.length], translate };
}

/** A function of the bytes of its parameter. */
function ofBytes(type: Value["type"], textOf: (bytes: string) => string): Translation {
  return exact((data) => computed({ text: textOf(bytesOf(data)), type }, [data]));
}

/** EMQX omits empty parts: the first part of /plant/7 is plant. */
function partsOf(text: string, separator: string): string {
  return `${text}.split(${separator}).filter(part, part != "")`;
}

const functions: Readonly<Record<string, Translation>> = {
  lower: plain("string", (text) => `${text}.lowerCase()`),
  upper: plain("string", (text) => `${text}.upperCase()`),
  trim: plain("string", (text) => `${text}.trim()`),
  strlen: plain("number", (text) => `size(${text})`),
  regex_match: plain("bool", (text, pattern) => `${text}.matches(${pattern})`),
  split: plain("other", partsOf),
  tokens: plain("other", partsOf),
  nth: exact(nth),
  first: exact((list) => elementOf(list, 1)),
  last: exact((list) => elementOf(list, -1)),
  length: plain("number", (list) => `size(${list})`),
  concat: { counts: [1, Infinity], translate: concat },
  substr: { counts: [2, 3], translate: substring },
  replace: plain("string", (text, from, to) => `${text}.replace(${from}, ${to})`),
  abs: plain("number", (value) => `abs(${value})`),
  ceil: plain("number", (value) => `ceil(${value})`),
  floor: plain("number", (value) => `floor(${value})`),
  round: plain("number", (value) => `round(${value})`),
  contains: exact((item, list) => allOf([...defined(item), ...usable(list), `${asDynamic(item)} in ${operand(list)}`])),
  map_get: { counts: [2, 3], translate: mapGet },
  coalesce: exact(orElse),
  now_timestamp: { counts: [0, 1], translate: now },
  now_rfc3339: plain("string", () => "string(at)"),
  str: plain("string", (value) => `string(${value})`),
  int: plain("number", (value) => `int(${value})`),
  float: plain("number", (value) => `double(${value})`),
  json_decode: exact(decoded),
  base64_decode: { counts: [1, 3], translate: base64Decoded },
  base64_encode: ofBytes("string", (bytes) => `${bytes}.base64()`),
  hexstr2bin: exact((data) => decodedAs("hex", data)),
  bin2hexstr: ofBytes("string", (bytes) => `${bytes}.hex().upperAscii()`),
  bytesize: ofBytes("number", (bytes) => `size(${bytes})`),
  gunzip: exact((data) => decodedAs("gzip", data)),
  zip_uncompress: exact((data) => decodedAs("gzip", data)),
  schema_decode: { counts: [2, 3], translate: schemaDecoded },
  spb_decode: exact(sparkplugDecoded),
  sparkplug_decode: exact(sparkplugDecoded),
  // Only the functions that end in `_var` count JSON's null as null.
  is_null: exact((value) => truthOf(allOf(defined(value)), "false")),
  is_not_null: exact((value) => allOf(defined(value))),
  is_null_var: exact(isNull),
  is_not_null_var: exact((value) => allOf(usable(value))),
};

/** @throws TranslationError if the function has no equivalent with these parameters */
export function callOf(name: string, parameters: readonly Value[]): Value {
  const translation = Object.hasOwn(functions, name.toLowerCase()) ? functions[name.toLowerCase()] : undefined;
  if (translation === undefined) throw new TranslationError(`the function ${name}() has no equivalent`);
  const [least, most] = translation.counts;
  if (parameters.length < least || parameters.length > most) {
    throw new TranslationError(`${name}() with ${parameters.length} parameters has no equivalent`);
  }
  return translation.translate(...parameters);
}

function nth(position: Value, list: Value): Value {
  if (/^[1-9]\d*$/u.test(position.text)) return elementOf(list, Number(position.text));
  return computed(entryOf(list, `int(${position.text}) - 1`), [position]);
}

/** EMQX's concat also accepts numbers. */
function concat(...parts: Value[]): Value {
  const texts = parts.map((part) => (part.type === "string" ? operand(part, Binding.sum) : `string(${part.text})`));
  return computed({ text: texts.join(" + "), type: "string", binding: Binding.sum }, parts);
}

/** EMQX clamps the range to the length of the string. */
function substring(text: Value, from: Value, length?: Value): Value {
  if (!/^\d+$/u.test(from.text + (length?.text ?? ""))) {
    throw new TranslationError("substr() has an equivalent only with plain numbers");
  }
  const start = Number(from.text);
  const size = `size(${text.text})`;
  const bounds = length === undefined ? [start] : [start, start + Number(length.text)];
  const clamped = bounds.map((most) => (most === 0 ? "0" : `${size} < ${most} ? ${size} : ${most}`));
  return computed({ text: `${operand(text)}.substring(${clamped.join(", ")})`, type: "string" }, [text]);
}

function mapGet(key: Value, map: Value, fallback?: Value): Value {
  const entry = computed(entryOf(map, key.text), [key]);
  return fallback === undefined ? entry : orElse(entry, fallback);
}

function now(unit?: Value): Value {
  if (unit === undefined || unit.constant === "second") return { text: "int(at)", type: "number" };
  if (unit.constant === "millisecond") return milliseconds;
  throw new TranslationError(`now_timestamp(${unit.text}) has no equivalent`);
}

function decoded(text: Value): Value {
  if (text.parsed !== undefined) return text.parsed;
  return computed({ text: `dyn(bytes(${text.text}).json())`, type: "json" }, [text]);
}

// The values and operators of EMQX's SQL as CEL text. In EMQX a missing field is `undefined`, while in CEL reading it
// is an error. A translated value therefore carries the conditions under which it exists.
import { isTopicFilter } from "../../../foundation/protocol/mod.ts";

/** A rule that cannot be translated. The message is meant for the rule's author. */
export class TranslationError extends Error {
  override readonly name = "TranslationError";
}

/** How tightly the outermost operator of a CEL text binds. */
export const Binding = { choice: 0, or: 1, and: 2, comparison: 3, sum: 4, product: 5, sign: 6, member: 7 } as const;

/** A translated expression. */
export interface Value {
  /** CEL that may be evaluated only if the value exists. */
  readonly text: string;
  /** `json`: anything that a payload may contain, including null. `other`: computed, and never null. */
  readonly type: "string" | "number" | "bool" | "json" | "other";
  /** Default: {@link Binding.member}. */
  readonly binding?: number;
  /** Conditions that are all true if the value exists, in evaluation order. Each is an operand of `&&`. */
  readonly guards?: readonly string[];
  /** The same value as a CEL optional, such as `payload.?a`, which may be evaluated if the guards hold. */
  readonly optional?: string;
  /** The value of a constant. */
  readonly constant?: string | number | boolean | null;
  /** For the raw payload: its parsed form, which member access uses. */
  readonly parsed?: Value;
  /** For binary data: CEL for its bytes. `text` reads them as UTF-8. */
  readonly bytes?: string;
  /** CEL for the value in a row, if it differs from `text`. */
  readonly output?: string;
  /** For a value that is the whole payload: the formats that have been decoded. */
  readonly formats?: readonly string[];
  /** The step that must run before the value is read. */
  readonly decoding?: Decoding;
  /** Replaces {@link entryOf} for data whose keys have other names in a flow. */
  readonly entry?: ((owner: Value, key: string) => Value) | undefined;
}

/** A `decode` step and its input. */
export interface Decoding {
  readonly input: Value;
  readonly format: "sparkplug" | ProtobufStep;
}

interface ProtobufStep {
  readonly protobuf: string;
  readonly message: string;
}

type StepFormat = string | ProtobufStep;

/** A step of a flow, as in a flow file. */
export type TranslatedStep =
  | { readonly where: string }
  | { readonly decode: StepFormat | readonly StepFormat[] }
  | { readonly for_each: string; readonly as?: string }
  | { readonly select: Readonly<Record<string, string>> };

/** The text of a value, in parentheses unless it binds at least as tightly as `binding`. */
export function operand(value: Value, binding: number = Binding.member): string {
  return (value.binding ?? Binding.member) < binding ? `(${value.text})` : value.text;
}

/** A string, boolean or null constant. */
export function constantOf(constant: string | boolean | null): Value {
  const type = constant === null ? "json" : typeof constant === "string" ? "string" : "bool";
  return { text: JSON.stringify(constant), type, constant };
}

/** Conditions for a value that exists. It may be JSON's null. */
export function defined({ guards = [], optional }: Value): readonly string[] {
  return optional === undefined ? guards : [...guards, `${optional}.hasValue()`];
}

/** Conditions for a value that exists and is not null, so that operators and functions accept it. */
export function usable(value: Value): readonly string[] {
  const { text, type, guards = [], optional, binding = Binding.member } = value;
  if (value.bytes !== undefined) return guards;
  if (optional !== undefined) return [...guards, `${optional}.orValue(null) != null`];
  return type === "json" ? [...guards, `${operand({ text, type, binding })} != null`] : guards;
}

/** The conjunction of conditions; `true` if there are none. */
export function allOf(conditions: readonly string[]): Value {
  const unique = [...new Set(conditions)];
  return unique.length === 0 ? constantOf(true) : { text: unique.join(" && "), type: "bool", binding: Binding.and };
}

/** The result of an operator or a function. It is missing if an input is missing or null. */
export function computed(result: Value, inputs: readonly Value[]): Value {
  return { ...result, guards: [...new Set([...inputs.flatMap(usable), ...(result.guards ?? [])])] };
}

/** CEL for a selected value: null if the value is missing. */
export function outputOf(value: Value): string {
  const { text, output = text, guards = [], optional } = value;
  const present = optional === undefined ? output : `${optional}.orValue(null)`;
  return guards.length === 0 ? present : `${allOf(guards).text} ? dyn(${present}) : null`;
}

/** A condition that is true if the value is `expected`. A missing value is neither true nor false. */
export function truthOf(value: Value, expected: "true" | "false" = "true"): Value {
  if (value.type !== "bool") return allOf([...defined(value), `${asDynamic(value)} == ${expected}`]);
  if (expected === "false") return allOf([...defined(value), `!${operand(value)}`]);
  return defined(value).length === 0 ? value : allOf([...defined(value), operand(value, Binding.and)]);
}

/** `value` if the condition holds, and `otherwise` if not. Without `otherwise`, the result is then missing. */
export function choiceOf(condition: Value, value: Value, otherwise: Value | null): Value {
  if (otherwise === null) return { ...value, guards: [operand(condition, Binding.and), ...(value.guards ?? [])] };
  const test = operand(condition, Binding.or);
  const isPlain = value.type === otherwise.type && (value.type === "string" || value.type === "bool");
  const [first, second] = [value, otherwise].map((one) => (isPlain ? operand(one, Binding.or) : asDynamic(one)));
  const [ifFirst, ifSecond] = [defined(value), defined(otherwise)];
  const exists = `(${test} ? ${allOf(ifFirst).text} : ${allOf(ifSecond).text})`;
  const guards = ifFirst.length + ifSecond.length === 0 ? [] : [exists];
  return {
    text: `${test} ? ${first} : ${second}`,
    type: isPlain ? value.type : "json",
    binding: Binding.choice,
    guards,
  };
}

/** `value`, or `fallback` if `value` is missing. */
export function orElse(value: Value, fallback: Value): Value {
  const { optional, guards = [] } = value;
  if (optional !== undefined && guards.length === 0 && defined(fallback).length === 0) {
    return { text: `${optional}.orValue(${fallback.text})`, type: "json" };
  }
  const { text, type, binding = Binding.member } = value;
  return defined(value).length === 0 ? value : choiceOf(allOf(defined(value)), { text, type, binding }, fallback);
}

/** The value of a key or index, given as CEL. It is missing if `owner` has no such entry or is no container. */
export function entryOf(owner: Value, key: string): Value {
  const container = owner.parsed ?? owner;
  if (container.entry !== undefined) return container.entry(container, key);
  const [, name] = /^"([a-z_]\w*)"$/iu.exec(key) ?? [];
  const isName = name !== undefined && !reservedWords.has(name);
  const { guards = [], optional = asDynamic(container) } = container;
  return {
    text: `${operand(container)}${isName ? `.${name}` : `[${key}]`}`,
    type: "json",
    guards,
    optional: `${optional}${isName ? `.?${name}` : `[?${key}]`}`,
  };
}

/** An element of a list. EMQX positions start at 1, and negative positions count from the end. */
export function elementOf(owner: Value, position: number): Value {
  if (position > 0) return entryOf(owner, String(position - 1));
  const list = owner.parsed ?? owner;
  const checked: Value = { text: operand(list), type: list.type, guards: isList(list), entry: list.entry };
  return entryOf(checked, `size(${list.text}) - ${-position}`);
}

/** Conditions for a value that exists and is a list. */
export function isList(value: Value): readonly string[] {
  return [...defined(value), `type(${value.text}) == list`];
}

/** A condition that is true if the value is missing or null. */
export function isNull(value: Value): Value {
  return truthOf(allOf(usable(value)), "false");
}

/** A comparison, which is false if exactly one side is missing. `sign` is a CEL operator. */
export function comparisonOf(left: Value, sign: string, right: Value): Value {
  const isEquality = sign === "==" || sign === "!=";
  if (isEquality && (left.constant === null || right.constant === null)) {
    const other = left.constant === null ? right : left;
    return sign === "==" ? isNull(other) : allOf(usable(other));
  }
  const exists = isEquality ? defined : usable;
  const text = isEquality ? equalityOf(left, sign, right) : `${ordered(left, right)} ${sign} ${ordered(right, left)}`;
  const result = allOf([...exists(left), ...exists(right), text]);
  if (defined(left).length === 0 || defined(right).length === 0 || !["==", "<=", ">="].includes(sign)) return result;
  // Two missing values are equal.
  const bothMissing = [left, right].map((side) => `!${operand(allOf(defined(side)))}`).join(" && ");
  return { text: `${result.text} || ${bothMissing}`, type: "bool", binding: Binding.or };
}

/** EMQX converts a string that it compares with a number or a boolean, so 5 equals "5". */
function equalityOf(left: Value, sign: string, right: Value): string {
  const [value, fixed] = right.constant === undefined ? [right, left] : [left, right];
  const converted = fixed.constant === undefined || value.type === fixed.type ? null : convertedOf(fixed);
  if (converted !== null) {
    const test = `${asDynamic(value)} in [${fixed.text}, ${converted}]`;
    return sign === "==" ? test : `!(${test})`;
  }
  // CEL compares an integer with a double only if one of them is dynamic.
  const isMixed = left.type === "number" && /double\(|\d[.e]/u.test(`${left.text} ${right.text}`);
  return `${isMixed ? asDynamic(left) : operand(left, Binding.sum)} ${sign} ${operand(right, Binding.sum)}`;
}

/** The string for a number or boolean constant, or the reverse; null if there is none. */
function convertedOf({ constant, text }: Value): string | null {
  if (typeof constant !== "string") return JSON.stringify(text);
  return /^(?:true|false|-?(?:0|[1-9]\d{0,17})(?:\.\d+)?)$/u.test(constant) ? constant : null;
}

/** An operand of `<` or `>`. EMQX converts a string that it compares with a number. */
function ordered(value: Value, other: Value): string {
  // A double would round a very large integer.
  const isLarge = typeof other.constant === "number" && Math.abs(other.constant) > Number.MAX_SAFE_INTEGER;
  const converts = other.type === "number" && !isLarge && (value.type === "json" || value.type === "string");
  return converts ? `double(${value.text})` : operand(value, Binding.sum);
}

/** The `=~` operator, which matches a topic against a constant filter. */
export function matchOf(topic: Value, { constant, text }: Value): Value {
  if (typeof constant !== "string" || !isTopicFilter(constant)) {
    throw new TranslationError(`=~ takes a topic filter, not ${text}`);
  }
  const levels = constant.replaceAll(/[.*?^$()[\]{}|\\]/gu, String.raw`\$&`).replaceAll("+", "[^/]*");
  const pattern = `^${levels.replace(/(^|\/)#$/u, (_, slash) => (slash === "/" ? "(/.*)?" : ".*"))}$`;
  return allOf([...usable(topic), `${operand(topic)}.matches(${JSON.stringify(pattern)})`]);
}

/** The text of a value with the CEL type `dyn`, which the type checker allows next to any other type. */
export function asDynamic(value: Value): string {
  return value.type === "json" && value.constant === undefined ? operand(value) : `dyn(${value.text})`;
}

/** Words that CEL does not accept after a dot. */
const reservedWords: ReadonlySet<string> = new Set(["in", "true", "false", "null"]);

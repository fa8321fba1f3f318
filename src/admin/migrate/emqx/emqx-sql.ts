// Translates a rule in EMQX's SQL dialect into the topic filters and steps of a flow.
import { errorDetail } from "../../../foundation/base/mod.ts";
import { isTopicFilter } from "../../../foundation/protocol/mod.ts";
import { binaryOf, decodingSteps, original, withBirths } from "./emqx-decoding.ts";
import { inputOf, milliseconds, parsedPayload, type RuleInput } from "./emqx-fields.ts";
import { callOf } from "./emqx-functions.ts";
import {
  allOf,
  asDynamic,
  Binding,
  choiceOf,
  comparisonOf,
  computed,
  constantOf,
  type Decoding,
  defined,
  elementOf,
  entryOf,
  isList,
  isNull,
  matchOf,
  operand,
  outputOf,
  type TranslatedStep,
  TranslationError,
  truthOf,
  usable,
  type Value,
} from "./emqx-values.ts";
import { Expressions } from "../../../processing/rules/mod.ts";

/** An EMQX rule, translated to a flow. */
export interface TranslatedRule {
  readonly filters: readonly string[];
  readonly steps: readonly TranslatedStep[];
  /** Differences from EMQX that the rule's author must know. */
  readonly notes: readonly string[];
}

/** A selected value, with the parts of its name. */
type Field = readonly [path: readonly string[], value: Value];

interface Token {
  readonly kind: "word" | "text" | "number" | "sign" | "end";
  readonly text: string;
}

const tokenPattern = new RegExp(
  [
    String.raw`\s+|--[^\n]*`,
    String.raw`(?<text>'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*")`,
    String.raw`(?<number>\d+(?:\.\d+)?(?:e[+-]?\d+)?)`,
    String.raw`(?<word>[a-z_$][\w$]*)`,
    String.raw`(?<sign>=~|<>|!=|<=|>=|[-+*/%=<>(),.[\]])`,
  ].join("|"),
  "giuy",
);

/**
 * Translates `SELECT ... FROM "topic/#" WHERE ...` or `FOREACH ... DO ... INCASE ... FROM "topic/#" WHERE ...`.
 * @throws TranslationError if a construct has no equivalent
 */
export function translateEmqxSql(sql: string): TranslatedRule {
  const tokens = tokensOf(sql);
  const parser = new Parser(tokens, null);
  const plain = parser.rule();
  const { decoding } = parser;
  // A `decode` step changes the meaning of `payload` in the whole rule, so the rule is translated again.
  const rule = decoding === null ? plain : withDecoding(new Parser(tokens, decoding).rule(), decoding);
  if (!checkedVariablesOf(rule.steps).includes(original)) return rule;
  if (decoding?.format === "sparkplug") {
    throw new TranslationError("payload outside of spb_decode() has no equivalent, because decoding replaces it");
  }
  return { ...rule, steps: [{ for_each: "[raw]", as: original }, ...rule.steps] };
}

function withDecoding(rule: TranslatedRule, decoding: Decoding): TranslatedRule {
  const { format } = decoding;
  const steps = [...decodingSteps(decoding), ...rule.steps];
  if (format !== "sparkplug") {
    const note = `Save the schema from EMQX's Schema Registry as ${format.protobuf}, next to this file.`;
    return { ...rule, steps, notes: [...rule.notes, note] };
  }
  const { filters, where } = withBirths(rule.filters);
  const note = "A Sparkplug metric that is selected as a whole has type and value instead of datatype, int_value etc.";
  return { filters, steps: where === null ? steps : [{ where }, ...steps], notes: [...rule.notes, note] };
}

/** The variables that the steps read. @throws TranslationError if an expression is invalid */
function checkedVariablesOf(steps: readonly TranslatedStep[]): string[] {
  const expressions = new Expressions({ names: ["item", original] });
  return steps.flatMap(expressionsOf).flatMap((text) => {
    try {
      return expressions.compile(text).variables;
    } catch (error) {
      throw new TranslationError(`${text}: ${errorDetail(error)}`);
    }
  });
}

function expressionsOf(step: TranslatedStep): string[] {
  if ("select" in step) return Object.values(step.select);
  if ("decode" in step) return [];
  return ["where" in step ? step.where : step.for_each];
}

function tokensOf(sql: string): Token[] {
  const tokens: Token[] = [];
  tokenPattern.lastIndex = 0;
  while (tokenPattern.lastIndex < sql.length) {
    const at = tokenPattern.lastIndex;
    const groups = tokenPattern.exec(sql)?.groups;
    if (tokenPattern.lastIndex === 0) throw new TranslationError(`syntax error at: ${sql.slice(at, at + 40)}`);
    for (const kind of ["text", "number", "word", "sign"] as const) {
      const text = groups?.[kind];
      if (text !== undefined) tokens.push({ kind, text });
    }
  }
  return tokens;
}

const end: Token = { kind: "end", text: "the end" };

class Parser {
  readonly #tokens: readonly Token[];
  #at = 0;
  #input: RuleInput = inputOf([]);
  /** The aliases selected so far, which later expressions may reference. */
  #selected = new Map<string, Value>();
  readonly #notes = new Set<string>();

  /** The `decode` step that runs before the translated steps. */
  readonly #earlier: Decoding | null;
  #decoding: Decoding | null = null;

  constructor(tokens: readonly Token[], earlier: Decoding | null) {
    this.#tokens = tokens;
    this.#earlier = earlier;
  }

  /** The `decode` step that the rule needs. Call {@link rule} first. */
  get decoding(): Decoding | null {
    return this.#decoding;
  }

  rule(): TranslatedRule {
    const isForEach = this.#accept("foreach");
    if (!isForEach) this.#expect("select");
    // The fields depend on FROM, which comes later.
    const start = this.#at;
    this.#at = this.#tokens.findIndex(
      ({ text }, index) => text.toLowerCase() === "from" && this.#tokens[index + 1]?.kind === "text",
    );
    if (this.#at < 0) throw new TranslationError("expected FROM with a topic filter in quotes");
    this.#input = inputOf(this.#from());
    if (!this.#input.isEvent && this.#earlier !== null) {
      this.#selected.set("payload", { ...binaryOf(original), formats: [] });
    }
    this.#at = start;
    const steps = isForEach ? this.#forEach() : this.#select();
    return { filters: this.#input.filters, steps, notes: [...this.#notes] };
  }

  get #next(): Token {
    return this.#tokens[this.#at] ?? end;
  }

  #accept(text: string): boolean {
    const { kind, text: next } = this.#next;
    if (kind === "text" || next.toLowerCase() !== text) return false;
    this.#at++;
    return true;
  }

  #expect(text: string): void {
    if (!this.#accept(text)) throw new TranslationError(`expected ${text.toUpperCase()}, got ${this.#next.text}`);
  }

  #select(): TranslatedStep[] {
    // A message that is passed on as a whole needs no step.
    const isWhole =
      !this.#input.isEvent && this.#tokens[this.#at + 1]?.text.toLowerCase() === "from" && this.#accept("*");
    if (isWhole) this.#notes.add("SELECT * passes the message on unchanged, without wrapping it in EMQX's fields.");
    const select = isWhole ? [] : [{ select: selectionOf(this.#fields()) }];
    return [...this.#rest(), ...select];
  }

  #forEach(): TranslatedStep[] {
    // After `for_each`, `text` is the element, so the payload is available only as JSON.
    if (!this.#input.isEvent && this.#earlier === null) {
      this.#selected.set("payload", { ...parsedPayload, parsed: parsedPayload, bytes: original, formats: [] });
    }
    // The last expression is the list. Its alias names the list in WHERE, and the element in DO and INCASE.
    const [path, value] = this.#fields().at(-1) as Field;
    const hasAlias = this.#tokens[this.#at - 2 * path.length]?.text.toLowerCase() === "as";
    const list = value.parsed ?? value;
    const outer = this.#selected;
    const element: Field = [hasAlias ? path : ["item"], { text: "item", type: "json", entry: list.entry }];
    const inner = new Map([...outer, [element[0].join("."), element[1]]]);
    this.#selected = new Map(inner);
    const fields = this.#accept("do") ? this.#fields(element) : [...this.#all(), element];
    // INCASE is evaluated before DO, so it does not see the aliases of DO.
    this.#selected = inner;
    const inCase = this.#accept("incase") ? [{ where: truthOf(this.#or()).text }] : [];
    this.#selected = outer;
    // EMQX treats anything but a list as an empty list.
    const forEach = { for_each: `${allOf(isList(list)).text} ? ${asDynamic(list)} : []` };
    return [...this.#rest(), forEach, ...inCase, { select: selectionOf(fields) }];
  }

  /** Parses FROM and WHERE, and returns the step for WHERE. */
  #rest(): TranslatedStep[] {
    this.#from();
    const steps = this.#accept("where") ? [{ where: truthOf(this.#or()).text }] : [];
    if (this.#next.kind !== "end") throw new TranslationError(`expected the end, got ${this.#next.text}`);
    return steps;
  }

  #from(): string[] {
    this.#expect("from");
    const filters: string[] = [];
    do {
      const { kind, text } = this.#next;
      const filter = text.slice(1, -1);
      if (kind !== "text" || !isTopicFilter(filter)) throw new TranslationError(`expected a topic filter, got ${text}`);
      filters.push(filter);
      this.#at++;
    } while (this.#accept(","));
    return filters;
  }

  /** @param element the element of FOREACH, which `*` includes */
  #fields(element?: Field): Field[] {
    const fields: Field[] = [];
    do {
      if (this.#accept("*")) {
        fields.push(...this.#all(), ...(element === undefined ? [] : [element]));
        continue;
      }
      const value = this.#or();
      const last = this.#tokens[this.#at - 1];
      const hasAlias = this.#accept("as");
      // Without an alias, the name is the last segment of the path.
      const path = hasAlias ? this.#alias() : [last?.kind === "word" ? last.text : `value${fields.length + 1}`];
      fields.push([path, value]);
      // `payload.topic` without an alias does not hide the field `topic`.
      const name = path.join(".");
      if (hasAlias || !(this.#input.fields.has(name) || this.#selected.has(name))) this.#selected.set(name, value);
    } while (this.#accept(","));
    return fields;
  }

  #alias(): string[] {
    const { kind, text } = this.#next;
    if (kind !== "text") return this.#path();
    this.#at++;
    return [text.slice(1, -1)];
  }

  #all(): Field[] {
    const all = this.#input.all.filter((name) => name !== "payload" || this.#earlier?.format !== "sparkplug");
    this.#notes.add(`Of EMQX's fields, * selects only ${all.join(", ")}.`);
    return all.map((name) => [[name], this.#field([name])]);
  }

  #or(): Value {
    let left = this.#and();
    while (this.#accept("or")) {
      const text = [left, this.#and()].map((side) => operand(truthOf(side), Binding.or)).join(" || ");
      left = { text, type: "bool", binding: Binding.or };
    }
    return left;
  }

  #and(): Value {
    let left = this.#not();
    while (this.#accept("and")) left = allOf([left, this.#not()].map((side) => operand(truthOf(side), Binding.and)));
    return left;
  }

  #not(): Value {
    return this.#accept("not") ? truthOf(this.#not(), "false") : this.#comparison();
  }

  #comparison(): Value {
    const left = this.#sum();
    if (this.#accept("is")) {
      const isNot = this.#accept("not");
      this.#expect("null");
      return isNot ? allOf(usable(left)) : isNull(left);
    }
    if (this.#accept("=~")) return matchOf(left, this.#sum());
    const isNot = this.#accept("not");
    if (isNot) this.#expect("in");
    if (isNot || this.#accept("in")) {
      this.#expect("(");
      const list = this.#parameters().map(outputOf).join(", ");
      const isIn = allOf([...defined(left), `${asDynamic(left)} in [${list}]`]);
      return isNot ? truthOf(isIn, "false") : isIn;
    }
    const signs = { "=": "==", "<>": "!=", "!=": "!=", "<=": "<=", ">=": ">=", "<": "<", ">": ">" };
    const found = Object.entries(signs).find(([sign]) => this.#accept(sign));
    return found === undefined ? left : comparisonOf(left, found[1], this.#sum());
  }

  #sum(): Value {
    let left = this.#product();
    for (;;) {
      const sign = ["+", "-"].find((one) => this.#accept(one));
      if (sign === undefined) return left;
      left = sumOf(left, sign, this.#product());
    }
  }

  #product(): Value {
    let left = this.#value();
    for (;;) {
      const sign = ["*", "/", "div", "mod", "%"].find((one) => this.#accept(one));
      if (sign === undefined) return left;
      left = productOf(left, sign, this.#value());
    }
  }

  #value(): Value {
    if (this.#accept("-")) {
      const value = this.#value();
      const constant = typeof value.constant === "number" ? { constant: -value.constant } : {};
      return computed({ text: `-${operand(value)}`, type: "number", binding: Binding.sign, ...constant }, [value]);
    }
    if (this.#accept("(")) {
      const inner = this.#or();
      this.#expect(")");
      return inner;
    }
    if (this.#accept("case")) return this.#choice(this.#next.text.toLowerCase() === "when" ? null : this.#or());
    const { kind, text } = this.#next;
    if (kind === "number") {
      this.#at++;
      return { text, type: "number", constant: Number(text) };
    }
    if (kind === "text") {
      this.#at++;
      return constantOf(text.slice(1, -1).replaceAll(/\\(.)/gu, "$1"));
    }
    for (const constant of [true, false, null]) if (this.#accept(String(constant))) return constantOf(constant);
    if (kind !== "word") throw new TranslationError(`expected a value, got ${text}`);
    const path = this.#path();
    const isCall = path.length === 1 && this.#accept("(");
    return this.#indexed(isCall ? this.#call(text) : this.#field(path));
  }

  #call(name: string): Value {
    const value = callOf(name, this.#parameters());
    const { decoding } = value;
    if (decoding === undefined) return value;
    const [known, added] = [this.#decoding ?? decoding, decoding].map((one) => JSON.stringify(decodingSteps(one)));
    if (known !== added) throw new TranslationError(`${name}() has no equivalent in a rule that decodes other data`);
    this.#decoding = decoding;
    return value;
  }

  /** @param subject the value after CASE, which each WHEN is compared with; null if each WHEN is a condition */
  #choice(subject: Value | null): Value {
    this.#expect("when");
    const when = this.#or();
    // Unlike the operator `=`, this form does not convert strings.
    const condition =
      subject === null
        ? truthOf(when)
        : allOf([...defined(subject), ...defined(when), `${asDynamic(subject)} == ${operand(when)}`]);
    this.#expect("then");
    const value = this.#or();
    if (this.#next.text.toLowerCase() === "when") return choiceOf(condition, value, this.#choice(subject));
    const otherwise = this.#accept("else") ? this.#or() : null;
    this.#expect("end");
    return choiceOf(condition, value, otherwise);
  }

  /** Resolves the longest prefix of the path that is an alias or a field. The other parts are its members. */
  #field(path: readonly string[]): Value {
    const { fields, isEvent } = this.#input;
    const memberOf = (owner: Value, key: string): Value => entryOf(owner, JSON.stringify(key));
    for (let length = path.length; length > 0; length--) {
      const name = path.slice(0, length).join(".");
      const value = this.#selected.get(name) ?? fields.get(name);
      if (value !== undefined) return path.slice(length).reduce(memberOf, value);
    }
    const [first, ...rest] = path;
    if (first === "pub_props" && !isEvent)
      return rest.map(propertyName).reduce(memberOf, { text: "properties", type: "other" });
    const name = path.join(".");
    const available = [...fields.keys()].join(", ");
    throw new TranslationError(
      `unknown field ${name}; expected one of ${available}${isEvent ? "" : `, or payload.${name}`}`,
    );
  }

  #indexed(list: Value): Value {
    if (!this.#accept("[")) return list;
    const { text: index } = this.#sum();
    this.#expect("]");
    if (!/^-?[1-9]\d*$/u.test(index)) throw new TranslationError(`the index [${index}] has no equivalent`);
    const keys = this.#accept(".") ? this.#path() : [];
    return this.#indexed(keys.map((key) => JSON.stringify(key)).reduce(entryOf, elementOf(list, Number(index))));
  }

  #path(): string[] {
    const words: string[] = [];
    do {
      const { kind, text } = this.#next;
      if (kind !== "word" && (kind !== "text" || words.length === 0)) {
        throw new TranslationError(`expected a name, got ${text}`);
      }
      words.push(kind === "text" ? text.slice(1, -1) : text);
      this.#at++;
    } while (this.#accept("."));
    return words;
  }

  #parameters(): Value[] {
    const parameters: Value[] = [];
    if (this.#accept(")")) return parameters;
    do parameters.push(this.#or());
    while (this.#accept(","));
    this.#expect(")");
    return parameters;
  }
}

/** In EMQX, + joins its operands if one of them is a string. */
function sumOf(left: Value, sign: string, right: Value): Value {
  const types = new Set([left.type, right.type]);
  if (sign === "+" && types.has("string")) return callOf("concat", [left, right]);
  const text = `${operand(left, Binding.sum)} ${sign} ${operand(right, Binding.product)}`;
  const type = sign === "-" || types.has("number") ? "number" : "other";
  return computed({ text, type, binding: Binding.sum }, [left, right]);
}

/** In EMQX, / is floating-point division even for integers, and div is integer division. */
function productOf(left: Value, sign: string, right: Value): Value {
  if (left === milliseconds && sign === "div" && right.constant === 1000) return { text: "int(at)", type: "number" };
  let text = `int(${left.text}) ${sign === "div" ? "/" : "%"} int(${right.text})`;
  if (sign === "*") text = `${operand(left, Binding.product)} * ${operand(right, Binding.sign)}`;
  if (sign === "/") text = `double(${left.text}) / ${operand(right, Binding.sign)}`;
  return computed({ text, type: "number", binding: Binding.product }, [left, right]);
}

/**
 * Builds the new payload, by key. `AS payload.x` changes the event's payload, which is all that most actions send. If
 * all aliases have that form, their keys become the new payload.
 */
function selectionOf(fields: readonly Field[]): Record<string, string> {
  const isPayloadOnly = fields.every(([path]) => path.length === 2 && path[0] === "payload");
  const selection: Record<string, string> = {};
  for (const [path, value] of fields) {
    const [name = "", ...others] = isPayloadOnly ? path.slice(1) : path;
    if (others.length > 0) {
      const all = path.join(".");
      throw new TranslationError(`AS ${all} together with other fields has no equivalent: use a name without dots`);
    }
    selection[name] = outputOf(value);
  }
  return selection;
}

/** Converts EMQX property names: `User-Property` to `userProperties`, `Content-Type` to `contentType`. */
function propertyName(name: string, index: number): string {
  if (index > 0) return name;
  if (name === "User-Property") return "userProperties";
  return name.replace(/^./u, (letter) => letter.toLowerCase()).replaceAll("-", "");
}

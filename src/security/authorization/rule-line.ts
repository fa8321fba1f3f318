// Parser for one line of an access file in Akasa's format.

import { isTenantName, tenantNameRule } from "../../foundation/base/mod.ts";
import { parseTemplate, type PatternTemplate } from "./pattern-template.ts";
import { Action, forbidRank, type Rule } from "./rule.ts";
import { AddressSet, conditions, type Conditions } from "./subject.ts";

/** The result of parsing a line: empty, a rule, or an error. */
export type ParsedLine =
  | { readonly kind: "empty" }
  | { readonly kind: "rule"; readonly rule: Rule }
  | { readonly kind: "malformed"; readonly wrong: string };

const actionsByName: Readonly<Record<string, number>> = {
  connect: Action.connect,
  publish: Action.publish,
  subscribe: Action.subscribe,
  receive: Action.receive,
  all: Action.publish | Action.subscribe | Action.receive,
};

const shape = "expected: allow|deny|forbid  publish,subscribe,receive  TOPIC-FILTER  [user=NAME ...]";

/** Reads one line of an access file: `allow publish,subscribe devices/%c/# group=devices`. */
export function parseRuleLine(line: string, number: number): ParsedLine {
  const text = line.trim();
  // A topic filter can begin with '#', but a rule cannot, so this line is a comment.
  if (text === "" || text.startsWith("#")) return { kind: "empty" };
  const wrong = (what: string): ParsedLine => ({ kind: "malformed", wrong: what });
  const tokens = tokensOf(text);
  if (tokens === null) return wrong("unterminated quotation mark");
  const [word, actionList, ...rest] = tokens;
  const [effect, rank] = word === "forbid" ? ["deny", forbidRank] : [word, 0];
  if ((effect !== "allow" && effect !== "deny") || actionList === undefined) return wrong(shape);
  const actions = parseActions(actionList);
  if (typeof actions === "string") return wrong(actions);
  const topic = actions === Action.connect ? null : rest.shift();
  if (topic === undefined) return wrong(`a topic filter is missing; ${shape}`);
  const topics = topic === null ? null : ruleTopics(topic, effect);
  if (typeof topics === "string") return wrong(topics);
  const who = parseConditions(rest);
  if (typeof who === "string") return wrong(who);
  return {
    kind: "rule",
    rule: { effect, actions: withImplied(effect, actions), topics, who, rank, line: number, text },
  };
}

/** Parses the topic of a rule in Akasa's syntax. Returns the template or an error message. */
export function ruleTopics(text: string, effect: Rule["effect"]): PatternTemplate | string {
  return parseTemplate(text, { names: true, strict: true, dollarToo: effect === "deny" });
}

/** Permission to subscribe implies permission to receive. */
export function withImplied(effect: Rule["effect"], actions: number): number {
  return effect === "allow" && (actions & Action.subscribe) !== 0 ? actions | Action.receive : actions;
}

function parseActions(list: string): number | string {
  let actions = 0;
  for (const name of list.split(",")) {
    const action = Object.hasOwn(actionsByName, name) ? actionsByName[name] : undefined;
    if (action === undefined) return "expected connect, publish, subscribe, receive or all";
    actions |= action;
  }
  if ((actions & Action.connect) !== 0 && actions !== Action.connect) {
    return "connect has no topic: give it a line of its own";
  }
  return actions;
}

function parseConditions(tokens: readonly string[]): Conditions | string {
  const values = { user: [] as string[], group: [] as string[], client: [] as string[], listener: [] as string[] };
  const tenants: string[] = [];
  // Created lazily: it uses native memory, which adds up in a file with one rule per device.
  let addresses: AddressSet | null = null;
  let anonymous = false;
  let wildcardInName = false;
  for (const [index, token] of tokens.entries()) {
    const equals = token.indexOf("=");
    const name = equals < 0 ? token : token.slice(0, equals);
    const value = token.slice(equals + 1);
    if (token === "anonymous") anonymous = true;
    else if (token === "wildcard-name") wildcardInName = true;
    else if (equals < 0 || value === "") return `condition ${index + 1}: expected ${conditionNames}`;
    else if (name === "address") {
      addresses ??= new AddressSet();
      if (!addresses.add(value))
        return `condition ${index + 1}: expected an IP address, a network such as 192.0.2.0/24, or unix`;
    } else if (name === "tenant") {
      if (!isTenantName(value)) return `condition ${index + 1}: a tenant name has ${tenantNameRule}`;
      tenants.push(value);
    } else if (isNamed(name)) values[name].push(value);
    else return `condition ${index + 1}: expected ${conditionNames}`;
  }
  const orNull = (list: string[]): string[] | null => (list.length === 0 ? null : list);
  if (anonymous && values.user.length > 0) return "anonymous has no user name: remove user= or anonymous";
  return conditions({
    users: values.user.length === 0 ? null : new Set(values.user),
    groups: orNull(values.group),
    clients: orNull(values.client),
    listeners: values.listener.length === 0 ? null : new Set(values.listener),
    tenants: tenants.length === 0 ? null : new Set(tenants),
    addresses,
    anonymous,
    wildcardInName,
  });
}

const conditionNames = "user=NAME, group=NAME, client=ID, address=NETWORK, listener=NAME, tenant=NAME or anonymous";

function isNamed(name: string): name is "user" | "group" | "client" | "listener" {
  return name === "user" || name === "group" || name === "client" || name === "listener";
}

/** Splits at whitespace outside quotation marks. Returns null for an unterminated quotation mark. */
export function tokensOf(text: string): string[] | null {
  if (!text.includes('"')) return text.split(/\s+/u);
  const tokens: string[] = [];
  for (let rest = text; rest !== "";) {
    const token = /^(?:[^\s"]|"(?:[^"\\]|\\.)*")+/u.exec(rest)?.[0];
    if (token === undefined) return null;
    tokens.push(token.replace(/"((?:[^"\\]|\\.)*)"/gu, (_, inside: string) => inside.replace(/\\(.)/gu, "$1")));
    rest = rest.slice(token.length);
    // A token must be followed by whitespace; anything else is an unterminated quotation mark.
    if (rest !== "" && !/^\s/u.test(rest)) return null;
    rest = rest.trimStart();
  }
  return tokens;
}

// Topic filters with `%c` and `%u` placeholders: parsing, and substitution of a client's names.

import { isTopicFilter } from "../../foundation/protocol/mod.ts";
import type { TopicPattern } from "./topic-pattern.ts";

/** The names that are substituted into a pattern. */
export interface ClientNames {
  readonly clientId: string;
  readonly userName: string | null;
  /** True: allow rules also accept names that contain `/`. */
  readonly allowsSlash?: boolean;
}

/** A segment of a topic level: literal text or a placeholder. */
type Segment = { readonly text: string } | { readonly name: "clientId" | "userName" };

/** A topic level of a rule: `+` or a sequence of segments. */
type LevelTemplate = "+" | readonly Segment[];

/** The topic filter of a rule, in which `%c` and `%u` are placeholders for the client's names. */
export interface PatternTemplate {
  /** Empty if the pattern is constant. */
  readonly levels: readonly LevelTemplate[];
  readonly open: boolean;
  readonly dollarToo: boolean;
  /** The pattern if it is the same for every client; otherwise null. */
  readonly constant: TopicPattern | null;
}

/** Syntax options for the topic of a rule. */
export interface TemplateSyntax {
  /** `%c` and `%u` stand for the client's names. */
  readonly names: boolean;
  /** True: `%` before anything but `c`, `u` or `%` is an error. False: it is literal, as in mosquitto's files. */
  readonly strict: boolean;
  readonly dollarToo: boolean;
}

/** Parses the topic of a rule. Returns the template or an error message. */
export function parseTemplate(text: string, syntax: TemplateSyntax): PatternTemplate | string {
  if (!isTopicFilter(text)) return "the topic is not a topic filter";
  const parts = text.split("/");
  const open = parts.at(-1) === "#";
  if (open) parts.pop();
  if (!syntax.names || !text.includes("%")) {
    const constant = { levels: parts.map((part) => (part === "+" ? null : part)), open, dollarToo: syntax.dollarToo };
    return { levels: noLevels, open, dollarToo: syntax.dollarToo, constant };
  }
  const levels: LevelTemplate[] = [];
  for (const part of parts) {
    const segments = part === "+" ? part : parseSegments(part, syntax);
    if (segments === null) return "% must be followed by c (client identifier), u (user name) or %";
    levels.push(segments);
  }
  const named = levels.some((level) => level !== "+" && level.some((segment) => "name" in segment));
  const template = { levels, open, dollarToo: syntax.dollarToo, constant: null };
  // Drop the template's copy of the levels to save memory: a file may have a rule for each of a million devices.
  return named ? template : { ...template, levels: noLevels, constant: fill(template, noNames) };
}

const noLevels: readonly LevelTemplate[] = [];
const noNames: ClientNames = { clientId: "", userName: null };

function parseSegments(part: string, syntax: TemplateSyntax): Segment[] | null {
  const segments: Segment[] = [];
  for (const token of part.match(/%.?|[^%]+/gsu) ?? []) {
    if (token === "%c") segments.push({ name: "clientId" });
    else if (token === "%u") segments.push({ name: "userName" });
    else if (token === "%%" && syntax.strict) segments.push({ text: "%" });
    else if (token.startsWith("%") && syntax.strict) return null;
    else segments.push({ text: token });
  }
  return segments;
}

/**
 * Substitutes the client's names for an allow rule. Returns null if a name is missing or contains `/`, `+` or `#`,
 * which would let the client reach the topics of other clients. `names.allowsSlash` permits `/`.
 */
export function fillToAllow(template: PatternTemplate, names: ClientNames): TopicPattern | null {
  if (template.constant !== null) return template.constant;
  for (const level of template.levels) {
    if (level === "+") continue;
    for (const segment of level) {
      if (!("name" in segment)) continue;
      const name = names[segment.name];
      if (name === null || name === "" || (names.allowsSlash === true ? /[+#]/ : /[/+#]/).test(name)) return null;
    }
  }
  return fill(template, names);
}

/**
 * Substitutes the client's names for a deny rule. A name with `/` spans several levels, so a client cannot evade the
 * rule by its choice of name. Returns null if a name is missing.
 */
export function fillToDeny(template: PatternTemplate, names: ClientNames): TopicPattern | null {
  if (template.constant !== null) return template.constant;
  const nameless = (segment: Segment): boolean => "name" in segment && names[segment.name] === null;
  if (template.levels.some((level) => level !== "+" && level.some(nameless))) return null;
  return fill(template, names);
}

function fill(template: PatternTemplate, names: ClientNames): TopicPattern {
  const levels = template.levels.flatMap((level) => {
    if (level === "+") return [null];
    const text = level.map((segment) => ("name" in segment ? (names[segment.name] ?? "") : segment.text)).join("");
    return text.split("/");
  });
  return { levels, open: template.open, dollarToo: template.dollarToo };
}

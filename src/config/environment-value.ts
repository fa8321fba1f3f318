import { createRequire } from "node:module";
import type * as Yaml from "yaml";

import type { KeySchema } from "./key-schema.ts";

// Loaded with the first value that needs it: most are texts and numbers.
const load = createRequire(import.meta.url);

/**
 * What the text of an environment variable means for a key. For a key that takes text it is that text, whatever YAML
 * would make of `/data #1`, `*:1883` or `007`; only quotation marks around it and words for null are read as in the
 * file. Anything else is YAML. A list of texts may also be written as `a,b`.
 */
export function environmentValue(schema: KeySchema, text: string): unknown {
  const trimmed = text.trim();
  if (/^(|~|null|Null|NULL)$/.test(trimmed)) return null;
  if (takesText(schema)) {
    const unquoted = /^(["']).*\1$/s.test(trimmed) ? readYaml(trimmed, "failsafe") : undefined;
    return typeof unquoted === "string" ? unquoted : trimmed;
  }
  const { items } = schema;
  const holdsTexts = items !== undefined && ("enum" in items || ("type" in items && items.type === "string"));
  if (holdsTexts) return /^(\[|- )/.test(trimmed) ? (readYaml(trimmed, "failsafe") ?? trimmed) : listOf(trimmed);
  const value = plainWord(trimmed) ?? readYaml(trimmed, "core") ?? trimmed;
  // Texts beside other things, as modules of hooks with options or without. A broken list of YAML stays a mistake.
  const mayHoldTexts = items !== undefined && "anyOf" in items;
  return mayHoldTexts && typeof value === "string" && !/^(\[|\{|- )/.test(value) ? listOf(value) : value;
}

function listOf(text: string): string[] {
  return text.split(",").map((item) => item.trim());
}

/** What YAML makes of a number or a word, which most values are; undefined: it is something else. */
function plainWord(text: string): unknown {
  if (/^(true|false|0|[1-9]\d{0,14})$/.test(text)) return JSON.parse(text);
  return /^[a-z]+$/.test(text) ? text : undefined;
}

function takesText({ type, enum: choices }: KeySchema): boolean {
  if (choices !== undefined) return choices.every((choice) => typeof choice !== "number");
  return type === "string" || (Array.isArray(type) && type.includes("string"));
}

/** Undefined where the text is not YAML, or means an alias, which there is none of. */
function readYaml(text: string, schema: "core" | "failsafe"): unknown {
  const { parseDocument } = load("yaml") as typeof Yaml;
  const document = parseDocument(text, { prettyErrors: false, logLevel: "silent", schema });
  if (document.errors.length > 0) return undefined;
  try {
    return document.toJS();
  } catch (error) {
    if (error instanceof ReferenceError) return undefined;
    throw error;
  }
}

import { createRequire } from "node:module";
import type * as Yaml from "yaml";

import type { KeySchema } from "./key-schema.ts";

// Loaded on demand, because most values are plain strings and numbers.
const load = createRequire(import.meta.url);

/**
 * Parses an environment variable for a key. A string key takes the text literally, even `/data #1`, `*:1883` or `007`;
 * only surrounding quotes and null are interpreted. Other values are parsed as YAML. A list of strings can also be
 * written as `a,b`.
 */
export function environmentValue(schema: KeySchema, text: string): unknown {
  const trimmed = text.trim();
  if (/^(|~|null|Null|NULL)$/.test(trimmed)) return null;
  if (acceptsString(schema)) {
    const unquoted = /^(["']).*\1$/s.test(trimmed) ? readYaml(trimmed, "failsafe") : undefined;
    return typeof unquoted === "string" ? unquoted : trimmed;
  }
  const { items } = schema;
  const isStringList = items !== undefined && ("enum" in items || ("type" in items && items.type === "string"));
  if (isStringList) return /^(\[|- )/.test(trimmed) ? (readYaml(trimmed, "failsafe") ?? trimmed) : listOf(trimmed);
  const value = parseSimpleValue(trimmed) ?? readYaml(trimmed, "core") ?? trimmed;
  // Lists that mix strings and objects, such as hook modules. A malformed YAML list remains an error.
  const mayHoldStrings = items !== undefined && "anyOf" in items;
  return mayHoldStrings && typeof value === "string" && !/^(\[|\{|- )/.test(value) ? listOf(value) : value;
}

function listOf(text: string): string[] {
  return text.split(",").map((item) => item.trim());
}

/** Fast path for a number or a single word. Returns undefined for anything else. */
function parseSimpleValue(text: string): unknown {
  if (/^(true|false|0|[1-9]\d{0,14})$/.test(text)) return JSON.parse(text);
  return /^[a-z]+$/.test(text) ? text : undefined;
}

function acceptsString({ type, enum: choices }: KeySchema): boolean {
  if (choices !== undefined) return choices.every((choice) => typeof choice !== "number");
  return type === "string" || (Array.isArray(type) && type.includes("string"));
}

/** Returns undefined for invalid YAML or an alias. */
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

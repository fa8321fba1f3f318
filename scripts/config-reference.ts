// Generates the configuration reference and the JSON Schema for editors from the key schemas.

import {
  chapters,
  configSchema,
  dotted,
  expectation,
  isSection,
  itemOf,
  type KeySchema,
  type KeySchemas,
  sentence,
  variableOf,
} from "../src/config/mod.ts";

/** The reference of all keys, in Markdown. */
export function configReference(): string {
  const lines = [
    "# Configuration",
    "",
    "Generated from the schema by `npm run docs`; do not edit.",
    "",
    "`akasa start --config FILE` reads a YAML file with these keys, all of which are optional. `akasa default-config`",
    "prints a file with all defaults and explanations, and `akasa check-config FILE` checks a file without starting the",
    "broker. Environment variables override the file, and their values are read as YAML:",
    "`AKASA_LISTENERS_HTTP_ADDR=127.0.0.1:8881`, `AKASA_LISTENERS_MQTT=null`. [The guide](../guide/configuration.md)",
    "explains the details. Files of the Rust original work unchanged: all of its keys are listed here.",
  ];
  for (const chapter of chapters) {
    lines.push("", `## ${chapter.title}`, "", "| Key | Value | Default | Meaning |", "|---|---|---|---|");
    lines.push(...rows(chapter.keys, []));
  }
  return `${lines.join("\n")}\n`;
}

function rows(keys: KeySchemas, path: readonly string[]): string[] {
  return Object.entries(keys).flatMap(([name, key]) => {
    const here = [...path, name];
    const inner = isSection(key) ? rows(key.properties, here) : entryRows(key, here);
    return [row(here, key), ...inner];
  });
}

function entryRows(key: KeySchema, path: readonly string[]): string[] {
  const entry = key.additionalProperties;
  if (typeof entry === "object" && isSection(entry)) return rows(entry.properties, [...path, "NAME"]);
  const item = itemOf(key);
  return item !== undefined && isSection(item) ? rows(item.properties, [...path, "NUMBER"]) : [];
}

function row(path: readonly string[], key: KeySchema): string {
  const list = key.listKey === undefined ? "" : `, list (of ${key.listKey})`;
  const several = key.several === true ? ", list of such sections" : list;
  const valueType = isSection(key)
    ? key.type === "object"
      ? "section"
      : `section${several} or null`
    : expectation(key);
  const fallback = key.default === undefined ? "required" : `\`${JSON.stringify(key.default)}\``;
  const noEffect = key.noEffect === undefined ? "" : ` Accepted without effect: ${sentence(key.noEffect)}.`;
  const meaning = `${sentence(key.description)}${noEffect}`;
  return `| \`${dotted(path)}\` | ${valueType} | ${fallback} | ${meaning} |`.replaceAll("`{}`", "");
}

/** The schema as a JSON Schema file, for editors. */
export function configJsonSchema(): string {
  const schema = {
    $schema: "https://json-schema.org/draft/2020-12/schema",
    title: "Akasa",
    ...jsonSchema(configSchema, []),
  };
  return `${JSON.stringify(schema, null, 2)}\n`;
}

function jsonSchema(key: KeySchema, path: readonly string[]): Record<string, unknown> {
  const {
    description,
    noEffect,
    expects: _,
    format: __,
    unit,
    properties,
    additionalProperties,
    required,
    several,
    listKey,
    secret: ___,
    items,
    ...rest
  } = key;
  const item = itemOf(key);
  if (several === true && item !== undefined) {
    const one = jsonSchema({ ...key, several: false }, path);
    return {
      description: sentence(description),
      anyOf: [one, { type: "array", items: jsonSchema(item, [...path, "*"]) }],
    };
  }
  const list = listKey === undefined ? undefined : properties?.[listKey];
  if (list !== undefined) {
    const { listKey: _list, ...section } = key;
    return { description: sentence(description), anyOf: [jsonSchema(section, path), jsonSchema(list, [...path, "*"])] };
  }
  const out: Record<string, unknown> = { description: sentence(description), ...rest };
  if (items !== undefined) out["items"] = item === undefined ? items : jsonSchema(item, [...path, "*"]);
  if (unit !== undefined) out["description"] = `${sentence(description)} In ${unit}.`;
  if (noEffect !== undefined)
    Object.assign(out, { deprecated: true, description: `No effect: ${sentence(noEffect)}.` });
  if (properties !== undefined) {
    const entries = Object.entries(properties).map(([name, inner]) => [name, jsonSchema(inner, [...path, name])]);
    out["properties"] = Object.fromEntries(entries);
    if (required !== undefined && required.length > 0) out["required"] = required;
  } else if (!path.includes("*")) {
    out["$comment"] = `environment: ${variableOf(path)}`;
  }
  if (typeof additionalProperties === "object") {
    out["additionalProperties"] = jsonSchema(additionalProperties, [...path, "*"]);
  } else if (additionalProperties !== undefined) {
    out["additionalProperties"] = additionalProperties;
  }
  return out;
}

// Generates the configuration reference and the JSON Schema for editors from the key schemas.

import { quantityPattern } from "../src/foundation/base/mod.ts";
import {
  chapters,
  configSchema,
  dotted,
  expectation,
  isSection,
  itemOf,
  type KeySchema,
  type KeySchemas,
  quantityUnitOf,
  sentence,
  variableOf,
} from "../src/foundation/config/mod.ts";
import { isLiveKey } from "../src/server/shard/mod.ts";

/** The reference of all keys, in Markdown. */
export function configReference(): string {
  const lines = [
    "# Configuration",
    "",
    "Generated from the schema by `npm run docs`; do not edit.",
    "",
    "These are the keys of the [configuration file](../guide/configuration.md), including all keys of the Rust original.",
    "Numbers are integers, and sizes and durations may have a [suffix](../guide/configuration.md#syntax). A key whose",
    "default is `null` also accepts that value.",
    "",
    "Keys that several sections share are described once. A row such as `listeners.ws.*` lists them.",
  ];
  for (const chapter of chapters) {
    lines.push("", `## ${chapter.title}`, "", "| Key | Value | Default | Meaning |", "|---|---|---|---|");
    lines.push(...rows(entriesOf(chapter.keys, []), new Map()));
  }
  const reloadable = chapters.flatMap(({ keys }) => entriesOf(keys, []).flatMap(reloadableKeysOf));
  lines.push(
    "",
    "## Reloadable keys",
    "",
    "`akasa reload` and SIGHUP apply these keys and sections. A change of any other key needs a restart.",
    "",
    reloadable.map((key) => `\`${key}\``).join(", "),
  );
  return `${lines.join("\n")}\n`;
}

function reloadableKeysOf({ path, children }: Entry): string[] {
  return isLiveKey(dotted(path)) ? [dotted(path)] : children.flatMap(reloadableKeysOf);
}

/** Every key as the reference writes it, with `NAME` for an entry of a map and `NUMBER` for an item of a list. */
export function referenceKeys(): string[] {
  const pathsOf = ({ path, children }: Entry): string[] => [dotted(path), ...children.flatMap(pathsOf)];
  return chapters.flatMap(({ keys }) => entriesOf(keys, []).flatMap(pathsOf));
}

/** A key, with the cells of its row and the keys below it. */
interface Entry {
  readonly name: string;
  readonly path: readonly string[];
  readonly cells: string;
  readonly children: readonly Entry[];
}

function entriesOf(keys: KeySchemas, section: readonly string[], required?: readonly string[]): Entry[] {
  return Object.entries(keys).map(([name, key]) => {
    const path = [...section, name];
    return { name, path, cells: cellsOf(key, required?.includes(name) ?? true), children: childrenOf(key, path) };
  });
}

function childrenOf(key: KeySchema, path: readonly string[]): Entry[] {
  if (isSection(key)) return entriesOf(key.properties, path);
  const entry = key.additionalProperties;
  if (typeof entry === "object" && isSection(entry)) return entriesOf(entry.properties, [...path, "NAME"]);
  const item = itemOf(key);
  return item !== undefined && isSection(item) ? entriesOf(item.properties, [...path, "NUMBER"], item.required) : [];
}

/** Equal for two keys that are documented identically, including the keys below them. */
function signatureOf({ name, cells, children }: Entry): string {
  return `${name}|${cells}(${children.map(signatureOf).join()})`;
}

/**
 * The rows of one section. Keys that an earlier section describes share one row, which names that section.
 * @param described the section that describes each signature; this function adds to it
 */
function rows(entries: readonly Entry[], described: Map<string, string>): string[] {
  const section = dotted(entries[0]?.path.slice(0, -1) ?? []);
  const byOrigin = Map.groupBy(entries, (entry) => described.get(signatureOf(entry)));
  const lines: string[] = [];
  const shared = new Set<Entry>();
  for (const [origin, group] of byOrigin) {
    if (origin === undefined || group.length === 1) continue;
    const names = group.map(({ name }) => `\`${name}\``).join(", ");
    lines.push(`| \`${section}.*\` | | | As in \`${origin}\`: ${names}. |`);
    for (const entry of group) shared.add(entry);
  }
  for (const entry of entries.filter((candidate) => !shared.has(candidate))) {
    if (section !== "" && !described.has(signatureOf(entry))) described.set(signatureOf(entry), section);
    lines.push(`| \`${dotted(entry.path)}\` | ${entry.cells} |`, ...rows(entry.children, described));
  }
  return lines;
}

/** The accepted values, in the wording of a table instead of an error message. */
function valuesOf(key: KeySchema): string {
  const list = key.listKey === undefined ? "" : ` or list (of ${key.listKey})`;
  const section = `section${key.several === true ? " or list of sections" : list}${key.type === "object" ? "" : " or null"}`;
  const values = (isSection(key) ? section : expectation(key))
    .replace(/^an integer(?: of( \w+))? from (\d+ to \d+)/, "$2$1")
    .replace("a list of values", "list");
  return key.default === null ? values.replace(/(?<!,) or null$/, "") : values;
}

function cellsOf(key: KeySchema, isRequired: boolean): string {
  const withoutDefault = isRequired ? "required" : "none";
  const fallback = key.default === undefined ? withoutDefault : `\`${JSON.stringify(key.default)}\``;
  const noEffect = key.noEffect === undefined ? "" : ` Accepted without effect: ${sentence(key.noEffect)}.`;
  const meaning = `${sentence(key.description)}${noEffect}`.replaceAll(/docs\/(\S+\/([\w-]+)\.md)/g, "[$2](../$1)");
  return `${valuesOf(key)} | ${fallback} | ${meaning}`.replaceAll("`{}`", "");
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
  if (quantityUnitOf(key, path.at(-1) ?? "") !== null)
    Object.assign(out, { type: [key.type, "string"].flat(), allOf: [{ pattern: quantityPattern.source }] });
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

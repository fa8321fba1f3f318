// Generates the reference of the `akasa` package from the exports of src/mod.ts and their doc comments.
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type Declaration, exportsOf } from "./read-declarations.ts";

const root = join(import.meta.dirname, "..");

const chapters: readonly (readonly [title: string, kinds: readonly string[]])[] = [
  ["Functions", ["function"]],
  ["Classes and constants", ["class", "const"]],
  ["Types", ["interface", "type"]],
];

/** The generated files, by their path in the repository. */
export function embeddingDocs(): Map<string, string> {
  const embedding = [
    "# Embedding API",
    "",
    "Generated from the exports of `src/mod.ts` by `npm run docs`; do not edit. The [embedding guide](../guide/embedding.md)",
    "has examples, and the [configuration reference](config.md) lists the keys of `Config`.",
  ];
  const sink = [
    "# Sink API",
    "",
    "Generated from the exports of `src/sink.ts` by `npm run docs`; do not edit. Import these names from `akasa/sink`. The",
    "[plugin guide](../guide/plugins.md#write-a-sink) has an example.",
  ];
  return new Map([
    ["docs/reference/embedding.md", pageOf("src/mod.ts", embedding)],
    ["docs/reference/sink-api.md", pageOf("src/sink.ts", sink)],
  ]);
}

function pageOf(module: string, head: readonly string[]): string {
  const entry = join(root, module);
  const { declarations, reexports } = exportsOf(readFileSync(entry, "utf8"));
  const names = new Set([...reexports, ...declarations].map(({ name }) => name));
  const exports = Array.from(names, (name) => findExport(entry, name));
  const lines = [...head];
  for (const [title, kinds] of chapters) {
    const members = exports.filter(({ kind }) => kinds.includes(kind));
    lines.push("", `## ${title}`, ...members.toSorted((a, b) => a.name.localeCompare(b.name, "en")).flatMap(describe));
  }
  return `${lines.join("\n")}\n`;
}

/** Follows re-exports from `file` to the declaration of `name`, and returns the declaration under that name. */
function findExport(file: string, name: string): Declaration {
  const { declarations, reexports } = exportsOf(readFileSync(file, "utf8"));
  const declared = declarations.find((declaration) => declaration.name === name);
  if (declared !== undefined) return declared;
  const next = reexports.find((entry) => entry.name === name);
  if (next === undefined) throw new Error(`${file} does not export ${name}`);
  const found = findExport(join(dirname(file), next.path), next.original);
  return { ...found, name, signature: found.signature.replace(` ${found.name}`, ` ${name}`) };
}

function describe({ name, doc, signature, members: declared }: Declaration): string[] {
  const tags = [...doc.tags].map(([tag, text]) => `* **${tag === "param" ? "parameter" : tag}**: ${text}`);
  const members = declared.map(({ text, doc: memberDoc }) => {
    const thrown = memberDoc.tags.get("throws");
    const description = `${memberDoc.text}${thrown === undefined ? "" : ` Throws ${thrown}`}`.trim();
    return `* \`${text.replaceAll("`", "'")}\`${description === "" ? "" : `: ${description}`}`;
  });
  const parts = [
    [`### ${name}`],
    ["```typescript", signature, "```"],
    doc.text === "" ? [] : [doc.text],
    tags,
    members,
  ];
  return parts.flatMap((part) => (part.length === 0 ? [] : ["", ...part]));
}

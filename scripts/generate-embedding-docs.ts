// Generates the reference of the `akasa` package from the exports of src/mod.ts and their doc comments.
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type Doc, docOf, interfacesOf } from "./read-declarations.ts";

const root = join(import.meta.dirname, "..");

/** An exported name, and the declaration that it leads to. */
interface Export {
  readonly name: string;
  readonly kind: string;
  readonly declaredName: string;
  readonly source: string;
  readonly doc: Doc;
  /** The declaration, up to its body. */
  readonly signature: string;
}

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
  const exports = exportedNames(readFileSync(entry, "utf8")).map((name) => findExport(entry, name, name));
  const lines = [...head];
  for (const [title, kinds] of chapters) {
    const members = exports.filter(({ kind }) => kinds.includes(kind));
    lines.push("", `## ${title}`, ...members.toSorted((a, b) => a.name.localeCompare(b.name, "en")).flatMap(describe));
  }
  return `${lines.join("\n")}\n`;
}

/** The `export { a as b } from "path"` entries of a module. */
function reexportsOf(source: string): { readonly name: string; readonly original: string; readonly path: string }[] {
  const code = source.replaceAll(/\/\*[^]*?\*\/|\/\/.*/g, "");
  return [...code.matchAll(/^export (?:type )?\{([^}]*)\} from "([^"]+)"/gm)].flatMap(([, list = "", path = ""]) =>
    Array.from(list.matchAll(/(?:type )?(\w+)(?: as (\w+))?/g), ([, original = "", name = original]) => ({
      name,
      original,
      path,
    })),
  );
}

function exportedNames(source: string): string[] {
  const declared = Array.from(source.matchAll(/^export (?:const|type|interface) (\w+)/gm), ([, name = ""]) => name);
  return [...new Set([...reexportsOf(source).map(({ name }) => name), ...declared])];
}

/** Follows re-exports from `file` to the declaration of `declaredName`. */
function findExport(file: string, declaredName: string, name: string): Export {
  const source = readFileSync(file, "utf8");
  const comment = String.raw`(/\*\*(?:(?!\*/)[^])*\*/\n)?`;
  const head = String.raw`export ((?:async )?(function|class|const|interface|type) ${declaredName}\b)`;
  const found = new RegExp(`${comment}${head}`).exec(source);
  if (found === null) {
    const next = reexportsOf(source).find((entry) => entry.name === declaredName);
    if (next === undefined) throw new Error(`${file} does not export ${declaredName}`);
    return findExport(join(dirname(file), next.path), next.original, name);
  }
  const [whole, docComment = "", start = "", kind = ""] = found;
  const rest = source.slice(found.index + whole.length);
  // The formatter ends a head with ` {`, and a type alias with `;` before an empty or unindented line.
  const end = rest.search(kind === "type" ? /;\n(?![ }])/ : kind === "const" ? / =/ : / \{\n(?!\s*readonly)|;\n/);
  const signature = `${start.replace(declaredName, name)}${rest.slice(0, end)}`;
  return { name, kind, declaredName, source, doc: docOf(docComment), signature };
}

function describe({ name, kind, declaredName, source, doc, signature }: Export): string[] {
  const tags = [...doc.tags].map(([tag, text]) => `* **${tag === "param" ? "parameter" : tag}**: ${text}`);
  const declaration = kind === "interface" ? interfacesOf(source).find((each) => each.name === declaredName) : null;
  const members = (declaration?.members ?? []).map(({ text, doc: memberDoc }) => {
    const thrown = memberDoc.tags.get("throws");
    const description = `${memberDoc.text}${thrown === undefined ? "" : ` Throws ${thrown}`}`.trim();
    return `* \`${text.replaceAll("`", "'")}\`${description === "" ? "" : `: ${description}`}`;
  });
  const head = kind === "interface" ? (signature.split(" {")[0] ?? "") : signature;
  const parts = [[`### ${name}`], ["```typescript", head, "```"], doc.text === "" ? [] : [doc.text], tags, members];
  return parts.flatMap((part) => (part.length === 0 ? [] : ["", ...part]));
}

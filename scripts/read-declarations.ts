import { type ESTree, parseSync } from "vite";

/** A member of an interface, or the constructor of a class, as its source declares it. */
export interface Member {
  readonly name: string;
  /** The declaration on one line, without its semicolon. */
  readonly text: string;
  readonly doc: Doc;
}

/** A documentation comment: its text, and its block tags by name. */
export interface Doc {
  readonly text: string;
  readonly tags: ReadonlyMap<string, string>;
}

/** An exported declaration. */
export interface Declaration {
  readonly name: string;
  readonly kind: "function" | "class" | "const" | "interface" | "type";
  /** The declaration up to its body or value. A type alias is complete. */
  readonly signature: string;
  readonly extends: string;
  readonly doc: Doc;
  /** The members of an interface, or the public constructor of a class. */
  readonly members: readonly Member[];
}

/** An entry of `export { original as name } from "path"`. */
export interface Reexport {
  readonly name: string;
  readonly original: string;
  readonly path: string;
}

/** The named exports of a module. */
export interface Exports {
  readonly declarations: readonly Declaration[];
  readonly reexports: readonly Reexport[];
}

/** A parsed file. */
interface Source {
  readonly text: string;
  readonly comments: readonly ESTree.Span[];
}

/** @throws SyntaxError if `text` is not TypeScript */
export function exportsOf(text: string): Exports {
  const { program, comments, errors } = parseSync("source.ts", text);
  if (errors[0] !== undefined) throw new SyntaxError(errors[0].message);
  const source = { text, comments };
  const statements = program.body.filter((statement) => statement.type === "ExportNamedDeclaration");
  const nameOf = (node: ESTree.ModuleExportName): string => (node.type === "Literal" ? node.value : node.name);
  return {
    declarations: statements.flatMap(({ declaration, start }) =>
      declaration === null ? [] : declarationsIn(declaration, docBefore(start, source), source),
    ),
    reexports: statements.flatMap(({ source: from, specifiers }) =>
      from === null
        ? []
        : specifiers.map(({ exported, local }) => ({
            name: nameOf(exported),
            original: nameOf(local),
            path: from.value,
          })),
    ),
  };
}

/** The exported interfaces of a source file. */
export function interfacesOf(text: string): Declaration[] {
  return exportsOf(text).declarations.filter(({ kind }) => kind === "interface");
}

function declarationsIn(node: ESTree.Declaration, doc: Doc, source: Source): Declaration[] {
  const declared = (kind: Declaration["kind"], id: ESTree.Span | null, end: number): Declaration => ({
    name: id === null ? "" : nameAt(id, source),
    kind,
    signature: source.text.slice(node.start, end).replace(/[\s;]+$/, ""),
    extends: "",
    doc,
    members: [],
  });
  switch (node.type) {
    case "FunctionDeclaration":
    case "TSDeclareFunction":
      return [declared("function", node.id, node.body?.start ?? node.end)];
    case "ClassDeclaration":
      return [{ ...declared("class", node.id, node.body.start), members: constructorsIn(node.body, source) }];
    case "VariableDeclaration":
      return node.declarations.map(({ id }) => declared("const", id, id.end));
    case "TSTypeAliasDeclaration":
      return [declared("type", node.id, node.end)];
    case "TSInterfaceDeclaration": {
      const parents = node.extends.map((parent) => codeAt(parent, source)).join(", ");
      const members = node.body.body.map((member) => memberOf(member, source));
      return [{ ...declared("interface", node.id, node.body.start), extends: parents, members }];
    }
    default:
      throw new SyntaxError(`cannot document an exported ${node.type}`);
  }
}

/** The span of a variable's name includes its type. */
function nameAt({ start, end }: ESTree.Span, { text }: Source): string {
  return text.slice(start, end).split(":", 1).join("");
}

function memberOf(node: ESTree.TSSignature, source: Source): Member {
  const text = codeAt(node, source).replace(/[;,]$/, "");
  const key = "key" in node ? codeAt(node.key, source) : text;
  return { name: "computed" in node && node.computed ? `[${key}]` : key, text, doc: docBefore(node.start, source) };
}

function constructorsIn({ body }: ESTree.ClassBody, source: Source): Member[] {
  return body.flatMap((node) => {
    if (node.type !== "MethodDefinition" || node.kind !== "constructor" || node.accessibility === "private") return [];
    const text = codeAt({ start: node.start, end: node.value.body?.start ?? node.end }, source).trimEnd();
    return [{ name: "constructor", text, doc: docBefore(node.start, source) }];
  });
}

/** The code of a node on one line, without comments. */
function codeAt({ start, end }: ESTree.Span, { text, comments }: Source): string {
  const inner = comments.filter((comment) => comment.start >= start && comment.end <= end);
  const starts = [start, ...inner.map((comment) => comment.end)];
  const code = starts.map((from, index) => text.slice(from, inner[index]?.start ?? end)).join("");
  return code.replaceAll(/\s+/g, " ").replaceAll("( ", "(").replaceAll(/,? \)/g, ")");
}

/** The documentation comment that precedes `position`. Only other comments may be between the two. */
function docBefore(position: number, source: Source): Doc {
  const comment = source.comments.findLast(({ end }) => end <= position);
  if (comment === undefined || source.text.slice(comment.end, position).trim() !== "") return docOf("");
  const text = source.text.slice(comment.start, comment.end);
  return text.startsWith("/**") ? docOf(text) : docBefore(comment.start, source);
}

function docOf(comment: string): Doc {
  const lines = comment
    .replace(/^\s*\/\*\*/, "")
    .replace(/\*\/\s*$/, "")
    .split("\n")
    .map((line) => line.replace(/^\s*\* ?/, "").trimEnd());
  const [text = "", ...tagged] = lines.join("\n").split(/^@/m);
  const tags = tagged.map((block): [string, string] => {
    const [, name = "", rest = ""] = /^(\w+)\s*([^]*)$/.exec(block) ?? [];
    return [name, oneLine(rest)];
  });
  return { text: oneLine(text), tags: new Map(tags) };
}

/** Links become the plain name of what they link to. */
function oneLine(text: string): string {
  return text
    .replaceAll(/\{@link ([\w.]+)\}/g, "`$1`")
    .replaceAll(/\s+/g, " ")
    .trim();
}

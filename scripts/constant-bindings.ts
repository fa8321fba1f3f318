// V8 folds a top-level binding into optimized code only if it is a `const` that is neither imported nor exported.
// Otherwise each use of `PacketType.puback`, of a lookup table or of `instanceof` loads and checks the value again.
import { type ESTree, parseSync, type Plugin } from "vite";

type Statement = ESTree.Program["body"][number];

/** A build plugin that applies {@link withConstantBindings} to every chunk. */
export const constantBindings: Plugin = {
  name: "constant-bindings",
  renderChunk(code, { fileName }, _options, { chunks }) {
    const imported = new Set(chunks[fileName]?.imports);
    for (const name of imported) for (const next of chunks[name]?.imports ?? []) imported.add(next);
    // In a cycle, the imports are not initialized when the chunk starts.
    return imported.has(fileName) ? null : withConstantBindings(code);
  },
};

/**
 * Makes a chunk use local constants for its classes, its exports and its imports from other chunks.
 * @throws Error if the chunk exports a variable that is assigned later, because the copies would miss its changes
 */
export function withConstantBindings(code: string): string {
  const { body } = parseSync("chunk.js", code).program;
  const mutable = new Set(body.flatMap(mutableNames));
  let result = "";
  let copiedTo = 0;
  for (const statement of body) {
    result += code.slice(copiedTo, statement.start) + rewritten(statement, code, mutable);
    copiedTo = statement.end;
  }
  return result + code.slice(copiedTo);
}

function mutableNames(statement: Statement): string[] {
  if (statement.type !== "VariableDeclaration") return [];
  return statement.declarations.flatMap(({ id, init }) =>
    id.type === "Identifier" && (statement.kind === "let" || init === null) ? [id.name] : [],
  );
}

function rewritten(statement: Statement, code: string, mutable: ReadonlySet<string>): string {
  const textOf = ({ start, end }: ESTree.Span): string => code.slice(start, end);
  if (statement.type === "ImportDeclaration" && statement.source.value.startsWith("./")) {
    const named = statement.specifiers.filter((specifier) => specifier.type === "ImportSpecifier");
    if (named.length === 0 || named.length < statement.specifiers.length) return textOf(statement);
    const imports = named.map(({ imported, local }) => `${textOf(imported)} as ${local.name}$imported`);
    const copies = named.map(({ local }) => `${local.name} = ${local.name}$imported`);
    return `import { ${imports.join(", ")} } from ${textOf(statement.source)}; const ${copies.join(", ")};`;
  }
  if (statement.type === "ExportNamedDeclaration" && statement.source === null && statement.specifiers.length > 0) {
    const copies = Array.from(new Set(statement.specifiers.map(({ local }) => textOf(local))), (name) => {
      if (mutable.has(name)) throw new Error(`${name} is exported, so it must be a constant`);
      return `${name}$exported = ${name}`;
    });
    const exports = statement.specifiers.map(
      ({ local, exported }) => `${textOf(local)}$exported as ${textOf(exported)}`,
    );
    return `const ${copies.join(", ")}; export { ${exports.join(", ")} };`;
  }
  // The bundler turns `class Name {}` into `var Name = class {}`.
  const isClass =
    statement.type === "VariableDeclaration" &&
    statement.declarations.every(({ init }) => init?.type === "ClassExpression");
  return isClass ? textOf(statement).replace(/^var /, "const ") : textOf(statement);
}

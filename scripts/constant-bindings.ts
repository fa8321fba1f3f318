// V8 folds only a `const` that is neither imported nor exported. Optimized code loads and checks every other top-level
// binding at each use, because the language allows it to change. Akasa changes none of them.
import { parseAst, type Plugin } from "vite";

type Statement = ReturnType<typeof parseAst>["body"][number];

/** What replaces a top-level statement. */
type Rewritten =
  /** Goes before all other statements, as imports and function declarations do implicitly. */
  { readonly hoisted: string } | { readonly inPlace: string };

/** Applies {@link withConstantBindings} to the chunks of a build. */
export function constantBindings(): Plugin {
  return {
    name: "constant-bindings",
    renderChunk: {
      order: "post",
      handler(code, { fileName, imports }, _options, { chunks }) {
        const reached = new Set(imports);
        for (const name of reached) for (const next of chunks[name]?.imports ?? []) reached.add(next);
        if (reached.has(fileName)) throw new Error(`${fileName} is in an import cycle, which needs live bindings`);
        return withConstantBindings(code);
      },
    },
  };
}

/**
 * Turns a chunk's functions, classes and imports of other chunks into local constants, and exports copies.
 * @throws Error if the chunk exports a `let`, whose importers would miss its changes
 */
export function withConstantBindings(code: string): string {
  const { body, hashbang } = parseAst(code);
  const variables = new Set(body.flatMap(variablesOf));
  let end = hashbang?.end ?? 0;
  let head = code.slice(0, end);
  let rest = "";
  for (const statement of body) {
    const comments = code.slice(end, statement.start);
    const rewritten = rewrite(statement, code.slice(statement.start, statement.end), variables);
    if ("hoisted" in rewritten) head += comments + rewritten.hoisted;
    else rest += comments + rewritten.inPlace;
    end = statement.end;
  }
  return `${head}\n${rest}${code.slice(end)}`;
}

function variablesOf(statement: Statement): string[] {
  if (statement.type !== "VariableDeclaration" || statement.kind !== "let") return [];
  return statement.declarations.flatMap(({ id }) => (id.type === "Identifier" ? [id.name] : []));
}

function rewrite(statement: Statement, text: string, variables: ReadonlySet<string>): Rewritten {
  if (statement.type === "FunctionDeclaration") return { hoisted: `const ${statement.id?.name} = ${text};` };
  if (statement.type === "ImportDeclaration") {
    const named = statement.specifiers.filter((specifier) => specifier.type === "ImportSpecifier");
    // The exports of Node.js do change, if an application replaces them.
    if (!statement.source.value.startsWith("./") || named.length === 0) return { hoisted: text };
    const names = named.map(({ imported, local }) => `${nameOf(imported)} as ${local.name}$in`);
    const copies = named.map(({ local }) => `${local.name} = ${local.name}$in`);
    return { hoisted: `import { ${names.join(", ")} } from ${statement.source.raw};\nconst ${copies.join(", ")};` };
  }
  if (statement.type === "ExportNamedDeclaration" && statement.source === null && statement.specifiers.length > 0) {
    const locals = new Set(statement.specifiers.map(({ local }) => nameOf(local)));
    const variable = [...locals].find((name) => variables.has(name));
    if (variable !== undefined) throw new Error(`the variable ${variable} is exported`);
    const copies = Array.from(locals, (name) => `${name}$out = ${name}`);
    const names = statement.specifiers.map(({ local, exported }) => `${nameOf(local)}$out as ${nameOf(exported)}`);
    return { inPlace: `const ${copies.join(", ")};\nexport { ${names.join(", ")} };` };
  }
  // The bundler writes a class as a `var`.
  return { inPlace: text.replace(/^var(?= [\w$]+ = class\b)/, "const") };
}

function nameOf(node: { readonly name: string } | { readonly value: string }): string {
  return "name" in node ? node.name : JSON.stringify(node.value);
}

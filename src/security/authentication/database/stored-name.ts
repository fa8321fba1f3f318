// A database may treat `ann`, `ANN` and `ann ` as equal. The spelling in the table is the user's one identity, so the
// password query is extended to return the column that it compares with the user name.

import type { Dialect } from "./statement.ts";

/** The prefix of the result columns that {@link withStoredNames} adds. */
export const storedNameColumn = "akasa_stored_name_";

const literals: Readonly<Record<Dialect, RegExp>> = {
  postgresql: /("[^"]*")|\bE'(?:[^'\\]|\\.)*'|'[^']*'|--[^\n]*|\/\*.*?\*\/|\$\$.*?\$\$/gis,
  mysql: /(`[^`]*`)|'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"|(?:--\s|#)[^\n]*|\/\*.*?\*\//gs,
  sqlite: /("[^"]*"|`[^`]*`|\[[^\]]*\])|'[^']*'|--[^\n]*|\/\*.*?\*\//gs,
};

const opening = String.raw`(?:(?:lower|upper|[lr]?trim|unaccent)\s*\(\s*)*`;
const closing = String.raw`(?:\s*(?:\)|::\w+|collate\s+\w+))*`;
const column = String.raw`(?<![\w$.])([a-z_][\w$]*(?:\.[a-z_][\w$]*)*)(?![\w$.]|\s*\()`;
const parameter = String.raw`(?:\?|\$1\b)`;
const equals = String.raw`\s*(?:<=>|==?|\bi?like\b)\s*`;
const comparison = new RegExp(
  `${column}${closing}${equals}${opening}${parameter}|${parameter}${closing}${equals}${opening}${column}`,
  "dgi",
);

/**
 * Returns the query with one more result column for each column that it compares with its parameter. Returns null
 * unless the query is a single SELECT with such a comparison outside its subqueries.
 */
export function withStoredNames(dialect: Dialect, sql: string): string | null {
  // Positions stay the same: a quoted name becomes a plain word, and strings and comments become spaces.
  const masked = withoutSubqueries(
    sql.replaceAll(literals[dialect], (text, quoted?: string) =>
      (quoted === undefined ? " " : "_").repeat(text.length),
    ),
  );
  if (masked.match(/\bselect\b/gi)?.length !== 1) return null;
  const from = Array.from(masked.matchAll(/\bfrom\b/gi), ({ index }) => index).find((at) => depthAt(masked, at) === 0);
  if (from === undefined) return null;
  const columns = new Set<string>();
  for (const { indices } of masked.matchAll(comparison)) {
    const span = indices?.[1] ?? indices?.[2];
    if (span !== undefined && span[0] > from) columns.add(sql.slice(...span));
  }
  if (columns.size === 0) return null;
  // The cast also removes the padding of PostgreSQL's char(n).
  const type = dialect === "mysql" ? "CHAR" : "TEXT";
  const added = Array.from(columns, (name, index) => `, CAST(${name} AS ${type}) AS ${storedNameColumn}${index}`);
  return `${sql.slice(0, from)}${added.join("")} ${sql.slice(from)}`;
}

/** Replaces each subquery with spaces. */
function withoutSubqueries(masked: string): string {
  let result = masked;
  for (const { index: start } of masked.matchAll(/\(\s*(?:select|with)\b/gi)) {
    let end = start + 1;
    for (let depth = 1; depth > 0 && end < masked.length; end++) depth += depthChange(masked[end]);
    result = result.slice(0, start) + " ".repeat(end - start) + result.slice(end);
  }
  return result;
}

function depthAt(masked: string, at: number): number {
  return Array.from(masked.slice(0, at), depthChange).reduce((sum, change) => sum + change, 0);
}

function depthChange(character: string | undefined): number {
  return Number(character === "(") - Number(character === ")");
}

/** Removes the differences that collations commonly ignore: case, accents, width, invisible characters and padding. */
export function plainSpelling(name: string): string {
  const plain = name
    .normalize("NFKD")
    .replaceAll(/[\p{M}\p{C}]/gu, "")
    .normalize("NFC");
  return plain.trim().toUpperCase().toLowerCase();
}

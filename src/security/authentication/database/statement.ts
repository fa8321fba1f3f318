import { SetupError } from "../../../foundation/outbound/mod.ts";

/** The SQL dialects. */
export type Dialect = "postgresql" | "mysql" | "sqlite";

/** A query in the placeholder syntax of its driver. */
export interface Statement {
  readonly sql: string;
  /** For each value that the driver expects, the index of the query parameter that provides the value. */
  readonly parameters: readonly number[];
}

/** Each pattern matches the strings, identifiers and comments of a dialect, and captures its placeholders. */
const tokens: Readonly<Record<Dialect, RegExp>> = {
  postgresql: /\bE'(?:[^'\\]|\\.)*'|'[^']*'|"[^"]*"|--[^\n]*|\/\*.*?\*\/|\$\$.*?\$\$|\w[\w$]*|(\$\d+)/gis,
  mysql: /'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"|`[^`]*`|(?:--\s|#)[^\n]*|\/\*.*?\*\/|\w[\w$]*|(\?|\$\d+)/gs,
  sqlite: /'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]|--[^\n]*|\/\*.*?\*\/|\w[\w$]*|(\?\d*|[$:@]\w+)/gs,
};

/**
 * Finds the placeholders of a configured query. `$1` and `$2` work in every dialect, and may be repeated.
 *
 * @param key the configuration key of the query, for errors
 * @param count the number of available parameters, of which the first is the user name
 * @throws SetupError if the query needs more parameters, or if a query with one parameter ignores the user name
 */
export function prepareStatement(dialect: Dialect, key: string, query: string, count: number): Statement {
  const used: number[] = [];
  const named = new Map<string, number>();
  const sql = query.replaceAll(tokens[dialect], (token: string, placeholder: string | undefined) => {
    if (placeholder === undefined) return token;
    const next = Math.max(-1, ...used) + 1;
    const index = /^[$?]\d+$/.test(placeholder) ? Number(placeholder.slice(1)) - 1 : (named.get(placeholder) ?? next);
    if (placeholder !== "?") named.set(placeholder, index);
    used.push(index);
    // PostgreSQL rejects gaps in the numbering.
    return dialect === "postgresql" ? `$${[...new Set(used)].indexOf(index) + 1}` : "?";
  });
  if (used.some((index) => index < 0 || index >= count)) {
    const available = count === 1 ? "$1 (the user name)" : "$1 (the user name) and $2 (the access)";
    throw new SetupError(`${key}: too many parameters; expected only ${available}, which may be repeated`);
  }
  if (count === 1 && used.length === 0) {
    throw new SetupError(`${key}: expected the user name as the parameter $1, without quotes`);
  }
  return { sql, parameters: dialect === "postgresql" ? [...new Set(used)] : used };
}

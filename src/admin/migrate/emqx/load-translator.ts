import type { TranslatedRule } from "./emqx-sql.ts";

/** Loads the translator of SQL rules on demand, because it needs the expression language. */
export async function loadEmqxTranslator(): Promise<(sql: string) => TranslatedRule> {
  return (await import("./emqx-sql.ts")).translateEmqxSql;
}

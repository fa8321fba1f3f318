import assert from "node:assert/strict";
import { test } from "node:test";
import type { Dialect } from "./statement.ts";
import { withStoredNames } from "./stored-name.ts";

const cases: readonly (readonly [Dialect, query: string, columns: readonly string[] | null])[] = [
  ["mysql", "SELECT hash FROM users WHERE `user name`=? AND active = 1", ["`user name`"]],
  ["mysql", "SELECT hash FROM users WHERE name = ? OR ? = email", ["name", "email"]],
  ["mysql", "SELECT 'FROM x = ?' -- FROM y = ?\nFROM users u WHERE u.name LIKE ?", ["u.name"]],
  ["postgresql", 'SELECT hash, (SELECT g FROM t WHERE who = $1) FROM u WHERE u."Name"::text = $1', ['u."Name"']],
  ["sqlite", "select hash from users where lower(trim(name)) = lower(?) limit 1", ["name"]],
  ["postgresql", "SELECT hash FROM a WHERE name = $1 UNION SELECT hash FROM b WHERE name = $1", null],
  ["postgresql", "SELECT hash FROM users WHERE digest = md5($1)", null],
  ["mysql", "CALL password_of(?)", null],
];

for (const [dialect, query, columns] of cases) {
  test(`the stored name is ${columns?.join(" or ") ?? "unknown"} in ${JSON.stringify(query)}`, () => {
    const sql = withStoredNames(dialect, query);
    assert.deepEqual(sql && Array.from(sql.matchAll(/CAST\((.*?) AS/g), ([, name]) => name), columns);
  });
}

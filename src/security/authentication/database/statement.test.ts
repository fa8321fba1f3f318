import assert from "node:assert/strict";
import { it } from "node:test";
import { prepareStatement } from "./statement.ts";

it("finds placeholders outside strings and comments", () => {
  for (const [dialect, query, sql, parameters] of [
    ["postgresql", "a = $1 AND $2 = $2 AND b ? '$3' -- $4", "a = $1 AND $2 = $2 AND b ? '$3' -- $4", [0, 1]],
    ["postgresql", "rw = $2", "rw = $1", [1]],
    ["mysql", "'\\'?' = ? AND `?` >= ? # ?", "'\\'?' = ? AND `?` >= ? # ?", [0, 1]],
    ["mysql", "$2 = $1 OR $1", "? = ? OR ?", [1, 0, 0]],
    ["sqlite", ":name = :name AND ?2 /* ? */", "? = ? AND ? /* ? */", [0, 0, 1]],
  ] as const) {
    assert.deepEqual(prepareStatement(dialect, "acl_query", query, 2), { sql, parameters });
  }
});

it("rejects a query with too many parameters", () => {
  assert.throws(() => prepareStatement("mysql", "password_query", "a = ? OR b = ?", 1), /too many parameters/);
});

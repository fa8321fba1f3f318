// Entry point of a thread that queries an SQLite file; see drivers.ts.

import { DatabaseSync } from "node:sqlite";
import { parentPort } from "node:worker_threads";
import type { SqliteReply, SqliteTask } from "./drivers.ts";

/** Opens the file for each query, so that a replaced file takes effect. */
function query({ file, busyMilliseconds, sql, values }: SqliteTask): SqliteReply {
  let database: DatabaseSync | null = null;
  try {
    const options = { readOnly: true, timeout: busyMilliseconds, enableDoubleQuotedStringLiterals: true };
    database = new DatabaseSync(file, options);
    const statement = database.prepare(sql);
    statement.setReturnArrays(true);
    // A number would be bound as a real, which never equals the digits in a text column.
    const rows: unknown = statement.all(...values.map((value) => (typeof value === "number" ? BigInt(value) : value)));
    return { ok: true, columns: statement.columns().map(({ name }) => name), rows: rows as unknown[][] };
  } catch (error) {
    return { ok: false, error: error instanceof Error ? error.message : "the query failed" };
  } finally {
    database?.close();
  }
}

parentPort?.on("message", (task: SqliteTask) => parentPort?.postMessage(query(task)));

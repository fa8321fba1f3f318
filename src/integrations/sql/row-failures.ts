/** The fields in which `pg` (`severity`, `code`) and `mysql2` (`sqlState`, `errno`) report a server's error. */
interface DatabaseError extends Error {
  readonly code?: unknown;
  readonly severity?: unknown;
  readonly sqlState?: unknown;
  readonly errno?: unknown;
}

/**
 * MySQL errors whose SQLSTATE is too general: a lock timeout (1205), a canceled statement (1317), SIGNAL (1644), and
 * the statement timeouts of MariaDB (1969) and MySQL (3024).
 */
const mysqlErrors: ReadonlySet<unknown> = new Set([1205, 1317, 1644, 1969, 3024]);

/**
 * Returns true for a database error that one row can cause without being invalid: a deadlock, a lock or statement
 * timeout, or an error of a trigger. The other classes concern the connection, the transaction or the whole server.
 */
export function mayConcernOneRow({ code, severity, sqlState, errno }: DatabaseError): boolean {
  const state = severity === undefined ? sqlState : code;
  if (mysqlErrors.has(errno) || state === "57014") return true;
  return typeof state === "string" && /^[\dA-Z]{5}$/.test(state) && !/^(?:08|25|26|42|5[378]|70|HY)/.test(state);
}

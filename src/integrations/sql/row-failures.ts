/** The fields in which `pg` (`severity`, `code`) and `mysql2` (`sqlState`, `code`) report a server's error. */
interface DatabaseError extends Error {
  readonly code?: unknown;
  readonly severity?: unknown;
  readonly sqlState?: unknown;
}

/**
 * Returns true for a database error that one row can cause without being invalid: a deadlock, a lock or statement
 * timeout, or an error of a trigger. The other classes concern the connection, the transaction or the whole server.
 */
export function mayConcernOneRow({ code, severity, sqlState }: DatabaseError): boolean {
  const state = severity === undefined ? sqlState : code;
  if (code === "ER_LOCK_WAIT_TIMEOUT" || code === "ER_SIGNAL_EXCEPTION" || state === "57014") return true;
  return typeof state === "string" && /^[\dA-Z]{5}$/.test(state) && !/^(?:08|25|26|42|5[378]|70|HY)/.test(state);
}

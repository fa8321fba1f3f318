/** The fields in which the client libraries report a server's error code. */
interface ServerError extends Error {
  readonly code?: unknown;
  /** PostgreSQL. */
  readonly severity?: unknown;
  /** MySQL. */
  readonly sqlState?: unknown;
  /** Kafka. */
  readonly apiId?: unknown;
}

/** Common SQLSTATE codes, and the two-character classes for the others. */
const sqlStates: ReadonlyMap<string, string> = new Map([
  ["08", "connection error"],
  ["22", "invalid data"],
  ["22001", "a value is too long for its column"],
  ["22003", "a number is out of range"],
  ["22P02", "a value does not match the type of its column"],
  ["23", "constraint violation"],
  ["23502", "not-null constraint violation"],
  ["23503", "foreign key violation"],
  ["23505", "unique constraint violation"],
  ["23514", "check constraint violation"],
  ["25", "invalid transaction state"],
  ["28", "authentication failed"],
  ["40", "transaction rolled back"],
  ["42", "invalid statement or missing permission"],
  ["42501", "permission denied"],
  ["42703", "a column does not exist"],
  ["42P01", "the table does not exist"],
  ["53", "the server is out of resources"],
  ["54", "a server limit is exceeded"],
  ["57", "the server is shutting down or canceled the statement"],
  ["P0", "a trigger raised an error"],
]);

/** Describes the error of a database, Kafka or an MQTT broker by its code alone. Null: it has no such code. */
export function serverErrorCode({ code, severity, sqlState, apiId }: ServerError): string | null {
  if (severity !== undefined && isSqlState(code)) {
    return `${sqlStates.get(code) ?? sqlStates.get(code.slice(0, 2)) ?? "database error"} (SQLSTATE ${code})`;
  }
  if (isSqlState(sqlState)) return `${isConstantName(code) ? code : "database error"} (SQLSTATE ${sqlState})`;
  if (isConstantName(apiId)) return `Kafka error ${apiId}`;
  if (typeof code === "string" && /^(?:PROTOCOL|PLT_KFK)_[A-Z_]+$/.test(code) && !code.endsWith("_MULTIPLE"))
    return code;
  return typeof code === "number" && code >= 0x80 && code <= 0xff ? `MQTT reason code 0x${code.toString(16)}` : null;
}

function isSqlState(value: unknown): value is string {
  return typeof value === "string" && /^[\dA-Z]{5}$/.test(value);
}

/** The libraries look these names up by number, so a server cannot choose their text. */
function isConstantName(value: unknown): value is string {
  return typeof value === "string" && /^[A-Z][A-Z\d_]{2,80}$/.test(value);
}

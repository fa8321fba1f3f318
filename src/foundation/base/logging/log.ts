/**
 * The fields of a log line. They never contain a payload, a password or another secret, with one exception: the field
 * `restrictedDetail` holds an error message that may quote a payload. It is removed before the line is written, and
 * only API roles that may read payloads can request it.
 */
export type LogFields = Readonly<Record<string, string | number | boolean | null | undefined>>;

/** The destination of log entries. */
export interface Logger {
  /** False if `debug` does nothing, so callers can skip building per-client entries. Default: true. */
  readonly debugEnabled?: boolean;
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
}

/**
 * Makes fields safe to serialize and to send to other threads. JavaScript hooks can pass any value, and logging must
 * never crash the broker.
 */
export function plainFields(fields: LogFields | null | undefined): LogFields {
  const given = Object.entries(fields ?? {});
  if (given.every(([, value]) => isPlain(value))) return fields ?? {};
  return Object.fromEntries(given.map(([name, value]) => [name, plain(value)])) as LogFields;
}

function isPlain(value: unknown): boolean {
  return value === null || ["string", "number", "boolean", "undefined"].includes(typeof value);
}

function plain(value: unknown): unknown {
  if (value instanceof Error) return { type: value.name, message: value.message, stack: value.stack };
  if (isPlain(value)) return value;
  if (typeof value !== "object") return typeof value === "bigint" ? value.toString() : `a ${typeof value}`;
  try {
    return JSON.parse(JSON.stringify(value)) as unknown;
  } catch (error) {
    // The value contains a BigInt or a cycle.
    return `not shown: ${error instanceof Error ? error.message.split("\n")[0] : "not serializable"}`;
  }
}

const nothing = (): void => {};

/** A logger that discards everything. */
export const silentLogger: Logger = {
  debugEnabled: false,
  debug: nothing,
  info: nothing,
  warn: nothing,
  error: nothing,
};

import { type Clock, systemClock } from "../time/clock.ts";
import { type LogFields, type Logger, plainFields } from "./log.ts";

/** A log entry. */
export interface LogLine {
  /** Milliseconds since 1970. */
  readonly time: number;
  readonly level: "debug" | "info" | "warn" | "error";
  readonly message: string;
  readonly fields: LogFields;
  /** The field `restrictedDetail`, which may quote a payload. */
  readonly detail?: string;
}

/** Number of recent entries that are kept. */
const latestMax = 200;

/** Maximum number of kept info entries, so that routine entries do not evict warnings. */
const latestInfoMax = 100;

/** Kept fields are truncated to this length, because a topic may have 65,535 characters. */
const fieldCharactersMax = 500;

/** A logger that forwards entries to another logger and to listeners, and keeps the most recent entries. */
export class LogFeed implements Logger {
  readonly #target: Logger;
  readonly #clock: Pick<Clock, "wallTime">;
  readonly #listeners = new Set<(line: LogLine) => void>();
  readonly #latest: LogLine[] = [];

  constructor(target: Logger, clock: Pick<Clock, "wallTime"> = systemClock) {
    this.#target = target;
    this.#clock = clock;
  }

  /** The most recent entries above debug level, oldest first. */
  get latest(): readonly LogLine[] {
    return this.#latest;
  }

  get debugEnabled(): boolean {
    return this.#target.debugEnabled !== false;
  }

  listen(listener: (line: LogLine) => void): Disposable {
    // Wrap the listener, so that the same function can be registered twice.
    const entry = (line: LogLine): void => listener(line);
    this.#listeners.add(entry);
    return { [Symbol.dispose]: () => void this.#listeners.delete(entry) };
  }

  debug(message: string, fields?: LogFields): void {
    if (this.debugEnabled) this.#log("debug", message, fields);
  }

  info(message: string, fields?: LogFields): void {
    this.#log("info", message, fields);
  }

  warn(message: string, fields?: LogFields): void {
    this.#log("warn", message, fields);
  }

  error(message: string, fields?: LogFields): void {
    this.#log("error", message, fields);
  }

  #log(level: LogLine["level"], message: string, given?: LogFields): void {
    const { restrictedDetail, ...fields } = plainFields(given);
    this.#target[level](message, fields);
    const detail =
      typeof restrictedDetail === "string" ? { detail: restrictedDetail.slice(0, fieldCharactersMax) } : {};
    const line = { time: this.#clock.wallTime(), level, message, fields, ...detail };
    for (const listener of this.#listeners) listener(line);
    if (level === "debug") return;
    this.#latest.push({ ...line, fields: shortenedFields(fields) });
    const infos = this.#latest.filter((each) => each.level === "info");
    const [oldest] = infos.length > latestInfoMax ? infos : this.#latest;
    const isFull = infos.length > latestInfoMax || this.#latest.length > latestMax;
    if (isFull && oldest !== undefined) this.#latest.splice(this.#latest.indexOf(oldest), 1);
  }
}

/** A logger that removes `restrictedDetail` from each line. A {@link LogFeed} already does. */
export function withoutDetails(target: Logger): Logger {
  if (target instanceof LogFeed) return target;
  const writer =
    (level: LogLine["level"]): Logger["info"] =>
    (message, given) => {
      if (given?.["restrictedDetail"] === undefined) return target[level](message, given);
      const { restrictedDetail: _, ...fields } = given;
      return target[level](message, fields);
    };
  return {
    get debugEnabled() {
      return target.debugEnabled !== false;
    },
    debug: writer("debug"),
    info: writer("info"),
    warn: writer("warn"),
    error: writer("error"),
  };
}

/** Truncates long values, which a client may have chosen. */
export function shortenedFields(fields: LogFields): LogFields {
  const isLong = (value: unknown): value is string => typeof value === "string" && value.length > fieldCharactersMax;
  if (!Object.values(fields).some(isLong)) return fields;
  const pairs = Object.entries(fields).map(([name, value]) => {
    return [name, isLong(value) ? `${value.slice(0, fieldCharactersMax)}…` : value];
  });
  return Object.fromEntries(pairs) as LogFields;
}

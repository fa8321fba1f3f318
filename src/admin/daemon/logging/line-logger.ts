import {
  isJournal,
  type LogFields,
  type Logger,
  plainFields,
  systemClock,
  withPriority,
} from "../../../foundation/base/mod.ts";

/** How and what to log. */
export interface LineLoggerOptions {
  readonly level: "debug" | "info" | "warn" | "error";
  readonly format: "text" | "json";
  readonly nodeId: string;
  /** Receives complete lines. Default: standard output. */
  readonly write?: (line: string) => void;
}

/** A logger whose level can change. */
export interface LevelledLogger extends Logger {
  setLevel(level: LineLoggerOptions["level"]): void;
}

const levels = ["debug", "info", "warn", "error"] as const;

/** Creates a logger that writes one JSON or text line per entry. It uses no library, to keep startup fast. */
export function createLineLogger(options: LineLoggerOptions): LevelledLogger {
  const { nodeId: node, write = (line: string) => void process.stdout.write(line) } = options;
  const toJournal = options.write === undefined && isJournal(1);
  const lineOf = { json: jsonLine, text: toJournal ? journalLine : textLine }[options.format];
  let lowest = levels.indexOf(options.level);
  const log = (level: LineLoggerOptions["level"]) => {
    const rank = levels.indexOf(level);
    return (msg: string, fields?: LogFields): void => {
      if (rank < lowest) return;
      const time = new Date(systemClock.wallTime()).toISOString();
      const line = lineOf({ level, time, node, ...renamed(plainFields(fields)), msg });
      write(toJournal ? withPriority(level, line) : line);
    };
  };
  return {
    get debugEnabled() {
      return lowest === 0;
    },
    setLevel: (level) => void (lowest = levels.indexOf(level)),
    debug: log("debug"),
    info: log("info"),
    warn: log("warn"),
    error: log("error"),
  };
}

/** Reserved field names. A hook's field with such a name is renamed. */
const reservedNames: ReadonlySet<string> = new Set(["level", "time", "node", "msg"]);

function renamed(fields: LogFields): LogFields {
  const given = Object.entries(fields);
  if (!given.some(([name]) => reservedNames.has(name))) return fields;
  return Object.fromEntries(given.map(([name, value]) => [reservedNames.has(name) ? `${name}_` : name, value]));
}

function jsonLine(entry: Readonly<Record<string, unknown>>): string {
  return `${JSON.stringify(entry)}\n`;
}

function textLine(entry: Readonly<Record<string, unknown>>): string {
  return `${String(entry["time"])} ${String(entry["level"]).toUpperCase().padEnd(5)} ${entryText(entry)}\n`;
}

function journalLine(entry: Readonly<Record<string, unknown>>): string {
  return `${entryText(entry)}\n`;
}

/** Formats the message and fields, for a destination that adds time and level itself. */
export function entryText(entry: Readonly<Record<string, unknown>>): string {
  const { time: _time, level: _level, msg, node: _node, ...fields } = entry;
  const pairs = Object.entries(fields).map(([name, value]) => (value === undefined ? "" : ` ${name}=${shown(value)}`));
  return `${escaped(String(msg))}${pairs.join("")}`;
}

function shown(value: unknown): string {
  const text = typeof value === "string" ? value : JSON.stringify(value);
  return /^[^\s"=\\]+$/.test(text) ? escaped(text) : escaped(JSON.stringify(text));
}

/** Escapes peer-chosen text, so that it cannot start a line or control a terminal. */
function escaped(text: string): string {
  // oxlint-disable-next-line no-control-regex -- matches control characters on purpose
  return text.replace(/[\u0000-\u001f\u007f-\u009f\u2028\u2029\u202a-\u202e\u2066-\u2069]/g, (character) => {
    return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  });
}

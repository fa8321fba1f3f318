// The windows of one flow, and the log that stores them. Each batch appends its readings to the log. The oldest record
// is dropped once the windows that begin in it have been written again, so no batch rewrites the whole table.
import type { Logger } from "../../../foundation/base/mod.ts";
import { tenantOf } from "../../../foundation/protocol/mod.ts";

/** The limits of the windows of one step. */
export interface WindowLimits {
  readonly length: number;
  readonly stride: number;
  readonly bytesMax: number;
  readonly idleMillisecondsMax: number;
}

/** One message's contribution to a window. */
export interface WindowReading {
  /** Qualified with the tenant. */
  readonly key: string;
  /** In JSON, so that a value is the same before and after a restart. */
  readonly value: string;
  /** Null if repeated messages are not detected. */
  readonly id: string | null;
  /** Arrival time, in milliseconds since 1970. It is stable across redeliveries. */
  readonly at: number;
}

/** The changes of the log, which must be stored together with the acknowledgement of their batch. */
export interface WindowChanges {
  readonly appended: readonly string[];
  /** The number of oldest records that are no longer needed. */
  readonly dropped: number;
}

/** A record is a JSON list of entries. `add` is ignored unless the log still has the window's `set`. */
type Entry =
  | readonly [
      action: "set" | "add",
      step: string,
      key: string,
      at: number,
      count: number,
      values: string[],
      ids: string[],
    ]
  | readonly [action: "delete", step: string, key: string];

interface Window {
  readonly step: StepWindows;
  readonly key: string;
  readonly values: string[];
  readonly ids: string[];
  at: number;
  /** All readings that have ever entered, from which the stride counts. */
  count: number;
  bytes: number;
  /** The record with the window's latest `set`; null until there is one. */
  origin: LogRecord | null;
}

interface StepWindows extends WindowLimits {
  readonly name: string;
  /** Least recently changed first. */
  windows: Map<string, Window>;
  bytes: number;
}

interface LogRecord {
  characters: number;
  /** The windows that have this record as their origin. */
  readonly windows: Set<Window>;
}

/** The memory of a window and of a string, besides their characters. */
const windowOverhead = { window: 300, value: 32 } as const;

/** A client sends all its unacknowledged messages again, which by default are at most 20 in most libraries. */
const idsMin = 32;

const recordCharactersMax = 128 * 1024;

/** Well below the 65,535 messages that a session can have in flight. */
const recordsMax = 20_000;

/** The log may be as large as the windows are in memory, plus this much. */
const slackCharacters = 64 * 1024;

const warningMilliseconds = 60_000;

/** The windows of all `window` steps of a flow. */
export class WindowTable {
  readonly #logger: Logger;
  readonly #steps = new Map<string, StepWindows>();
  readonly #log: LogRecord[] = [];
  #logCharacters = 0;
  /** The number of readings that each window has received since the last batch. */
  readonly #changed = new Map<Window, number>();
  #deleted: Entry[] = [];
  #latest = -Infinity;
  #warnedAt = -Infinity;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  get hasSteps(): boolean {
    return this.#steps.size > 0;
  }

  /** Returns the name of the step's windows. An edit keeps the windows of steps whose `identity` is unchanged. */
  addStep(identity: string, limits: WindowLimits): string {
    let name = identity;
    while (this.#steps.has(name)) name += "+";
    this.#steps.set(name, { ...limits, name, windows: new Map(), bytes: 0 });
    return name;
  }

  /** Replays the stored log. Call this once, before the first reading. */
  restore(records: readonly string[]): void {
    const obsolete = new Map<string, Entry>();
    for (const text of records) {
      const record = { characters: text.length, windows: new Set<Window>() };
      this.#log.push(record);
      this.#logCharacters += text.length;
      for (const entry of JSON.parse(text) as Entry[]) {
        const [action, name, key] = entry;
        const step = this.#steps.get(name);
        if (step !== undefined) this.#replay(step, entry, record);
        // If a later edit brings the step back, its windows would have a gap.
        else if (action === "set") obsolete.set(`${name} ${key}`, ["delete", name, key]);
      }
    }
    this.#deleted = [...obsolete.values()];
    for (const step of this.#steps.values()) {
      step.windows = new Map([...step.windows].toSorted(([, one], [, other]) => one.at - other.at));
    }
  }

  /** Adds a reading. Returns its window as a JSON list, or null if the window is not due. */
  enter(name: string, { key, value, id, at }: WindowReading): string | null {
    const step = this.#steps.get(name) as StepWindows;
    const known = step.windows.get(key);
    if (known !== undefined && at - known.at > step.idleMillisecondsMax) this.#delete(known);
    const window = step.windows.get(key) ?? createWindow(step, key);
    if (id !== null && window.ids.includes(id)) return null;
    step.windows.delete(key);
    step.windows.set(key, window);
    append(window, [value], id === null ? [] : [id]);
    window.at = Math.max(window.at, at);
    window.count++;
    this.#latest = at;
    this.#changed.set(window, (this.#changed.get(window) ?? 0) + 1);
    if (step.bytes > step.bytesMax) this.#evict(step, window);
    const isDue = window.values.length === step.length && (window.count - step.length) % step.stride === 0;
    return isDue ? `[${window.values.join(",")}]` : null;
  }

  forgetTenant(name: string, tenant: string): void {
    for (const window of this.#steps.get(name)?.windows.values() ?? []) {
      if (tenantOf(window.key) === tenant) this.#delete(window);
    }
  }

  /** Ends a batch. Returns null if it has changed nothing. */
  takeChanges(): WindowChanges | null {
    let charactersMax = slackCharacters;
    for (const step of this.#steps.values()) {
      for (const window of step.windows.values()) {
        if (this.#latest - window.at <= step.idleMillisecondsMax) break;
        this.#delete(window);
      }
      charactersMax += step.bytes;
    }
    const dropped = this.#dropOldRecords(charactersMax);
    const appended: string[][] = [];
    let record: LogRecord | null = null;
    const write = (entry: Entry): LogRecord => {
      if (record === null || record.characters > recordCharactersMax) {
        record = { characters: 0, windows: new Set() };
        this.#log.push(record);
        appended.push([]);
      }
      const text = JSON.stringify(entry);
      appended.at(-1)?.push(text);
      record.characters += text.length;
      this.#logCharacters += text.length;
      return record;
    };
    for (const entry of this.#deleted.splice(0)) write(entry);
    for (const [window, added] of this.#changed) {
      const { step, key, at, count, values, ids, origin } = window;
      if (origin === null || added >= values.length)
        setOrigin(window, write(["set", step.name, key, at, count, values, ids]));
      else write(["add", step.name, key, at, count, values.slice(-added), ids.slice(-added)]);
    }
    this.#changed.clear();
    return appended.length + dropped === 0
      ? null
      : { appended: appended.map((entries) => `[${entries.join(",")}]`), dropped };
  }

  /** Schedules the windows of the dropped records for a rewrite, and returns the number of these records. */
  #dropOldRecords(charactersMax: number): number {
    let dropped = 0;
    for (const { characters, windows } of this.#log) {
      if (windows.size > 0 && this.#logCharacters <= charactersMax && this.#log.length - dropped <= recordsMax) break;
      for (const window of windows) this.#changed.set(window, Infinity);
      this.#logCharacters -= characters;
      dropped++;
    }
    this.#log.splice(0, dropped);
    return dropped;
  }

  #replay(step: StepWindows, entry: Entry, record: LogRecord): void {
    const known = step.windows.get(entry[2]);
    if (entry[0] !== "add" && known !== undefined) removeWindow(known);
    if (entry[0] === "delete") return;
    const [action, , key, at, count, values, ids] = entry;
    const window = action === "set" ? createWindow(step, key) : known;
    if (window === undefined) return;
    if (action === "set") setOrigin(window, record);
    append(window, values, ids);
    window.at = at;
    window.count = count;
  }

  /** Frees a little more than necessary, so that the next readings need not search again. */
  #evict(step: StepWindows, newest: Window): void {
    for (const window of step.windows.values()) {
      if (step.bytes <= 0.99 * step.bytesMax || window === newest) break;
      this.#delete(window);
    }
    if (Math.abs(newest.at - this.#warnedAt) < warningMilliseconds) return;
    this.#warnedAt = newest.at;
    const fields = { windows: step.windows.size, maxBytes: step.bytesMax };
    this.#logger.warn("flow windows exceed max_bytes; evicting the least recently used windows", fields);
  }

  #delete(window: Window): void {
    removeWindow(window);
    this.#changed.delete(window);
    if (window.origin !== null) this.#deleted.push(["delete", window.step.name, window.key]);
  }
}

function createWindow(step: StepWindows, key: string): Window {
  const window = {
    step,
    key,
    values: [],
    ids: [],
    at: 0,
    count: 0,
    bytes: windowOverhead.window + bytesOf(key),
    origin: null,
  };
  step.windows.set(key, window);
  step.bytes += window.bytes;
  return window;
}

function removeWindow(window: Window): void {
  window.step.windows.delete(window.key);
  window.step.bytes -= window.bytes;
  window.origin?.windows.delete(window);
}

function setOrigin(window: Window, record: LogRecord): void {
  window.origin?.windows.delete(window);
  window.origin = record;
  record.windows.add(window);
}

function append(window: Window, values: readonly string[], ids: readonly string[]): void {
  const { step } = window;
  const growth = slide(window.values, values, step.length) + slide(window.ids, ids, Math.max(idsMin, step.length));
  window.bytes += growth;
  step.bytes += growth;
}

/** Appends to a list of limited length, and returns the change of its memory. */
function slide(list: string[], added: readonly string[], length: number): number {
  let growth = 0;
  for (const text of added) {
    growth += windowOverhead.value + bytesOf(text);
    if (list.push(text) > length) growth -= windowOverhead.value + bytesOf(list.shift() ?? "");
  }
  return growth;
}

/** A character takes at most two bytes in memory, and a character of JSON at most two characters in the log. */
function bytesOf(json: string): number {
  return 2 * json.length;
}

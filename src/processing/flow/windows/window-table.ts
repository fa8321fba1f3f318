// The windows of one flow, and the log that stores them. Each batch appends its changes to the log. The oldest record
// is dropped once the windows that begin in it have been written again, so no batch rewrites the whole table.
import type { Logger } from "../../../foundation/base/mod.ts";
import { tenantOf } from "../../../foundation/protocol/mod.ts";
import type { AbandonedWindow } from "./closed-window.ts";
import { KeyEstimate } from "./key-estimate.ts";
import { digestsIn, idCharacters, storedIds } from "./recent-ids.ts";
import { bytesOf, type WindowContent } from "./window-content.ts";
import { entriesOf, isSilenceStep, type WindowEntry as Entry } from "./window-log.ts";

/** The limits of the windows of one step. */
export interface WindowLimits {
  readonly bytesMax: number;
  readonly idleMillisecondsMax: number;
  /** How many readings of a key are remembered to detect duplicates. */
  readonly idsMax: number;
}

/** Why the table deletes a window. */
export type ReleaseCause = "evicted" | "idle";

/** What differs between windows of a length and windows of a time. */
export interface WindowKind<Content extends WindowContent> {
  create(): Content;
  /** Called before an idle or evicted window is deleted. */
  release?(window: Window<Content>, cause: ReleaseCause): void;
  /** True for a window that is never evicted. */
  mustStay?(window: Window<Content>): boolean;
  /** Reduces the memory of a window without changing its results. */
  fold?(window: Window<Content>): void;
  /** Reduces the `spareBytes` of a window. */
  shed?(window: Window<Content>, spareBytesMax: number): void;
  /** Called for a key that a move brings, and that the flow has too. Default: the moved window is dropped. */
  merge?(moved: Window<Content>, own: Window<Content>): void;
  /** The `unwritten` of a window that an earlier version has stored. Default: all its readings. */
  unwrittenAfter?(count: number): number;
  /** Estimates the memory of the full contents of so many keys. Absent: evictions are not reported. */
  bytesFor?(keys: number): number;
}

/** The changes of the log, which must be stored together with the acknowledgement of their batch. */
export interface WindowChanges {
  readonly appended: readonly string[];
  /** The number of oldest records that are no longer needed. */
  readonly dropped: number;
}

/** The state of one key. */
export interface Window<Content extends WindowContent = WindowContent> {
  readonly step: StepWindows<Content>;
  /** In JSON, and qualified with the tenant. */
  readonly key: string;
  readonly content: Content;
  /** The digests of the recent readings. */
  ids: string;
  /** The latest arrival, in milliseconds since 1970. */
  at: number;
  /** With `length`, the message number of the latest reading. With `seconds`, see `KeyVersions`. */
  number: number;
  /** All readings that have ever entered, from which the stride counts. */
  count: number;
  /** With `length`, the number of readings since the latest result. */
  unwritten: number;
  bytes: number;
  exemptBytes: number;
  /** The record with the window's latest `set`; null until there is one. */
  origin: LogRecord | null;
}

/** The windows of one step. */
export interface StepWindows<Content extends WindowContent = WindowContent> extends WindowLimits {
  readonly name: string;
  readonly kind: WindowKind<Content>;
  /** Least recently used first. */
  windows: Map<string, Window<Content>>;
  bytes: number;
  exemptBytes: number;
  /** The windows that have `spareBytes`. */
  readonly withSpare: Set<Window<Content>>;
  /** All keys since the first eviction; null before it. */
  keys: KeyEstimate | null;
}

/** One message's contribution to a window. */
export interface WindowReading extends Readonly<Pick<Window, "key" | "at" | "number">> {
  /** In JSON. */
  readonly value: string;
  /** Empty if duplicates are not detected. */
  readonly digest: string;
  /** True if newer messages may have overtaken the reading. */
  readonly isRetry?: boolean;
}

type Changes<Content extends WindowContent> = readonly Parameters<Content["apply"]>[0][];

interface LogRecord {
  characters: number;
  /** The windows that have this record as their origin. */
  readonly windows: Set<Window>;
}

const windowOverheadBytes = 300;

const recordCharactersMax = 128 * 1024;

/** Well below the 65,535 messages that a session can have in flight. */
const recordsMax = 20_000;

/** The log may be as large as the windows are in memory, plus this much. */
const slackCharacters = 64 * 1024;

/** The records of a step get this share of its `max_bytes` in addition. */
const recordsShare = { divisor: 8, bytesMin: 1_000_000 } as const;

const warningMilliseconds = 60_000;

/** The windows of all `window` steps of a flow. */
export class WindowTable {
  readonly #logger: Logger;
  readonly #steps = new Map<string, StepWindows>();
  readonly #log: LogRecord[] = [];
  #logCharacters = 0;
  /** What each window has received since the last batch. */
  readonly #changed = new Map<Window, { readonly changes: unknown[]; ids: string }>();
  /** The steps that have evicted windows since the last batch. */
  readonly #overfull = new Set<StepWindows>();
  readonly #abandoned: AbandonedWindow[] = [];
  #deleted: Entry[] = [];
  #latest = -Infinity;
  #warnedAt = -Infinity;
  #shedWarnedAt = -Infinity;
  /** A second merge of moved records would count readings twice, and a deleted tenant's readings must leave the log. */
  #needsRewrite = false;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** False if there is nothing to store, and nothing to remove from the log. */
  get isInUse(): boolean {
    return this.#steps.size > 0 || this.#log.length > 0;
  }

  /** An edit keeps the windows of steps whose `identity` is unchanged. */
  addStep<Content extends WindowContent>(
    identity: string,
    limits: WindowLimits,
    kind: WindowKind<Content>,
  ): StepWindows<Content> {
    let name = identity;
    while (this.#steps.has(name)) name += "+";
    const step: StepWindows<Content> = emptyStep({ ...limits, name, kind });
    this.#steps.set(name, step);
    return step;
  }

  /** Adds a table in which a step with this `max_bytes` keeps facts about readings that have left its windows. */
  addRecords<Content extends WindowContent>(
    identity: string,
    limits: Pick<WindowLimits, "bytesMax"> & Partial<WindowLimits>,
    kind: WindowKind<Content>,
  ): StepWindows<Content> {
    const bytesMax = Math.max(recordsShare.bytesMin, limits.bytesMax / recordsShare.divisor);
    return this.addStep(identity, { idsMax: 0, idleMillisecondsMax: Infinity, ...limits, bytesMax }, kind);
  }

  /**
   * Replays the stored log. Call this once, before the first reading.
   * @param addStep may add a step that only the log has. Otherwise the windows of that step are deleted
   */
  restore(records: readonly string[], addStep?: (name: string) => StepWindows | undefined): void {
    const obsolete = new Map<string, Entry>();
    const moved = new Map<string, StepWindows>();
    for (const text of records) {
      const record = { characters: text.length, windows: new Set<Window>() };
      this.#log.push(record);
      this.#logCharacters += text.length;
      for (const [origin, entry] of entriesOf(text)) {
        const [action, name, key] = entry;
        const step = this.#steps.get(name) ?? addStep?.(name);
        this.#needsRewrite ||= origin !== "" || action === "deleteTenant";
        if (action === "deleteTenant") {
          const copies = [...moved].flatMap(([path, copy]) => (path.startsWith(`${origin}/`) ? [copy] : []));
          for (const { windows } of origin === "" ? [...this.#steps.values(), ...copies] : copies)
            for (const window of windows.values()) if (tenantOf(window.key) === key) removeWindow(window);
        } else if (step !== undefined && origin !== "") {
          const copy = moved.get(`${origin}/${name}`) ?? emptyStep(step);
          moved.set(`${origin}/${name}`, copy);
          replay(copy, entry, null);
        } else if (step !== undefined) replay(step, entry, record);
        // If a later edit brings the step back, its windows would have a gap.
        else if (action === "set") obsolete.set(`${name} ${key}`, ["delete", name, key]);
        else if (action === "delete") obsolete.delete(`${name} ${key}`);
      }
    }
    this.#deleted = [...obsolete.values()];
    // `RemovedWindows` takes the windows of `window` steps, so all other entries are records about readings.
    const watchedKeys = this.#deleted.filter(([, name]) => isSilenceStep(name)).length;
    if (watchedKeys > 0)
      this.#logger.warn("flow windows emptied: an edit has removed their step, or changed its key or value", {
        windows: watchedKeys,
      });
    for (const step of this.#steps.values()) {
      for (const { name, windows } of moved.values()) if (name === step.name) this.#merge(step, windows.values());
      step.windows = new Map([...step.windows].toSorted(([, one], [, other]) => one.at - other.at));
    }
  }

  /** Creates a window from another flow's window. Its key must be unused. */
  adopt<Content extends WindowContent>(
    step: StepWindows<Content>,
    { key, at, count, unwritten, number, ids }: Window<Content>,
    changes: Changes<Content>,
  ): void {
    this.change(Object.assign(createWindow(step, key), { at, count, unwritten, number }), changes, ids);
  }

  /** Returns the window of a reading's key, unless there is none or it has been idle for too long. */
  find<Content extends WindowContent>(step: StepWindows<Content>, { key, at }: WindowReading): Window<Content> | null {
    const known = step.windows.get(key) ?? null;
    if (known === null || at - known.at <= step.idleMillisecondsMax) return known;
    this.#release(known, "idle");
    return null;
  }

  /** Adds a reading, as changes of the content of its key, and makes room for it. */
  enter<Content extends WindowContent>(
    step: StepWindows<Content>,
    reading: WindowReading,
    changes: Changes<Content>,
  ): Window<Content> {
    this.#latest = reading.at;
    return this.put(step, reading, changes);
  }

  /** Changes the content of a key, which need not exist, and makes room for it. */
  put<Content extends WindowContent>(
    step: StepWindows<Content>,
    source: Pick<WindowReading, "key" | "at"> & { readonly digest?: string },
    changes: Changes<Content>,
  ): Window<Content> {
    const window = this.touch(step, source);
    window.count++;
    this.change(window, changes, source.digest);
    if (step.bytes <= step.bytesMax) return window;
    // Each measure frees more than necessary, so that the next readings need not search again.
    if (step.kind.fold !== undefined) for (const each of step.windows.values()) step.kind.fold(each);
    if (step.bytes > 0.99 * step.bytesMax) this.#shed(step);
    if (step.bytes > 0.99 * step.bytesMax) this.#evict(step, window);
    return window;
  }

  /** Returns the window of a key, which need not exist, and makes it the most recently used window. */
  touch<Content extends WindowContent>(
    step: StepWindows<Content>,
    { key, at }: Pick<WindowReading, "key" | "at">,
  ): Window<Content> {
    const window = step.windows.get(key) ?? createWindow(step, key);
    step.windows.delete(key);
    step.windows.set(key, window);
    window.at = Math.max(window.at, at);
    return window;
  }

  /** Changes the content of a key. */
  change<Content extends WindowContent>(window: Window<Content>, changes: Changes<Content>, digests = ""): void {
    update(window, changes, digests);
    const pending = this.#changed.get(window);
    if (pending === undefined) return void this.#changed.set(window, { changes: [...changes], ids: digests });
    for (const change of changes) pending.changes.push(change);
    pending.ids += digests;
  }

  delete(window: Window): void {
    removeWindow(window);
    this.#changed.delete(window);
    if (window.origin !== null) this.#deleted.push(["delete", window.step.name, window.key]);
  }

  /** Makes a dead letter of a window that the caller deletes in the same batch. */
  abandon(window: AbandonedWindow): void {
    this.#abandoned.push(window);
  }

  /** Call after {@link takeChanges}, which may release further windows. */
  takeAbandoned(): readonly AbandonedWindow[] {
    return this.#abandoned.splice(0);
  }

  forgetTenant(step: StepWindows, tenant: string): void {
    for (const window of step.windows.values()) if (tenantOf(window.key) === tenant) this.delete(window);
  }

  /** Returns the `max_bytes` that would hold all keys, or 0 if no window has been evicted since the last call. */
  takeBytesNeeded(): number {
    let neededBytes = 0;
    for (const { keys, kind, windows, idsMax, bytesMax } of this.#overfull) {
      const [count, [key = ""]] = [keys?.count ?? 0, windows.keys()];
      const bytes =
        count * (windowOverheadBytes + bytesOf(key) + idsMax * idCharacters) + (kind.bytesFor?.(count) ?? 0);
      // Few distinct values, because each value starts another problem.
      const megabytes = 2 ** Math.ceil(Math.log2((1.2 * Math.max(bytes, bytesMax)) / 1e6));
      neededBytes = Math.max(neededBytes, Math.ceil(megabytes) * 1e6);
    }
    this.#overfull.clear();
    if (neededBytes > 0 && Math.abs(this.#latest - this.#warnedAt) >= warningMilliseconds) {
      this.#warnedAt = this.#latest;
      this.#logger.warn("flow windows exceed max_bytes; evicting the least recently used windows", { neededBytes });
    }
    return neededBytes;
  }

  /** Ends a batch. */
  takeChanges(): WindowChanges {
    let charactersMax = slackCharacters;
    for (const step of this.#steps.values()) {
      for (const window of step.windows.values()) {
        if (this.#latest - window.at <= step.idleMillisecondsMax) break;
        this.#release(window, "idle");
      }
      // Closed windows rarely change, so a log of their size would rewrite them after every few readings.
      const roomBytes = step.withSpare.size === 0 ? 0 : Math.min(step.bytes, Math.max(0, step.bytesMax - step.bytes));
      charactersMax += step.bytes + step.exemptBytes + roomBytes;
    }
    const dropped = this.#dropOldRecords(this.#needsRewrite ? -Infinity : charactersMax);
    this.#needsRewrite = false;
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
      const { step, key, at, count, content, ids, number, unwritten, origin } = window;
      const head = [step.name, key, at, count] as const;
      // After many readings, a short window is smaller than its changes.
      if (origin === null || added.changes.length * bytesOf("") > content.bytes)
        setOrigin(window, write(["set", ...head, content.snapshot(), storedIds(ids), number, unwritten]));
      else write(["add", ...head, added.changes, storedIds(added.ids), number, unwritten]);
    }
    this.#changed.clear();
    return { appended: appended.map((entries) => `[${entries.join(",")}]`), dropped };
  }

  /** Schedules the windows of the dropped records for a rewrite, and returns the number of these records. */
  #dropOldRecords(charactersMax: number): number {
    let dropped = 0;
    for (const { characters, windows } of this.#log) {
      if (windows.size > 0 && this.#logCharacters <= charactersMax && this.#log.length - dropped <= recordsMax) break;
      for (const window of windows) {
        window.origin = null;
        this.#changed.set(window, { changes: [], ids: "" });
      }
      this.#logCharacters -= characters;
      dropped++;
    }
    this.#log.splice(0, dropped);
    return dropped;
  }

  #merge(step: StepWindows, moved: Iterable<Window>): void {
    for (const window of moved) {
      const own = step.windows.get(window.key);
      if (own === undefined) this.adopt(step, window, window.content.snapshot() as never[]);
      else step.kind.merge?.(window, own);
    }
  }

  /** Cuts the spare memory of all keys to one level, so that the largest keys lose first. */
  #shed(step: StepWindows): void {
    if (step.withSpare.size === 0) return;
    const sizes = Float64Array.from(step.withSpare, ({ content }) => content.spareBytes).toSorted();
    let room = 0.95 * step.bytesMax - step.bytes + sizes.reduce((sum, size) => sum + size);
    let level = 0;
    for (const [index, size] of sizes.entries()) {
      level = Math.max(0, room / (sizes.length - index));
      if (size > level) break;
      room -= size;
    }
    for (const window of step.withSpare) step.kind.shed?.(window, level);
    if (Math.abs(this.#latest - this.#shedWarnedAt) < 60 * warningMilliseconds) return;
    this.#shedWarnedAt = this.#latest;
    this.#logger.warn("flow windows reach max_bytes; closed windows take corrections for less than their horizon");
  }

  #evict(step: StepWindows, newest: Window): void {
    if (step.kind.bytesFor !== undefined) this.#overfull.add(step);
    if (step.kind.bytesFor !== undefined && step.keys === null) {
      step.keys = new KeyEstimate();
      for (const key of step.windows.keys()) step.keys.add(key);
    }
    for (const window of step.windows.values()) {
      if (step.bytes <= 0.99 * step.bytesMax || window === newest) break;
      if (step.kind.mustStay?.(window) !== true) this.#release(window, "evicted");
    }
  }

  #release(window: Window, cause: ReleaseCause): void {
    window.step.kind.release?.(window, cause);
    this.delete(window);
  }
}

function replay(step: StepWindows, entry: Entry, record: LogRecord | null): void {
  const known = step.windows.get(entry[2]);
  if (entry[0] !== "add" && known !== undefined) removeWindow(known);
  if (entry[0] === "delete" || entry[0] === "deleteTenant") return;
  const [action, , key, at, count, changes, ids, number = Number.MAX_SAFE_INTEGER, unwritten] = entry;
  const window = action === "set" ? createWindow(step, key) : known;
  if (window === undefined) return;
  if (action === "set" && record !== null) setOrigin(window, record);
  update(window, changes, digestsIn(ids));
  Object.assign(window, { at, count, number, unwritten: unwritten ?? step.kind.unwrittenAfter?.(count) ?? count });
}

function emptyStep<Content extends WindowContent>(
  settings: WindowLimits & Pick<StepWindows<Content>, "name" | "kind">,
): StepWindows<Content> {
  return { ...settings, windows: new Map(), bytes: 0, exemptBytes: 0, withSpare: new Set(), keys: null };
}

function createWindow<Content extends WindowContent>(step: StepWindows<Content>, key: string): Window<Content> {
  const window = {
    step,
    key,
    content: step.kind.create(),
    ids: "",
    at: 0,
    number: 0,
    count: 0,
    unwritten: 0,
    bytes: 0,
    exemptBytes: 0,
    origin: null,
  };
  step.windows.set(key, window);
  step.keys?.add(key);
  return window;
}

function removeWindow(window: Window): void {
  window.step.windows.delete(window.key);
  window.step.bytes -= window.bytes;
  window.step.exemptBytes -= window.exemptBytes;
  window.step.withSpare.delete(window);
  window.origin?.windows.delete(window);
}

function setOrigin(window: Window, record: LogRecord): void {
  window.origin?.windows.delete(window);
  window.origin = record;
  record.windows.add(window);
}

function update(window: Window, changes: readonly unknown[], digests: string): void {
  const { step, content, key } = window;
  for (const change of changes) content.apply(change as never);
  if (digests !== "" && step.idsMax > 0) window.ids = (window.ids + digests).slice(-step.idsMax * idCharacters);
  const bytes = windowOverheadBytes + bytesOf(key) + window.ids.length + content.bytes;
  step.bytes += bytes - window.bytes;
  window.bytes = bytes;
  step.exemptBytes += content.exemptBytes - window.exemptBytes;
  window.exemptBytes = content.exemptBytes;
  if (content.spareBytes > 0) step.withSpare.add(window);
  else step.withSpare.delete(window);
}

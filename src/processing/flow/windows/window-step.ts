// The `window` step, which gives later steps the last readings of a device, or its readings in a period of time.
import { isObject, memoryFraction, parseJson, withSummary } from "../../../foundation/base/mod.ts";
import { qualified } from "../../../foundation/protocol/mod.ts";
import { type Expression, plainValue } from "../../rules/mod.ts";
import type { BatchMessage } from "../batch.ts";
import type { ExpressionText, WindowDefinition } from "../definition/flow-definition.ts";
import { isRetry, type RetryPoint } from "../retry-envelope.ts";
import { deletedTenantOf } from "../steps/decode-step.ts";
import { originOf } from "../steps/derived-ids.ts";
import type { StepFailure } from "../steps/module-results.ts";
import type { StepMessage } from "../steps/step-message.ts";
import { problemIn } from "../steps/unparsable.ts";
import type { AbandonedWindow, ClosedWindow } from "./closed-window.ts";
import { KeyVersions } from "./key-versions.ts";
import { LatestResults, type ResultState } from "./latest-results.ts";
import { PeriodBounds } from "./period-bounds.ts";
import { ReadingCheck } from "./reading-check.ts";
import { bareDigestOf, digestOf, idsMin } from "./recent-ids.ts";
import { RowOwners } from "./row-owners.ts";
import { ownerOf } from "./row-spelling.ts";
import { RunningTotals, type Totals } from "./running-totals.ts";
import { SlidingWindows } from "./sliding-windows.ts";
import { type ReadingIdentity, timeOf, type TimeWindowOptions, TimeWindows } from "./time-windows.ts";
import type { StepWindows, Window, WindowChanges, WindowReading, WindowTable } from "./window-table.ts";

/** The shard holds the log of the windows too, and a start copies it, so the windows get only a small share. */
const defaults = {
  memoryDivisor: 32,
  bytesMax: 200_000_000,
  idleSecondsMax: 7 * 86_400,
  graceSeconds: 5,
  latenessSecondsMax: 900,
} as const;

/** Limits of one window and of a key or id, in JSON, so that one device cannot evict the windows of all others. */
const [windowCharactersMax, nameCharactersMax] = [1_000_000, 1000];

/** The flow around a step. */
export interface WindowContext extends Pick<TimeWindowOptions, "followsDevice" | "position" | "startedAt"> {
  readonly table: WindowTable;
  readonly compile: (key: string, text: ExpressionText) => Expression;
  /** Compiles the `key` of an earlier version of the flow. */
  readonly compileEarlier: (text: string) => Expression;
  /** Returns true if the sink replaces the row of a period with its next result. Valid once the flow is compiled. */
  readonly replacesRows: () => boolean;
  /** Adds the place of the step to an error. */
  readonly located: <Result>(run: () => Result) => Result;
}

/** What a batch has done to the windows of a flow. */
export interface WindowOutcome extends WindowChanges {
  readonly closed: readonly ClosedWindow[];
  readonly abandoned: readonly AbandonedWindow[];
  /** No time window closes by itself before this time, in milliseconds since 1970. */
  readonly dueAt: number;
  readonly late: number;
  readonly duplicates: number;
  /** Readings whose `id` had no effect. */
  readonly uncompared: number;
  /** The `max_bytes` that would have prevented the evictions; 0 if there were none. */
  readonly bytesNeeded: number;
}

type Fail = (failure: StepFailure) => void;

/** One `window` step of a flow. */
export class WindowStep {
  readonly check: ReadingCheck;
  readonly totals: RunningTotals = new RunningTotals();
  /** Null for a step with `length`. */
  readonly rowOwners: RowOwners | null;
  readonly #appends: () => boolean;
  readonly #table: WindowTable;
  readonly #windows: SlidingWindows | TimeWindows;
  /** Null for a step with `length`. */
  readonly #results: LatestResults | null;
  /** Null for a step with `length`. */
  readonly #keyVersions: KeyVersions | null;
  readonly #key: Expression;
  readonly #value: Expression;
  readonly #id: Expression | null;
  readonly #valueCharactersMax: number;
  /** True if the operator has stated how many readings a device resends. */
  readonly #hasResendBound: boolean;
  #batch: readonly BatchMessage[] = [];
  /** The tenants that the current batch deletes, with the places of their markers. */
  #deletions: { readonly place: number; readonly tenant: string }[] = [];
  /** How often each reading has occurred among the parts of the latest message. */
  readonly #parts = { number: -1, counts: new Map<string, number>() };
  #late = 0;
  #duplicates = 0;
  #uncompared = 0;

  /** @throws TypeError if an expression is invalid */
  constructor(definition: WindowDefinition, flow: WindowContext) {
    const { table, compile, compileEarlier, replacesRows, located, ...context } = flow;
    this.#appends = () => !replacesRows() && definition.max_lateness_seconds === undefined;
    const { length = 1, seconds, stride = 1, key = "topic", value = "payload", id } = definition;
    const {
      max_bytes: bytesMax = memoryFraction(defaults.memoryDivisor, defaults.bytesMax),
      max_idle_seconds: idleSeconds = defaults.idleSecondsMax,
      grace_seconds: graceSeconds = defaults.graceSeconds,
      max_lateness_seconds: latenessSeconds = defaults.latenessSecondsMax,
    } = definition;
    this.#table = table;
    this.#key = compile("key", key);
    this.#value = compile("value", value);
    this.#id = id === undefined ? null : compile("id", id);
    const keyBytesMax = Math.floor(Math.min(windowCharactersMax, bytesMax / 4));
    this.#valueCharactersMax = Math.floor(keyBytesMax / length);
    this.check = new ReadingCheck(definition.length ?? null);
    const identity = digestOf(JSON.stringify([key, value]).replaceAll(" ", ""));
    const idsMax = id === undefined ? 0 : (definition.max_resent_readings ?? Math.max(idsMin, length));
    this.#hasResendBound = definition.max_resent_readings !== undefined;
    const limits = { bytesMax, idsMax, idleMillisecondsMax: idleSeconds * 1000 };
    const discardsIdle = definition.max_idle_seconds !== undefined;
    this.#windows =
      seconds === undefined
        ? new SlidingWindows(table, identity, { ...limits, length, stride, discardsIdle })
        : new TimeWindows(table, {
            ...limits,
            ...context,
            appends: this.#appends,
            totals: this.totals,
            charactersMax: windowCharactersMax,
            bounds: located(() => new PeriodBounds(seconds * 1000, definition.zone)),
            graceMilliseconds: graceSeconds * 1000,
            horizonMilliseconds: latenessSeconds * 1000,
          });
    this.#results = seconds === undefined ? null : new LatestResults(table, bytesMax, context.position);
    const timed = this.#windows instanceof TimeWindows ? this.#windows : null;
    this.#keyVersions = timed && new KeyVersions(table, timed, this.#key.text, compileEarlier);
    this.rowOwners = timed && new RowOwners(table, timed, bytesMax);
  }

  /** Ends a batch for all `window` steps of a flow. @param time see `TimeWindows.closeSilent` */
  static endBatch(table: WindowTable, steps: readonly WindowStep[], time?: number): WindowOutcome {
    const timed = steps.map((step) => step.#windows).filter((windows) => windows instanceof TimeWindows);
    let late = timed.reduce((sum, windows) => sum + windows.takeLate(), 0);
    let [duplicates, uncompared] = [0, 0];
    for (const step of steps) {
      step.#open();
      step.#advanceTo(Infinity);
      step.#batch = [];
      late += step.#late;
      duplicates += step.#duplicates;
      uncompared += step.#uncompared;
      step.#uncompared = 0;
      step.#late = 0;
      step.#duplicates = 0;
    }
    if (time !== undefined) for (const windows of timed) windows.closeSilent(time);
    return {
      ...table.takeChanges(),
      closed: timed.flatMap((windows) => windows.takeClosed()),
      abandoned: table.takeAbandoned(),
      dueAt: Math.min(...timed.map(({ dueAt }) => dueAt)),
      late,
      duplicates,
      uncompared,
      bytesNeeded: table.takeBytesNeeded(),
    };
  }

  beginBatch(batch: readonly BatchMessage[]): void {
    this.#open();
    this.check.beginBatch();
    this.#batch = batch;
    this.#deletions = batch.flatMap(({ publication }, place) => {
      const tenant = deletedTenantOf(publication);
      return tenant === null ? [] : [{ place, tenant }];
    });
  }

  /** Tells whether a correction has outdated the retry of a time window's result. Call in the order of the queue. */
  admit({ retry }: BatchMessage): ResultState {
    return this.#results?.admit(retry) ?? "current";
  }

  /** Call before {@link endBatch}, on the step that has admitted the batch. @param places the unwritten messages */
  recordResults(places: Iterable<number>): void {
    const rejected = Array.from(places, (place) => this.#batch[place]?.retry);
    this.#results?.endBatch(rejected, Math.floor(this.#batch.at(-1)?.publication.receivedAt ?? 0));
  }

  /** Returns the message with the variable `window`, or null if no window is due or the message has failed. */
  run(given: StepMessage, fail: Fail): StepMessage | null {
    const { place, path = [], windows, limit } = given.source;
    const address = `${this.#step.name} ${path.join(".")}`;
    let message = given;
    this.#advanceTo(place);
    try {
      // A retried message has already entered, and brings the window that it had then.
      const json = windows?.[address] ?? this.#enter(given);
      if (json === null) return null;
      message = given.withVariables({}, { ...given.source, windows: { ...windows, [address]: json } });
      limit?.admitJson(json);
      return message.withVariables({ window: parseJson(json) });
    } catch (error) {
      fail({ message, reason: `window: ${problemIn(error)}` });
      return null;
    }
  }

  /** Gives the message of a closed time window its variables. Returns null if it has failed. */
  resume(message: StepMessage, fail: Fail): StepMessage | null {
    try {
      const { payload } = message.names;
      if (isObject(payload) && "late" in payload)
        throw new TypeError("a move has brought these readings too late for their window");
      if (!isObject(payload) || !("window" in payload))
        throw new TypeError("the message is not a window; the steps have changed");
      const { key, window, totals } = payload;
      const selected =
        totals === undefined ? payload : { key, window: this.totals.resultsOf(totals as Totals, window) };
      return withWindow(message, key).select(selected, { key });
    } catch (error) {
      fail({ message, reason: `window: ${problemIn(error)}` });
      return null;
    }
  }

  get #step(): StepWindows {
    return this.#windows.step;
  }

  /** Reads what earlier versions of the step have stored. */
  #open(): void {
    this.#keyVersions?.open();
    if (this.#windows instanceof TimeWindows) this.#windows.zones.open();
  }

  /** The key of a reading's window, and the `number` of that window. */
  #placeOf(message: StepMessage, retry: RetryPoint | undefined): Pick<Window, "key" | "number"> {
    const versions = this.#keyVersions;
    const key = keyOf(this.#key, message);
    if (versions === null)
      return { key, number: retry === undefined ? message.source.number : originOf(retry.id).number };
    if (this.#appends()) return { key, number: versions.current };
    return versions.place(key, timeOf(message), (earlier) => keyOf(earlier, message));
  }

  /** Applies the deletions of tenants that precede this place in the batch. */
  #advanceTo(place: number): void {
    while ((this.#deletions[0]?.place ?? Infinity) < place) {
      const tenant = this.#deletions.shift()?.tenant ?? "";
      this.#table.forgetTenant(this.#step, tenant);
      const records = this.#windows instanceof TimeWindows ? this.#windows.forgotten.steps : [this.#windows.batchIds];
      for (const step of records) this.#table.forgetTenant(step, tenant);
    }
  }

  /** Returns the window that the reading completes, in JSON, or null. @throws Error if the reading cannot enter */
  #enter(message: StepMessage): string | null {
    const value = jsonOf(this.#value, message, this.#valueCharactersMax);
    const error = this.check.errorOf(value, message);
    if (error !== null) throw error as Error;
    const { source, receivedAt } = message;
    const retry = this.#batch[source.place]?.retry;
    const id = this.#id === null ? "null" : jsonOf(this.#id, message, nameCharactersMax);
    const at = Math.floor(receivedAt);
    // A time that is only the arrival differs for each copy.
    const stated = source.time?.getTime() ?? at;
    const time = stated === at && source.isTimeParsed !== true ? "" : stated;
    // Without a time or a bound, a copy looks exactly like an equal reading from a counter that has wrapped around.
    const isComparable = id !== "null" && (time !== "" || this.#hasResendBound);
    if (id !== "null" && !isComparable) this.#uncompared++;
    const digest = isComparable ? this.#digestOf(`${time} ${value}`, id, message) : undefined;
    const { key, number } = this.#placeOf(message, retry);
    const reading = {
      key,
      value,
      digest: digest ?? "",
      at,
      number,
      isRetry: isRetry(retry),
    };
    const known = this.#table.find(this.#step, reading);
    if (known !== null && source.result === undefined && isDuplicate(reading, id, known)) return this.#skipCopy();
    this.check.checkKind(value, known?.content.latest, message);
    const identity = identityOf(message, time === "" ? undefined : digest);
    if (this.#windows instanceof TimeWindows) {
      const outcome = this.#windows.enter(reading, message, identity);
      if (outcome === "late") throw this.#lateError(reading);
      return outcome === "copy" ? this.#skipCopy() : null;
    }
    // The first result of that time window has already entered.
    if (source.result?.id !== source.result?.firstId) throw this.#lateError(reading);
    if (identity?.kind === "timed" && !this.#windows.remember(reading, identity.digest)) return this.#skipCopy();
    const placed = this.#windows.place(reading);
    const retries = placed === reading ? null : this.#table.find(this.#step, placed);
    return retries !== null && isDuplicate(placed, id, retries) ? this.#skipCopy() : this.#windows.enter(placed);
  }

  /** The digest that a copy of a reading has, at any `for_each` position. */
  #digestOf(content: string, id: string, { source: { path, number } }: StepMessage): string {
    const digest = digestOf(`${id}  ${content}`);
    if (path === undefined) return digest;
    // Equal parts of one message are different readings.
    const parts = this.#parts;
    if (parts.number !== number) parts.counts.clear();
    parts.number = number;
    const count = parts.counts.get(digest) ?? 0;
    parts.counts.set(digest, count + 1);
    return count === 0 ? digest : digestOf(`${digest} ${count}`);
  }

  #skipCopy(): null {
    this.#duplicates++;
    return null;
  }

  #lateError(reading: WindowReading): TypeError {
    if (reading.isRetry !== true) this.#late++;
    return withSummary(new TypeError("the reading is too late for its window"));
  }
}

/** Adds `WindowResult.window` to the message of a closed window. */
function withWindow(message: StepMessage, key: unknown): StepMessage {
  const { source, tenant, names } = message;
  const window = [ownerOf(tenant, JSON.stringify(plainValue(key))), timeOf(message), digestOf(names.topic)] as const;
  return message.withVariables({}, { ...source, result: source.result && { ...source.result, window } });
}

/** @param digest absent unless the reading has an id and a device time */
function identityOf({ windowOrigin: origin }: StepMessage, digest: string | undefined): ReadingIdentity | null {
  if (origin !== undefined) return { kind: "result", digest: digestOf(`${origin.number} ${origin.count}`) };
  return digest === undefined ? null : { kind: "timed", digest };
}

function isDuplicate({ digest, value }: WindowReading, id: string, { ids, content }: Window): boolean {
  if (digest === "") return false;
  return (
    ids.includes(digest) || (ids.includes("~") && ids.includes(bareDigestOf(id)) && content.snapshot().includes(value))
  );
}

function keyOf(expression: Expression, message: StepMessage): string {
  return qualified(message.tenant, jsonOf(expression, message, nameCharactersMax));
}

function jsonOf(expression: Expression, { names }: StepMessage, charactersMax: number): string {
  const json = JSON.stringify(plainValue(withoutNaN(expression.evaluate(names))));
  if (json.length <= charactersMax) return json;
  throw withSummary(new TypeError(`${expression.text} has more than ${charactersMax} characters in JSON`));
}

/** A binary format reports a missing value as NaN. */
function withoutNaN(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutNaN);
  return Number.isNaN(value) ? null : value;
}

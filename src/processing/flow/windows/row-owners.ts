// A sink that replaces rows identifies them by its own columns, which need not include a window's key. Two keys may
// then have the same row in one period: after an edit, when a device reports under another key, or when the columns are
// too few. The first result gets the row, and the result of another key is rejected, because it would delete readings.
import { isObject } from "../../../foundation/base/mod.ts";
import { type MessageNames, plainValue } from "../../rules/mod.ts";
import type { RowKey } from "../sinks/mod.ts";
import type { Fields } from "../steps/step-compiler.ts";
import type { StepMessage } from "../steps/step-message.ts";
import { digestOf } from "./recent-ids.ts";
import type { TimeWindows } from "./time-windows.ts";
import { LastReadings } from "./window-content.ts";
import type { StepWindows, WindowTable } from "./window-table.ts";

type Values = Readonly<Record<string, unknown>>;

/** A key, the starts of the first and the last period in which it has written a row, and its {@link Row.readings}. */
type Owner = readonly [key: string, first: number, last: number, readings: readonly string[] | null];

/** A row, independently of its period. */
interface Row {
  readonly identity: unknown;
  readonly hasPeriod: boolean;
  /** The columns that a result writes, except those that only describe the device. Null: it writes all columns. */
  readonly readings: readonly string[] | null;
}

/** How the results of a flow's last time window become rows. */
export interface RowLayout extends RowKey {
  /** The expressions of the sink. */
  readonly fields: Fields;
  /** True if a column of the row key depends on `at`. */
  readonly readsTime: boolean;
  /** True if a later step has state, and may therefore combine the results of several devices in one row. */
  readonly mayCombine: boolean;
}

/** Why a result is rejected. */
export const rowOfOtherKey =
  "window: another key has the row of this period; add key, and any tenant, to the upsert or the tags, and retry";

/** A row remembers this many keys, the latest first. No key may write it in the periods of earlier keys. */
const ownersMax = 16;

/** Stands for the earlier keys of a row. It is not JSON, so it is not the key of a device. */
const earlierKeys = "";

/** Replaces `at` in the columns of a row, so that the rows of a device share one record. */
const fixedTime = new Date(0);

/** A column that reads nothing else has no reading to lose. */
const deviceNames: ReadonlySet<string> = new Set([
  "topic",
  "levels",
  "clientId",
  "userName",
  "tenant",
  "key",
  "at",
  "id",
]);

/** The keys that have written the rows of a step with `seconds`. */
export class RowOwners {
  readonly #step: StepWindows<LastReadings>;
  readonly #table: WindowTable;
  readonly #windows: TimeWindows;

  /** @param bytesMax the `max_bytes` of the step */
  constructor(table: WindowTable, windows: TimeWindows, bytesMax: number) {
    this.#table = table;
    this.#windows = windows;
    this.#step = table.addRecords("rows", { bytesMax: 2 * bytesMax }, { create: () => new LastReadings(1) });
  }

  /** Gives a row to the key of a result. Returns false if another key has that row. */
  claim(message: StepMessage, values: Values, layout: RowLayout): boolean {
    const window = message.source.result?.window;
    if (window === undefined) return true;
    const [key, start, topic] = window;
    const row = rowOf(message, values, layout, start);
    if (row === null) return true;
    // A row without a period has the latest result of any device, so only the keys of one topic compete for it.
    const isShared = layout.mayCombine || !row.hasPeriod;
    const name = digestOf(JSON.stringify([row.identity, isShared && topic]));
    const owners = JSON.parse(this.#step.windows.get(name)?.content.latest ?? "[]") as readonly Owner[];
    const others = owners.filter(([owner]) => owner !== key);
    if (others.some((owner) => overlap(owner[3], row.readings) && this.#hasPeriod(owner, start))) return false;
    const [, first = start, last = start, earlier = []] = owners.find(([owner]) => owner === key) ?? [];
    const readings = earlier && row.readings && [...new Set([...earlier, ...row.readings])];
    const own: Owner = [key, Math.min(first, start), Math.max(last, start), readings];
    const at = Math.floor(message.receivedAt);
    this.#table.put(this.#step, { key: name, at }, [JSON.stringify(bounded([own, ...others]))]);
    return true;
  }

  /** A key need not have had a window in each period between its first and its last. */
  #hasPeriod([key, first, last]: Owner, start: number): boolean {
    if (start < first || start > last) return false;
    return this.#windows.recordOf(key) === undefined || this.#windows.withPeriod(key, start) !== undefined;
  }
}

function bounded(owners: readonly Owner[]): readonly Owner[] {
  const periods = owners.slice(ownersMax).flatMap(([, first, last]) => [first, last]);
  if (periods.length === 0) return owners;
  return [...owners.slice(0, ownersMax), [earlierKeys, Math.min(...periods), Math.max(...periods), null]];
}

/** Results that write different columns complete one row. */
function overlap(one: Row["readings"], other: Row["readings"]): boolean {
  return one === null || other === null || one.some((name) => other.includes(name));
}

/** Returns null if only the sink can find a column of the row key. */
function rowOf(message: StepMessage, values: Values, layout: RowLayout, start: number): Row | null {
  const { table, columns, skipsNulls, fields } = layout;
  const { all_fields: map, ...named } = values;
  const further = plainValue(map);
  const written = [...Object.entries(named), ...(isObject(further) ? Object.entries(further) : [])];
  const at = message.variable("at");
  const timeless = at instanceof Date && at.getTime() === start ? message.at(fixedTime).names : null;
  let hasPeriod = layout.readsTime;
  const others = new Map(written);
  const texts: string[] = [];
  for (const column of columns) {
    const [name, value] =
      written.find(([each]) => each === column) ??
      written.find(([each]) => each.toLowerCase() === column.toLowerCase()) ??
      [];
    if (name === undefined) return null;
    const text = textOf(value);
    const general = value instanceof Date ? `${value.getTime() - start}` : (textWith(timeless, fields, name) ?? text);
    hasPeriod ||= general !== text;
    texts.push(general);
    others.delete(name);
  }
  const row = { identity: [table, columns, texts], hasPeriod };
  if (!skipsNulls && map === undefined) return { ...row, readings: null };
  for (const [name, { variables }] of fields) if (variables.every((each) => deviceNames.has(each))) others.delete(name);
  const readings = [...others].flatMap(([name, value]) =>
    skipsNulls && (plainValue(value) ?? null) === null ? [] : [name],
  );
  return { ...row, readings };
}

/** Returns the value of a sink's expression for other variables, if it has one. */
function textWith(names: MessageNames | null, fields: Fields, column: string): string | undefined {
  const expression = fields.find(([name]) => name === column)?.[1];
  try {
    return names === null || expression === undefined ? undefined : textOf(expression.evaluate(names));
  } catch {
    // The row then has a record for each period.
    return undefined;
  }
}

/** A column stores 7 and "7" as one value. */
function textOf(value: unknown): string {
  const plain = plainValue(value) ?? null;
  return typeof plain === "string" ? plain : JSON.stringify(plain);
}

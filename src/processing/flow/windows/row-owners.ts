// A sink that replaces rows identifies them by its own columns, which need not include a window's key. Two keys may
// then have the same row in one period: after an edit, when a device reports under another key, or when the columns are
// too few. The first result gets the row, and the result of another key is rejected, because it would delete readings.
import { isObject } from "../../../foundation/base/mod.ts";
import { plainValue } from "../../rules/mod.ts";
import type { RowKey } from "../sinks/mod.ts";
import type { Fields } from "../steps/step-compiler.ts";
import type { StepMessage } from "../steps/step-message.ts";
import { type Claim, joined } from "./claim-bucket.ts";
import { digestOf } from "./recent-ids.ts";
import { RowClaims } from "./row-claims.ts";
import { spellingOf } from "./row-spelling.ts";
import type { TimeWindows } from "./time-windows.ts";
import type { WindowTable } from "./window-table.ts";

type Values = Readonly<Record<string, unknown>>;

/** A row, independently of its period. */
interface Row {
  /** The values of the row key. */
  readonly texts: readonly string[];
  readonly hasPeriod: boolean;
  readonly readings: Claim["readings"];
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

const cure = "add key, and any tenant, to the upsert or the tags, and retry";

/** Why a result is rejected. */
const refusals = {
  taken: `window: another key has the row of this period; ${cure}`,
  unknown: `window: the flow has forgotten whether another key has the row of this period; ${cure}`,
  ahead: `window: the period is in the future, and the flow cannot remember more such rows; raise max_bytes, and retry`,
} as const;

/** Equal digests of different layouts would only reject more results after claims have been forgotten. */
const layoutCharacters = 3;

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
  readonly #claims: RowClaims;
  readonly #windows: TimeWindows;

  /** @param bytesMax the `max_bytes` of the step */
  constructor(table: WindowTable, windows: TimeWindows, bytesMax: number) {
    this.#claims = new RowClaims(table, bytesMax, windows.busyMilliseconds);
    this.#windows = windows;
  }

  /** Returns a function that gives a row to the key of a result. It returns null, or why the result is rejected. */
  claimsFor(given: RowLayout): (message: StepMessage, values: Values) => string | null {
    // An edit may name the same table with its schema, or list the same columns in another order.
    const columns = given.columns.toSorted((one, other) => (one.toLowerCase() < other.toLowerCase() ? -1 : 1));
    const identity = digestOf(JSON.stringify([given.table.split(".").at(-1), columns]).toLowerCase());
    const [rowLayout, layout] = [{ ...given, columns }, identity.slice(0, layoutCharacters)];
    return (message, values) => {
      const window = message.source.result?.window;
      if (window === undefined) return null;
      const [key, start, topic] = window;
      const row = rowOf(message, values, rowLayout, start);
      if (row === null) return null;
      // A row without a period has the latest result of any device, so only the keys of one topic compete for it.
      const isShared = rowLayout.mayCombine || !row.hasPeriod;
      const name = digestOf(JSON.stringify([identity, row.texts, isShared && topic]));
      const sender = { tenant: message.tenant, topic: message.names.topic };
      const hasTopic = isShared && digestOf(sender.topic) === topic;
      const spelledBy = spellingOf(key, sender, hasTopic ? [...row.texts, sender.topic] : row.texts);
      const at = Math.floor(message.receivedAt);
      return this.#claim({ row: name, key, layout, spelledBy, readings: row.readings }, start, at);
    };
  }

  #claim(
    wanted: Pick<Claim, "row" | "key" | "layout" | "spelledBy" | "readings">,
    start: number,
    at: number,
  ): string | null {
    const claims = this.#claims.of(wanted.row);
    const others = claims.filter(({ key }) => key !== wanted.key);
    if (others.some((other) => overlap(other.readings, wanted.readings) && this.#hasPeriod(other, start)))
      return refusals.taken;
    const own = claims.filter(({ key, spelledBy }) => key === wanted.key && spelledBy === wanted.spelledBy);
    const unknownUntil = own[0]?.unknownUntil ?? this.#claims.unknownUntil(wanted);
    if (start <= unknownUntil) return refusals.unknown;
    // The next period is not the future, because a good clock may be a little ahead.
    const isAhead = start > at && start > this.#windows.periodAround(at)[1];
    const claim = { ...wanted, first: start, last: start, isAhead, unknownUntil };
    const earlier = own.find((each) => each.isAhead === isAhead);
    return this.#claims.put(earlier === undefined ? claim : joined(earlier, claim), at) ? null : refusals.ahead;
  }

  /** A key need not have had a window in each period between its first and its last. */
  #hasPeriod({ key, first, last }: Claim, start: number): boolean {
    if (start < first || start > last) return false;
    return this.#windows.recordOf(key) === undefined || this.#windows.withPeriod(key, start) !== undefined;
  }
}

/** Results that write different columns complete one row. */
function overlap(one: Row["readings"], other: Row["readings"]): boolean {
  return one === null || other === null || one.some((name) => other.includes(name));
}

/** Returns null if only the sink can find a column of the row key. */
function rowOf(message: StepMessage, values: Values, layout: RowLayout, start: number): Row | null {
  const { columns, skipsNulls, fields } = layout;
  const { all_fields: map, ...named } = values;
  const further = plainValue(map);
  const written = [...Object.entries(named), ...(isObject(further) ? Object.entries(further) : [])];
  const at = message.variable("at");
  const timeless = at instanceof Date && at.getTime() === start ? message.at(fixedTime) : null;
  let hasPeriod = layout.readsTime;
  const others = new Map(written);
  const texts: string[] = [];
  for (const column of columns) {
    const [name, value] =
      written.find(([each]) => each === column) ??
      written.find(([each]) => each.toLowerCase() === column.toLowerCase()) ??
      [];
    if (name === undefined) return null;
    const text = value instanceof Date ? null : textOf(value);
    const general = text === null ? `${Number(value) - start}` : (textWith(timeless, fields, name) ?? text);
    hasPeriod ||= general !== text;
    texts.push(general);
    others.delete(name);
  }
  const row = { texts, hasPeriod };
  if (!skipsNulls && map === undefined) return { ...row, readings: null };
  for (const [name, { variables }] of fields) if (variables.every((each) => deviceNames.has(each))) others.delete(name);
  const readings = [...others].flatMap(([name, value]) =>
    skipsNulls && (plainValue(value) ?? null) === null ? [] : [name.toWellFormed()],
  );
  return { ...row, readings };
}

/** Returns the value of a sink's expression for a message with another time, if it reads the time. */
function textWith(message: StepMessage | null, fields: Fields, column: string): string | undefined {
  const expression = fields.find(([name]) => name === column)?.[1];
  try {
    return message && expression?.variables.includes("at") ? textOf(expression.evaluate(message.names)) : undefined;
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

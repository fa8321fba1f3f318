// The format of the log that stores the windows of a flow. A record is a JSON list of entries.
import type { PeriodChange } from "./periods.ts";
import { idCharacters } from "./recent-ids.ts";

/** The name of a step with `seconds`. Each further such step of a flow appends a `+`. */
export const timeStepName = "time";

/** Holds the readings of removed windows with `length` as open time windows, until they become dead letters. */
export const unwrittenStepName = "unwritten";

/** True for the name of any step that has time windows. */
export function isTimeStep(name: string): boolean {
  return name.replaceAll("+", "") === timeStepName || name === unwrittenStepName;
}

/** The name of the records of rejected results. */
export const rejectedResultsName = "rejected";

/** True for the name of any step with `length`, which is the digest of its `key` and `value`. */
export function isLengthStep(name: string): boolean {
  const identity = name.replaceAll("+", "");
  return identity.length === idCharacters && identity !== rejectedResultsName;
}

/** True for the name of the keys of any `silence` step, which ends with the digest of its `key`. */
export function isSilenceStep(name: string): boolean {
  return name.startsWith("silence ") && name.replaceAll("+", "").length === "silence ".length + idCharacters;
}

/** `add` is ignored unless the log still has the window's `set`. */
export type WindowEntry =
  | readonly [
      action: "set" | "add",
      step: string,
      key: string,
      at: number,
      count: number,
      changes: readonly unknown[],
      ids: readonly string[],
      number?: number,
      unwritten?: number,
    ]
  | readonly [action: "delete", step: string, key: string]
  /** Deletes a tenant's windows in all steps of the record's flow, including the windows that were moved there. */
  | readonly [action: "deleteTenant", step: "", tenant: string];

/** A record of another flow. Its name starts with a slash, so version 0.7.0 ignores it like an unknown step. */
type MovedEntry = readonly [action: "moved", flow: string, entries: readonly (WindowEntry | MovedEntry)[]];

/** The record with which a move appends a record of the flow `from` to the log of its target. */
export function movedRecord(from: string, record: string): string {
  return `[["moved",${JSON.stringify(`/${from}`)},${record}]]`;
}

/** The record that deletes a tenant's windows. */
export function deletionRecord(tenant: string): string {
  return JSON.stringify([["deleteTenant", "", tenant] satisfies WindowEntry]);
}

/** The record that deletes a tenant's windows among the moved records of the flow `from`. */
export function movedDeletionRecord(from: string, tenant: string): string {
  return movedRecord(from, deletionRecord(tenant));
}

/** The entries of a record, each with the flows from which it was moved. That is empty for the log's own entries. */
export function entriesOf(record: string): (readonly [origin: string, entry: WindowEntry])[] {
  const flatten = (entries: MovedEntry[2], origin: string): (readonly [string, WindowEntry])[] =>
    entries.flatMap((entry) => (entry[0] === "moved" ? flatten(entry[2], origin + entry[1]) : [[origin, entry]]));
  return flatten(JSON.parse(record) as MovedEntry[2], "");
}

/** Counts the time windows in a log, without keeping their readings. */
export class TimeWindowCount {
  /** Whether each window is open, by key and start. */
  readonly #keys = new Map<string, Map<number, boolean>>();

  /** A key whose windows are all final counts as one closed window, because its record protects their rows. */
  get counts(): { readonly open: number; readonly closed: number } {
    let [open, all] = [0, 0];
    for (const windows of this.#keys.values()) {
      for (const isOpen of windows.values()) if (isOpen) open++;
      all += Math.max(1, windows.size);
    }
    return { open, closed: all - open };
  }

  /** Call for each record, in order. */
  read(record: string): void {
    for (const [origin, entry] of entriesOf(record)) {
      if (entry[0] === "deleteTenant" || !isTimeStep(entry[1])) continue;
      const key = `${origin} ${entry[1]} ${entry[2]}`;
      if (entry[0] === "set") this.#keys.set(key, new Map());
      const windows = this.#keys.get(key);
      if (entry[0] === "delete") this.#keys.delete(key);
      else
        for (const change of entry[5] as readonly PeriodChange[]) {
          if (change[0] === "open") windows?.set(change[1], change[3] !== null);
          else if (change[0] === "suspend") windows?.set(change[1], false);
          else if (change[0] === "close") windows?.delete(change[1]);
        }
    }
  }
}

// Arranges encoded rows into statements.
import type { SqlValue } from "../fields/column-encoders.ts";
import { decisiveRows } from "./row-versions.ts";
import type { EncodedRow, RowGroup, TableColumn, Upserts } from "./table-layout.ts";

/** The rows with only the columns that at least one of them has. */
export function compactGroup(columns: readonly TableColumn[], rows: readonly EncodedRow[]): RowGroup {
  const used = [...columns.keys()].filter((index) => rows.some(({ values }) => values[index] !== undefined));
  const compact = rows.map(({ row, values }) => ({ row, values: used.map((index) => values[index]) }));
  return {
    columns: used.flatMap((index) => columns[index] ?? []),
    rows: compact,
    hasDefaults: compact.some(({ values }) => values.includes(undefined)),
    upsert: null,
  };
}

/**
 * Returns statements that have the same result as upserting the rows one by one. A statement may update a row only
 * once, and sets the same columns in all rows. The rows are therefore split into runs, within which each key occurs
 * once and the order does not matter. Each run is grouped by columns.
 */
export function upsertGroups(
  columns: readonly TableColumn[],
  rows: readonly EncodedRow[],
  { fresh, retried }: Upserts,
): RowGroup[] {
  const keyIndexes = fresh.keys.map((key) => columns.indexOf(key));
  return segmentsOf(rows, keyIndexes).flatMap(({ isRetry, byKey }) => {
    const upsert = isRetry ? retried : fresh;
    const runs: EncodedRow[][] = [];
    for (const some of byKey.values()) {
      const needed = upsert.version.length === 0 ? merged(some.rows) : decisiveRows(columns, some.rows, upsert);
      for (const [index, row] of needed.entries()) (runs[index] ??= []).push(row);
    }
    return runs.flatMap((run) => {
      const shapes = Map.groupBy(run, ({ values }) => Array.from(values, (value) => +(value !== undefined)).join(""));
      return Array.from(shapes.values(), (some) => ({ ...compactGroup(columns, some), upsert }));
    });
  });
}

/** Consecutive rows in which the server considers two keys equal only if they are identical. */
interface Segment {
  readonly isRetry: boolean;
  readonly byKey: Map<string, { readonly key: string; readonly rows: EncodedRow[] }>;
}

function segmentsOf(rows: readonly EncodedRow[], keyIndexes: readonly number[]): Segment[] {
  const segments: Segment[] = [];
  for (const encoded of rows) {
    const parts = keyIndexes.map((index) => keyText(encoded.values[index] ?? null));
    const key = JSON.stringify(parts);
    const similar = JSON.stringify(parts.map(looseKey));
    const { isRetry } = encoded.row;
    let segment = segments.at(-1);
    if (segment?.isRetry !== isRetry || (segment.byKey.get(similar)?.key ?? key) !== key) {
      segment = { isRetry, byKey: new Map() };
      segments.push(segment);
    }
    const known = segment.byKey.get(similar);
    if (known === undefined) segment.byKey.set(similar, { key, rows: [encoded] });
    else known.rows.push(encoded);
  }
  return segments;
}

/** One row with the last value of each column. */
function merged(rows: readonly EncodedRow[]): readonly EncodedRow[] {
  const last = rows.at(-1);
  if (last === undefined || rows.length === 1) return rows;
  const values: (SqlValue | undefined)[] = [];
  for (const row of rows)
    for (const [index, value] of row.values.entries()) if (value !== undefined) values[index] = value;
  return [{ row: last.row, values }];
}

function keyText(value: SqlValue): string {
  if (value instanceof Date) return value.toISOString();
  return Buffer.isBuffer(value) ? value.toString("hex") : String(value);
}

/** The same for keys that the server may consider equal, such as 1 and "01", or "a" and "A" in most collations. */
function looseKey(text: string): string {
  const number = Number(text);
  if (!Number.isNaN(number) && Math.abs(number) <= Number.MAX_SAFE_INTEGER) return String(number);
  return text.normalize("NFKD").replaceAll(/\p{M}/gu, "").trim().toUpperCase();
}

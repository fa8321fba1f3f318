// Orders the rows of one key by their version. They cannot be merged: the stored row's version may lie between theirs,
// and only the server knows it.
import { parseTime } from "../../sink.ts";
import type { SqlValue } from "../fields/column-encoders.ts";
import type { EncodedRow, TableColumn, Upsert } from "./table-layout.ts";

interface VersionedRow {
  readonly encoded: EncodedRow;
  readonly version: readonly (number | bigint)[];
}

/**
 * Returns the rows of one key that can affect the stored row, in the order in which to upsert them. That is at most one
 * row per column, however often a device has sent.
 */
export function decisiveRows(
  columns: readonly TableColumn[],
  rows: readonly EncodedRow[],
  { version: versionColumns, ifNewer }: Upsert,
): readonly EncodedRow[] {
  if (rows.length === 1) return rows;
  const versionIndexes = new Set(versionColumns.map((column) => columns.indexOf(column)));
  const versioned = rows.map((encoded) => ({
    encoded,
    version: versionColumns.flatMap((column) => positionOf(column, encoded.values[columns.indexOf(column)]) ?? []),
  }));
  if (versioned.some(({ version }) => version.length < versionColumns.length)) return rows;
  const ascending = ifNewer === "fill" ? versioned.toSorted(compare) : withoutOlder(versioned);
  // If the server applies a row, it also applies the newer rows, which may set all of its columns again.
  const setLater = new Map<number, SqlValue>();
  const needed: EncodedRow[] = [];
  for (const { encoded } of ascending.toReversed()) {
    const before = setLater.size;
    // An older row must not fill a null column before the newer row does.
    const values = Array.from(encoded.values, (value, index) =>
      ifNewer === "fill" && value !== undefined && setLater.has(index) && !versionIndexes.has(index)
        ? setLater.get(index)
        : value,
    );
    for (const [index, value] of values.entries()) if (value !== undefined) setLater.set(index, value);
    if (setLater.size > before) needed.push({ row: encoded.row, values });
  }
  return needed.toReversed();
}

function withoutOlder(rows: readonly VersionedRow[]): VersionedRow[] {
  const kept: VersionedRow[] = [];
  for (const row of rows) if (compare(row, kept.at(-1) ?? row) >= 0) kept.push(row);
  return kept;
}

function compare({ version: one }: VersionedRow, { version: other }: VersionedRow): number {
  for (const [index, part] of one.entries()) {
    const otherPart = other[index] ?? part;
    if (part < otherPart) return -1;
    if (part > otherPart) return 1;
  }
  return 0;
}

/** Returns null for a value that only the server can compare, such as a time with a zone name or a long decimal. */
function positionOf({ kind }: TableColumn, value: SqlValue | undefined): number | bigint | null {
  if (kind === "time") return parseTime(value)?.nanoseconds ?? null;
  if (typeof value === "number") return value;
  return typeof value === "string" && /^-?\d{1,100}$/.test(value) ? BigInt(value) : null;
}

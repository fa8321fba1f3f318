// Compares the rows of a flow with the fleet's own record, and describes the differences.
import type { ApiSchemas } from "../../src/admin/http/mod.ts";
import type { DirtyReadings } from "./dirty-readings.ts";

type Row = Readonly<Record<string, unknown>>;

/** The rows of a table that differ from the fleet's record. */
export interface Differences {
  /** Rows with other figures, rows without readings, and repeated rows. */
  readonly others: readonly Row[];
  /** The keys that have no row at all. */
  readonly missing: readonly string[];
}

/** The SQL column that gives a row its key in `DirtyReadings.expected`. */
export const keyColumn = "device || ' ' || extract(epoch FROM at)::bigint AS key";

const describedRowsMax = 10;

/** @param rows each with {@link keyColumn} */
export function compareRows(
  rows: readonly Row[],
  expected: DirtyReadings["expected"],
): Differences & { readonly equal: number } {
  const equal = new Set<string>();
  const others: Row[] = [];
  for (const row of rows) {
    const values = expected.get(keyOf(row));
    if (values !== undefined && !equal.has(keyOf(row)) && isEqual(row, values)) equal.add(keyOf(row));
    else others.push(row);
  }
  const written = new Set(rows.map(keyOf));
  return { equal: equal.size, others, missing: [...expected.keys()].filter((key) => !written.has(key)) };
}

/** Returns lines about the first differences: the row, the messages of its minute, and its device's dead letters. */
export function describeDifferences(
  { others, missing }: Differences,
  { rounds, expected }: DirtyReadings,
  deadLetters: readonly ApiSchemas["DeadLetter"][],
): string {
  const differences = [
    ...others.map((row) => [keyOf(row), JSON.stringify(row)] as const),
    ...missing.map((key) => [key, "none"] as const),
  ];
  const lines = differences.slice(0, describedRowsMax).flatMap(([key, row]) => {
    const [device, start = 0] = key.split(" ").map(Number);
    const isInMinute = (payload: string): boolean => {
      const { time } = JSON.parse(payload) as { time: number };
      return time >= start && time < start + 60;
    };
    return [
      `device and minute ${key}`,
      `  row: ${row}`,
      `  expected values: ${JSON.stringify(expected.get(key) ?? null)}`,
      ...rounds.flatMap((round, index) =>
        round
          .filter(([sender, payload]) => sender === device && isInMinute(payload))
          .map(([, payload]) => `  sent in round ${index}: ${payload}`),
      ),
      ...deadLetters
        .filter(({ topic }) => topic === `plant/${device}`)
        .map(({ payload, reason }) => `  dead letter: ${Buffer.from(payload, "base64").toString()}: ${reason}`),
    ];
  });
  if (differences.length > describedRowsMax) lines.push(`and ${differences.length - describedRowsMax} more`);
  return lines.map((line) => `${line}\n`).join("");
}

function keyOf(row: Row): string {
  return String(row["key"]);
}

function isEqual(row: Row, values: readonly number[]): boolean {
  if (values.length === 0) return row["mean"] === null && Number(row["count"]) === 0;
  const mean = values.reduce((sum, value) => sum + value, 0) / values.length;
  const figures = { min: Math.min(...values), mean, max: Math.max(...values), count: values.length };
  return Object.entries(figures).every(([column, figure]) => Math.abs(Number(row[column]) - figure) < 1e-9);
}

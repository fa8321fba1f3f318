// The interface between the table writer, which is the same for all SQL servers, and the statements of each server.
import { type FlowRow, RowError, withSummary } from "../../sink.ts";
import type { ColumnEncoder, SqlValue } from "../fields/column-encoders.ts";

/** A row has a value of a unique key that another row of the table has. None of the batch is written. */
export class DuplicateKey extends RowError {}

/** The server rejects the name of a new column, or already has a column that it considers equal. */
export class InvalidColumnName extends RowError {}

/** Another session holds a lock that prevents ALTER TABLE, as any open transaction that has read the table does. */
export class TableInUse extends Error {
  override readonly name = "TableInUse";

  constructor(table: string, cause: Error) {
    super(`create: cannot add columns while another transaction, such as a backup, uses the table ${table}`, { cause });
    withSummary(this);
  }
}

/** The table's columns differ from the layout that the rows were encoded for. None of the batch is written. */
export class LayoutChanged extends Error {
  override readonly name = "LayoutChanged";

  constructor() {
    super("the columns of the table changed during the write");
    withSummary(this);
  }
}

/** The family of a column's type. */
export type ColumnKind = "boolean" | "number" | "text" | "time" | "bytes" | "json" | "other";

/** A column of an existing table. */
export interface TableColumn {
  readonly name: string;
  readonly kind: ColumnKind;
  /** The server computes the column, and rejects a statement that sets it. */
  readonly isGenerated: boolean;
  /** True for a boolean column that is an integer column, as in MySQL. It returns 0 and 1 unchanged. */
  readonly isIntegerBoolean?: boolean;
  readonly encode: ColumnEncoder;
}

/** The type of a column to be created. `integer` has 64 bits; `wideInteger` and `decimal` are exact. */
export type NewColumnType = Exclude<ColumnKind, "number" | "other"> | "integer" | "double" | "wideInteger" | "decimal";

/** A column to be created. It is nullable unless it is part of the primary key. */
export interface NewColumn {
  readonly name: string;
  readonly type: NewColumnType;
}

/** A row with its values in the order of {@link RowGroup.columns}. Undefined stands for the column's default. */
export interface EncodedRow {
  readonly row: FlowRow;
  readonly values: readonly (SqlValue | undefined)[];
}

/** What happens to a stored row that has the key of a new row. */
export interface Upsert {
  readonly keys: readonly TableColumn[];
  /** The stored row is newer if these columns, compared in order, are greater in it. Empty: it is never newer. */
  readonly version: readonly TableColumn[];
  /** Whether a stored row that is newer stays unchanged, or has its null columns set. */
  readonly ifNewer: "keep" | "fill";
}

/** The upserts of a flow. A retried message has its own, because it arrives out of order. */
export interface Upserts {
  readonly fresh: Upsert;
  readonly retried: Upsert;
}

/** The rows of one statement. */
export interface RowGroup {
  readonly columns: readonly TableColumn[];
  readonly rows: readonly EncodedRow[];
  /** True if a row has an undefined value. Never true in an upsert. */
  readonly hasDefaults: boolean;
  readonly upsert: Upsert | null;
}

/** A table as the server described it at one time. Its functions throw the same errors as `SinkDriver.write`. */
export interface TableLayout {
  /** Differs between two layouts if a column differs. */
  readonly signature: string;
  readonly columns: readonly TableColumn[];
  /** Returns true if the names and types of the columns are unchanged. Only present if cheaper than a description. */
  readonly isCurrent?: () => Promise<boolean>;
  /** Writes all groups in order, or nothing. @throws DuplicateKey, LayoutChanged */
  readonly write: (groups: readonly RowGroup[]) => Promise<void>;
  /** Returns the given message ids that the column already has, as text. */
  readonly findIds: (column: TableColumn, ids: readonly FlowRow["id"][]) => Promise<readonly string[]>;
}

/**
 * One table on one server. `create` and `addColumns` throw a RowError or SetupError if another client was faster, so
 * the caller must describe the table again before it reports either error.
 */
export interface SqlTable {
  /** Returns null if the table does not exist and the flow may create it. */
  describe(): Promise<TableLayout | null>;
  /**
   * @param key the names of the primary key's columns
   * @param indexed the name of a column that gets an index of its own
   */
  create(columns: readonly NewColumn[], key: readonly string[], indexed: string | null): Promise<void>;
  /**
   * @param waitSeconds how long to wait for the table's lock. All other queries on the table wait meanwhile.
   * @throws TableInUse
   */
  addColumns(columns: readonly NewColumn[], waitSeconds: number): Promise<void>;
  /** False if the server would reject or truncate this name of a new column. */
  isValidName(name: string): boolean;
  /** Equal for two column names that the server may confuse, even if it lets a table have both. */
  collatedName(name: string): string;
}

/** The error text for an `upsert` whose columns are not a unique key. */
export function missingUniqueKey(table: string, keys: readonly string[]): string {
  return `upsert: the table ${table} has no primary key or unique index on exactly (${keys.join(", ")})`;
}

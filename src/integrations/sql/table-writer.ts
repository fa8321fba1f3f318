import {
  backoffMilliseconds,
  type FlowRow,
  LimitedRetry,
  RowError,
  SetupError,
  type SinkRefusal,
  systemClock,
  withSummary,
} from "../../sink.ts";
import { mayConcernOneRow } from "./row-failures.ts";
import { compactGroup, upsertGroups } from "./table-groups.ts";
import {
  DuplicateKey,
  type EncodedRow,
  InvalidColumnName,
  LayoutChanged,
  type NewColumn,
  type SqlTable,
  TableInUse,
  type TableLayout,
} from "./table-layout.ts";
import { type EncodedBatch, RowEncoder } from "./table-rows.ts";
import { foldedName, roleOf, type TableTarget } from "./table.ts";

/** Seconds that ALTER TABLE waits for its lock. The first wait outlasts PostgreSQL's delay for canceling autovacuum. */
const lockWaitSeconds = { first: 2, later: 1 } as const;

/** Milliseconds between attempts to alter a table that is in use. */
const alterBackoff = [1000, 8000] as const;

/** Slows down a flow whose queue contains only deferred rows. */
const deferralMilliseconds = 250;

/** Writes rows to a SQL table, unchanged or not at all. It follows `ALTER TABLE`, and creates what is missing. */
export class TableWriter {
  readonly #table: SqlTable;
  readonly #target: TableTarget;
  /** Names that are well-formed, but that this table cannot have. */
  readonly #rejectedNames = new Set<string>();
  /** The rows of writes for which the table was described again. The flow repeats them when it bisects a batch. */
  readonly #described = new WeakSet<FlowRow>();
  /** Null while the table does not exist. */
  #layout: TableLayout | null;
  #encoder: RowEncoder;
  /** Set while another transaction keeps columns from being added. */
  #inUse: { readonly error: TableInUse; readonly attempts: number; readonly retryAt: number } | null = null;

  private constructor(table: SqlTable, target: TableTarget, layout: TableLayout | null) {
    this.#table = table;
    this.#target = target;
    this.#layout = layout;
    this.#encoder = this.#encoderFor(layout);
  }

  static async open(table: SqlTable, target: TableTarget): Promise<TableWriter> {
    return new TableWriter(table, target, await table.describe());
  }

  /** Implements `SinkDriver.write`. A row is only rejected after checking that the layout is still current. */
  async write(rows: readonly FlowRow[]): Promise<readonly SinkRefusal[]> {
    for (;;) {
      const batch = this.#encoder.encode(rows);
      const { rows: encoded, refusals, missing } = batch;
      if (missing.length > 0 && (await this.#refreshLayout())) continue;
      if (missing.length === 0 && refusals.length > 0 && (await this.#refreshToReject(rows))) continue;
      try {
        if (missing.length > 0) {
          const inUse = await this.#createUnlessInUse(missing);
          if (inUse === null) continue;
          return await this.#writeComplete(batch, inUse);
        }
        if (encoded.length > 0 && this.#layout !== null) await this.#store(encoded, this.#layout);
        return refusals;
      } catch (error) {
        const mayBeStale = error instanceof LayoutChanged || error instanceof RowError || error instanceof SetupError;
        if (error instanceof Error && mayConcernOneRow(error)) throw new LimitedRetry(error, rows, Infinity);
        if (!mayBeStale) throw error;
        const isRejection = error instanceof RowError && missing.length === 0;
        // The flow only splits these rows again, which loses nothing if the layout is stale.
        if (isRejection && rows.length > 1 && rows.every((row) => this.#described.has(row))) throw error;
        const hasChanged = await (isRejection ? this.#refreshToReject(rows) : this.#refreshLayout()).catch(
          (cause: unknown) => {
            // MySQL closes the connection after an oversized statement. The batch must still be split.
            throw cause instanceof SetupError ? cause : error;
          },
        );
        if (!hasChanged) throw error;
      }
    }
  }

  /** Returns null if the rows must be encoded again. */
  async #createUnlessInUse(columns: readonly NewColumn[]): Promise<TableInUse | null> {
    if (this.#inUse !== null && systemClock.now() < this.#inUse.retryAt) return this.#inUse.error;
    try {
      await this.#create(columns);
      this.#inUse = null;
      return null;
    } catch (error) {
      if (!(error instanceof TableInUse)) throw error;
      const attempts = this.#inUse?.attempts ?? 0;
      const retryAt = systemClock.now() + backoffMilliseconds(attempts, alterBackoff);
      this.#inUse = { error, attempts: attempts + 1, retryAt };
      // The attempt may have added some of the columns.
      return null;
    }
  }

  /** Writes the rows that need no new column, and defers the others. */
  async #writeComplete(
    { rows, refusals, missing, incomplete }: EncodedBatch,
    inUse: TableInUse,
  ): Promise<SinkRefusal[]> {
    const { upserts } = this.#encoder;
    const lacksOrder = missing.some(({ name }) => foldedName(name) === foldedName(this.#target.newest_by ?? ""));
    // Without a version, a deferred row would overwrite the newer rows that have passed it.
    if (this.#layout === null || upserts?.retried.version.length === 0 || lacksOrder) throw inUse;
    // An upsert sets the existing columns now, because its retry cannot if a newer row has passed it.
    const ready = rows.filter(({ row }) => !incomplete.has(row) || (upserts !== null && !row.isRetry));
    if (ready.length > 0) await this.#store(ready, this.#layout);
    else await new Promise<void>((resolve) => void systemClock.after(deferralMilliseconds, resolve));
    const { message: reason } = inUse;
    return [...refusals, ...Array.from(incomplete, (row) => ({ row, reason, summary: reason, isDeferred: true }))];
  }

  #encoderFor(layout: TableLayout | null): RowEncoder {
    const isValid = (name: string): boolean => this.#table.isValidName(name);
    return new RowEncoder(this.#target, layout?.columns ?? null, { isValid, rejected: this.#rejectedNames });
  }

  /** Like `#refreshLayout`, but describes the table only once for a batch, unless its columns have changed. */
  async #refreshToReject(rows: readonly FlowRow[]): Promise<boolean> {
    if (rows.every((row) => this.#described.has(row)) && (await this.#layout?.isCurrent?.()) === true) return false;
    for (const row of rows) this.#described.add(row);
    return this.#refreshLayout();
  }

  /** Returns true if the layout has changed. */
  async #refreshLayout(): Promise<boolean> {
    const layout = await this.#table.describe();
    if (layout?.signature === this.#layout?.signature) return false;
    this.#encoder = this.#encoderFor(layout);
    this.#layout = layout;
    return true;
  }

  /** Creates at least one of the columns, or finds a name that the server rejects. The rows must be encoded again. */
  async #create(columns: readonly NewColumn[]): Promise<void> {
    const confusable = this.#confusableIn(columns);
    if (confusable.length > 0) return this.#rejectNames(confusable);
    try {
      await this.#define(columns);
    } catch (error) {
      if (!(error instanceof InvalidColumnName)) throw error;
      if (await this.#refreshLayout()) return;
      const required = columns.filter(({ name }) => this.#encoder.isRequired(name));
      const some = required.length > 0 ? required : columns.slice(0, columns.length >> 1);
      if (some.length > 0 && some.length < columns.length) return this.#create(some);
      if (required.length > 0) throw error;
      this.#rejectNames(columns);
    }
  }

  /** The new columns that the server could take for an existing or earlier column. */
  #confusableIn(columns: readonly NewColumn[]): readonly NewColumn[] {
    const taken = new Set(this.#layout?.columns.map(({ name }) => this.#table.collatedName(name)));
    return columns.filter(({ name }) => {
      const isTaken = taken.has(this.#table.collatedName(name));
      taken.add(this.#table.collatedName(name));
      return isTaken && !this.#encoder.isRequired(name);
    });
  }

  #rejectNames(columns: readonly NewColumn[]): void {
    for (const { name } of columns) this.#rejectedNames.add(name);
    this.#encoder = this.#encoderFor(this.#layout);
  }

  async #define(columns: readonly NewColumn[]): Promise<void> {
    if (this.#layout === null) {
      const spelled = (key: string): string =>
        columns.find(({ name }) => foldedName(name) === foldedName(key))?.name ?? key;
      const key = this.#encoder.primaryKey.map(spelled);
      const times = columns.filter(({ type }) => type === "time").map(({ name }) => name);
      const preferred = Object.keys(this.#target.values).find(
        (name) => roleOf(this.#target.values[name] ?? "") === "at",
      );
      // The flow's own time is a better guess than `akasa_at`, which comes first.
      const time = times.find((name) => name === preferred) ?? times.find((name) => name !== "akasa_at") ?? times[0];
      await this.#table.create(columns, key, time === undefined || time === key[0] ? null : time);
    } else {
      await this.#table.addColumns(columns, this.#inUse === null ? lockWaitSeconds.first : lockWaitSeconds.later);
    }
    if (await this.#refreshLayout()) return;
    throw withSummary(new SetupError(`create: the new columns of ${this.#target.table} are not visible to this user`));
  }

  /**
   * Inserts the rows that the table does not have yet: an earlier attempt may have written them and lost the response.
   * Only the message id shows that. A row that shares another unique key with a stored row is a new message, which
   * would be lost if it counted as written. The database therefore must not ignore duplicates.
   */
  async #store(rows: readonly EncodedRow[], { write, findIds }: TableLayout): Promise<void> {
    const { columns, upserts, idColumn, isDense } = this.#encoder;
    if (upserts !== null) return write(upsertGroups(columns, rows, upserts));
    const insert = (some: readonly EncodedRow[]): Promise<void> =>
      write([isDense ? { columns, rows: some, hasDefaults: false, upsert: null } : compactGroup(columns, some)]);
    try {
      await insert(rows);
    } catch (error) {
      if (!(error instanceof DuplicateKey) || idColumn === null) throw error;
      const ids = rows.map(({ row }) => row.id);
      const known = new Set(await findIds(idColumn, ids));
      const left = rows.filter(({ row }) => !known.has(String(row.id)));
      if (left.length === rows.length) throw error;
      if (left.length > 0) await insert(left);
    }
  }
}

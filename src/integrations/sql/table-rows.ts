// Assigns the values of rows to the columns of a table, and finds the columns that are missing.
import { type FlowRow, SetupError, type SinkRefusal, withSummary } from "../../sink.ts";
import { type SqlValue, Unstorable } from "../fields/column-encoders.ts";
import { ColumnNames, NameIndex, type NameRules } from "./column-names.ts";
import { type Field, listFields } from "../fields/flatten-fields.ts";
import { type ReplacesKey, replacesKey } from "../fields/named-values.ts";
import { type EncodedRow, missingUniqueKey, type NewColumn, type TableColumn, type Upserts } from "./table-layout.ts";
import { encodeField, encodeValue, inferType } from "./table-values.ts";
import { foldedName, isIntegerExpression, roleOf, sqlValue, type TableTarget } from "./table.ts";
import { splitSuffix, splitText } from "../fields/type-conflicts.ts";

/** A value that the flow names, and does not take from `all_fields`. */
interface NamedValue {
  readonly name: string;
  /** Whether it is the message number or the time of the message. */
  readonly role: "id" | "at" | null;
  readonly replaces: ReplacesKey;
  /** True if the value is always an integer. */
  readonly isInteger: boolean;
  readonly read: (row: FlowRow) => unknown;
}

const implicitId: NamedValue = {
  name: "akasa_id",
  role: "id",
  replaces: () => false,
  isInteger: true,
  read: ({ id }) => BigInt(id),
};
const implicitAt: NamedValue = {
  name: "akasa_at",
  role: "at",
  replaces: () => false,
  isInteger: false,
  read: ({ receivedAt }) => new Date(receivedAt),
};

const implicitNames: ReadonlySet<string> = new Set([implicitId.name, implicitAt.name]);

/** The result of {@link RowEncoder.encode}. */
export interface EncodedBatch {
  /** With their values in the order of {@link RowEncoder.columns}. Incomplete if a column is missing. */
  readonly rows: readonly EncodedRow[];
  readonly refusals: readonly SinkRefusal[];
  /** The columns to create before the rows are encoded again. */
  readonly missing: readonly NewColumn[];
  /** The rows that have a value for a missing column. */
  readonly incomplete: ReadonlySet<FlowRow>;
}

/** A row while it is being encoded. */
interface Draft {
  readonly values: (SqlValue | undefined)[];
  /** The row's values that have no column yet, by folded name. */
  added: Map<string, { readonly name: string; readonly value: unknown }> | null;
}

/** The missing columns of a batch with their values, by folded name. */
type Missing = Map<string, { readonly name: string; readonly values: unknown[] }>;

/** A field with the name of its column. */
interface Placed {
  readonly name: string;
  readonly field: Field;
}

type Rejection = Omit<SinkRefusal, "row">;

/** Encodes rows for one layout of a table. */
export class RowEncoder {
  /** The columns that the flow may write. The named columns come first. */
  readonly columns: readonly TableColumn[];
  /** The column that stores the message number, which deduplicates retried rows. */
  readonly idColumn: TableColumn | null;
  readonly upserts: Upserts | null;
  /** The names of the primary key's columns, if the flow creates the table. */
  readonly primaryKey: readonly string[];
  /** True if every row has a value for each of {@link columns}. */
  readonly isDense: boolean;
  readonly #target: TableTarget;
  readonly #columnCount: number;
  readonly #named: readonly (NamedValue & { readonly column: TableColumn })[];
  readonly #namedMissing: readonly NamedValue[];
  readonly #indexes: NameIndex;
  readonly #names: ColumnNames;
  /** For each of {@link columns}, the name of the column for values that do not fit. */
  readonly #splitNames: readonly (string | null)[];
  /** The folded names of the columns that the flow's settings name. */
  readonly #required: ReadonlySet<string>;

  /**
   * @param existing the columns of the table, or null if it does not exist yet
   * @throws SetupError if the table lacks a column that the flow names and may not create
   */
  constructor(target: TableTarget, existing: readonly TableColumn[] | null, rules: NameRules) {
    const { table, upsert, all_fields } = target;
    const all = existing ?? [];
    const inTable = new NameIndex(all);
    const values = namedValues(target, existing === null ? null : inTable);
    const named = values.flatMap((value) => {
      const column = all[inTable.find(value.name)];
      return column === undefined ? [] : [{ ...value, column }];
    });
    const namedColumns = new Set(named.map(({ column }) => column));
    this.#namedMissing = values.filter(({ name }) => inTable.find(name) < 0);
    const [absent] = this.#namedMissing;
    if (absent !== undefined && !target.create) throw setupError(`the table ${table} has no column ${absent.name}`);
    if (namedColumns.size < named.length) throw setupError("values: two names refer to the same column");
    this.columns = [...namedColumns, ...(all_fields === null ? [] : all.filter((one) => !namedColumns.has(one)))];
    this.#indexes = new NameIndex(this.columns);
    const keys = upsert.flatMap((name) => this.columns[this.#indexes.find(name)] ?? []);
    if (existing !== null && keys.length < upsert.length) throw setupError(missingUniqueKey(table, upsert));
    this.idColumn = named.find(({ role }) => role === "id")?.column ?? null;
    const time = named.find(({ role, column }) => role === "at" && column.kind === "time")?.column;
    const newest = existing === null ? undefined : this.#newestColumn(target);
    const order = newest ?? time;
    const id = this.idColumn?.kind === "number" && this.idColumn !== order ? [this.idColumn] : [];
    // Without `newest_by`, fresh messages are not compared: that would lose updates if a clock is set back.
    const fresh = { keys, version: newest === undefined ? [] : [newest], ifNewer: "keep" } as const;
    const retried = { keys, version: order === undefined ? [] : [order, ...id], ifNewer: "fill" } as const;
    this.upserts = upsert.length === 0 ? null : { fresh, retried };
    this.primaryKey = upsert.length > 0 ? upsert : [(values.find(({ role }) => role === "id") ?? implicitId).name];
    this.isDense = all_fields === null;
    this.#target = target;
    this.#columnCount = all.length;
    this.#named = named;
    this.#names = new ColumnNames(this.columns, rules);
    const newestName = target.newest_by === null ? [] : [target.newest_by];
    this.#required = new Set([...values.map(({ name }) => name), ...upsert, ...newestName].map(foldedName));
    this.#splitNames = target.type_conflicts === "split" ? this.columns.map((one) => this.#splitNameOf(one)) : [];
  }

  /** True if the flow's settings name this column, so that no other name can replace it. */
  isRequired(name: string): boolean {
    return this.#required.has(foldedName(name));
  }

  /** Returns undefined without `newest_by`, and while `create` has yet to add the column. */
  #newestColumn({ table, create, newest_by: name }: TableTarget): TableColumn | undefined {
    if (name === null) return undefined;
    const column = this.columns[this.#indexes.find(name)];
    if (column === undefined ? create : column.kind === "time" || column.kind === "number") return column;
    throw setupError(`newest_by: the table ${table} has no time or number column ${name}`);
  }

  /** A row that is refused here causes no new columns. */
  encode(rows: readonly FlowRow[]): EncodedBatch {
    const encoded: EncodedRow[] = [];
    const refusals: SinkRefusal[] = [];
    const missing: Missing = new Map();
    const incomplete = new Set<FlowRow>();
    for (const row of rows) {
      const draft: Draft = { values: [], added: null };
      const rejection =
        this.#addNamed(row, draft) ??
        this.#addFields(row, draft, missing) ??
        this.#checkKeys(draft) ??
        this.#checkNewest(draft) ??
        this.#reserveColumns(draft, missing);
      if (rejection === null) encoded.push({ row, values: draft.values });
      else refusals.push({ row, ...rejection });
      if (rejection === null && [...(draft.added?.keys() ?? [])].some((key) => missing.has(key))) incomplete.add(row);
    }
    const columns = Array.from(missing.values(), ({ name, values }) => ({ name, type: this.#typeOf(name, values) }));
    return { rows: encoded, refusals, missing: columns, incomplete };
  }

  /** A column stores only integers if its expression does not leave room for a fraction in a later message. */
  #typeOf(name: string, values: readonly unknown[]): NewColumn["type"] {
    const type = inferType(values);
    const isInteger = this.#namedMissing.some((named) => named.name === name && named.isInteger);
    return type === "integer" && !isInteger ? "double" : type;
  }

  #addNamed(row: FlowRow, draft: Draft): Rejection | null {
    for (const { name, column, read } of this.#named) {
      const value = encodeValue(column, read(row));
      if (value instanceof Unstorable) return rejected(`column ${name}: ${value.reason}`);
      draft.values.push(value);
    }
    for (const { name, read } of this.#namedMissing) {
      const rejection = this.#addMissing(draft, name, read(row));
      if (rejection !== null) return rejection;
    }
    return null;
  }

  #addFields(row: FlowRow, draft: Draft, missing: Missing): Rejection | null {
    if (this.#target.all_fields === null) return null;
    const listed = listFields(row.values["all_fields"], this.#target);
    if (!listed.ok) return { reason: listed.reason, summary: listed.summary };
    const { placed, displaced } = this.#place(listed.fields, row, missing);
    for (const { name, field } of placed) {
      const rejection = this.#addField(draft, name, field.value);
      if (rejection !== null) return rejection;
    }
    for (const field of displaced) {
      const name = this.#names.hashedNameOf(field);
      if (!this.#target.create && this.#indexes.find(name) < 0) return rejected(sameColumn, field.name);
      const rejection = this.#addField(draft, name, field.value);
      if (rejection !== null) return rejection;
    }
    const isEmpty = draft.values.length === 0 && draft.added === null;
    return isEmpty ? rejected("all_fields: the message has no value for any column") : null;
  }

  /**
   * Assigns a column name to each field. Of several fields for one column, the field that is spelled like the column
   * gets it, and the others are displaced. The order of the keys in the message has no effect.
   */
  #place(fields: readonly Field[], row: FlowRow, missing: Missing): { placed: Iterable<Placed>; displaced: Field[] } {
    const placed = new Map<number | string, Placed>();
    const displaced: Field[] = [];
    for (const field of fields) {
      const name = this.#columnNameOf(field, row);
      if (name === null) continue;
      const index = this.#indexes.find(name);
      if (index < 0 && !this.#target.create && this.#target.unknown_fields === "ignore") continue;
      const slot = index < 0 ? foldedName(name) : index;
      const rival = placed.get(slot)?.field;
      if (rival !== undefined) {
        const spelling =
          (this.columns[index] ?? missing.get(foldedName(name)))?.name ?? (name.endsWith("_") ? name : null);
        const rank = (one: Field): string => `${one.name === spelling ? 0 : 1}${one.path}`;
        const wins = rank(field) < rank(rival);
        displaced.push(wins ? rival : field);
        if (!wins) continue;
      }
      placed.set(slot, { name, field });
    }
    return { placed: placed.values(), displaced };
  }

  #addField(draft: Draft, name: string, given: unknown): Rejection | null {
    const { create, unknown_fields } = this.#target;
    const index = this.#indexes.find(name);
    const column = this.columns[index];
    if (column === undefined) {
      if (create) return this.#addMissing(draft, name, given);
      if (unknown_fields === "ignore") return null;
      return rejected("all_fields: a key has no column (add the column, or set create or unknown_fields)", name);
    }
    if (draft.values[index] !== undefined) return rejected(sameColumn, name);
    const value = encodeField(column, given, this.#target);
    const split = this.#splitNames[index] ?? null;
    if (!(value instanceof Unstorable)) {
      draft.values[index] = value;
      // An updated row must not keep the text of an earlier reading next to the new value.
      const splitIndex = split !== null && this.upserts !== null ? this.#indexes.find(split) : -1;
      if (splitIndex >= 0) draft.values[splitIndex] ??= null;
      return null;
    }
    if (split === null || !splitText(given).isWellFormed()) {
      return { reason: `column ${column.name}: ${value.reason}`, summary: `all_fields: ${value.reason}` };
    }
    draft.values[index] = null;
    return this.#addField(draft, split, splitText(given));
  }

  /** Returns null if the column's values must fit: it identifies or orders rows, or takes split values itself. */
  #splitNameOf({ name, isGenerated }: TableColumn): string | null {
    if (isGenerated || this.isRequired(name) || name.endsWith(splitSuffix)) return null;
    return this.#names.nameOf({ name: name + splitSuffix, path: name + splitSuffix }, name + splitSuffix);
  }

  /** A key gets a trailing underscore if a named value has its column. Returns null if that value replaces the key. */
  #columnNameOf(field: Field, row: FlowRow): string | null {
    for (let name = field.name; ; name += "_") {
      const index = this.#indexes.find(name);
      const owner =
        index < 0 ? this.#namedMissing.find((one) => foldedName(one.name) === foldedName(name)) : this.#named[index];
      if (owner?.replaces(field.name, field.value, owner.read(row)) === true) return null;
      // A column with an implicit name would be filled by the flow from then on.
      const isImplicit = index < 0 && implicitNames.has(foldedName(name));
      const isSplit = this.#target.type_conflicts === "split" && foldedName(name).endsWith(splitSuffix);
      if (owner === undefined && !isImplicit && !isSplit) return this.#names.nameOf(field, name);
    }
  }

  #addMissing(draft: Draft, name: string, value: unknown): Rejection | null {
    // Null has no type. A column that is created later is null in this row anyway.
    if (sqlValue(value) === null) return null;
    if (!this.#names.canCreate(name)) return rejected("create: a name is too long or not valid for a column", name);
    draft.added ??= new Map();
    if (draft.added.has(foldedName(name))) return rejected(sameColumn, name);
    draft.added.set(foldedName(name), { name, value });
    return null;
  }

  /** A unique index treats null as distinct from null, so such a row would never be updated. */
  #checkKeys({ values, added }: Draft): Rejection | null {
    for (const key of this.#target.upsert) {
      const hasValue = (values[this.#indexes.find(key)] ?? null) !== null || added?.has(foldedName(key)) === true;
      if (!hasValue) return rejected(`upsert: the key column ${key} is missing or null`);
    }
    return null;
  }

  #checkNewest({ values, added }: Draft): Rejection | null {
    const { newest_by: name } = this.#target;
    if (name === null || (values[this.#indexes.find(name)] ?? null) !== null) return null;
    const first = added?.get(foldedName(name));
    if (first === undefined) return rejected(`newest_by: the column ${name} is missing or null`);
    const isOrdered = !["text", "json", "bytes", "boolean"].includes(inferType([first.value]));
    return isOrdered ? null : rejected(`newest_by: expected a timestamp or a number for ${name}; use time() in values`);
  }

  #reserveColumns({ added }: Draft, missing: Missing): Rejection | null {
    if (added === null) return null;
    const { max_columns, unknown_fields } = this.#target;
    const required = this.#required;
    const fresh = [...added.keys()].filter((key) => !missing.has(key));
    const ranked = [...fresh.filter((key) => required.has(key)), ...fresh.filter((key) => !required.has(key))];
    const excess = new Set(ranked.slice(Math.max(0, max_columns - this.#columnCount - missing.size)));
    const [first] = excess;
    if (first !== undefined && (unknown_fields !== "ignore" || required.has(first))) {
      return rejected(`create: a new column would exceed max_columns (${max_columns})`, added.get(first)?.name);
    }
    for (const [key, { name, value }] of added) {
      if (excess.has(key)) continue;
      const column = missing.get(key) ?? { name, values: [] };
      column.values.push(value);
      missing.set(key, column);
    }
    return null;
  }
}

const sameColumn = "two names that differ only in case, nesting or a trailing underscore refer to the same column";

/**
 * The entries of `values`, and the implicit columns. A new table gets the implicit columns that it needs. They are
 * filled in every table that has them, so that `create` can be turned off later.
 */
function namedValues({ values, upsert, all_fields }: TableTarget, table: NameIndex | null): readonly NamedValue[] {
  const given = Object.entries(values).map(([name, expression]): NamedValue => {
    const role = roleOf(expression);
    // A message number is a JavaScript number while it is small, but its new column must be an integer.
    const isNewId = role === "id" && (table === null || table.find(name) < 0);
    const read: NamedValue["read"] = isNewId ? implicitId.read : (row) => row.values[name];
    const replaces = replacesKey(expression, all_fields ?? "");
    return { name, role, replaces, isInteger: isIntegerExpression(expression), read };
  });
  const implicit = [implicitId, implicitAt].filter(({ name, role }) => {
    if (given.some((one) => foldedName(one.name) === name)) return false;
    if (table !== null) return table.find(name) >= 0;
    return !given.some((one) => one.role === role) && (role === "id" || upsert.length > 0);
  });
  return [...implicit, ...given];
}

/** @param name may come from the payload, so it is not part of the summary */
function rejected(summary: string, name?: string): Rejection {
  return { reason: name === undefined ? summary : `${summary}: ${JSON.stringify(name)}`, summary };
}

function setupError(message: string): SetupError {
  return withSummary(new SetupError(message));
}

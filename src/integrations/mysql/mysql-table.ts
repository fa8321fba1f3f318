// The statements for a MySQL or MariaDB table. Column names may come from payloads and contain a question mark, so no
// statement with such a name uses the library's placeholders.
import type { Connection, ResultSetHeader, RowDataPacket } from "mysql2/promise";
import { type FlowRow, mysqlConnector, RowError, SetupError, withSummary } from "../../sink.ts";
import { type MysqlColumn, mysqlEncoder, mysqlKind, mysqlTypes } from "./mysql-columns.ts";
import {
  DuplicateKey,
  InvalidColumnName,
  LayoutChanged,
  missingUniqueKey,
  type NewColumn,
  type RowGroup,
  type SqlTable,
  TableInUse,
  type TableLayout,
} from "../sql/table-layout.ts";
import { foldedName, type TableTarget } from "../sql/table.ts";
import { columnsOfKey } from "../fields/type-conflicts.ts";

/** The clauses override the server's `completion_type`. */
const commit = "COMMIT AND NO CHAIN NO RELEASE";
const rollback = "ROLLBACK AND NO CHAIN NO RELEASE";

/** The parts of a table's definition that decide what a statement stores. */
interface Definition {
  readonly columns: readonly (MysqlColumn & { readonly name: string; readonly isGenerated: boolean })[];
  /** The folded column names of each unique index, with null for a prefix or expression. Only read for upserts. */
  readonly uniqueKeys: readonly (readonly (string | null)[])[];
}

/** Binary collations that do not ignore trailing spaces: one of MySQL, one of MariaDB. */
const exactCollations = "'utf8mb4_0900_bin', 'utf8mb4_nopad_bin'";

/** InnoDB limits a key to 3072 bytes, and a character counts as four. */
const keyCharactersMax = 720;

/**
 * InnoDB's internal columns. MySQL's instant ADD COLUMN takes any name that begins like one of the first three for an
 * internal column. Older rows then return garbage in new columns, and the server can crash.
 */
const innodbNames = /^(?:DB_ROW_ID|DB_TRX_ID|DB_ROLL_PTR|FTS_DOC_ID$|DB_ROW_HASH_|!HIDDEN!)/;

const columnDefault = { toSqlString: (): string => "DEFAULT" };

/** One table on a MySQL connection. Each method ends its transaction, because an open one would block ALTER TABLE. */
export class MysqlTable implements SqlTable {
  readonly #connection: Connection;
  readonly #target: TableTarget;
  readonly #table: string;
  /** A query for a checksum of the column definitions. */
  readonly #checksumQuery: string;
  /** The checksum at the last insert without warnings, and the definition that it stands for. */
  #verified: { readonly checksum: string; readonly definition: Definition } | null = null;
  /** False behind a proxy that does not pass on several statements in one query. */
  #canCombine = true;

  constructor(connection: Connection, target: TableTarget) {
    const parts = target.table.split(".");
    const [name, schema] = parts.map((part) => connection.escape(part)).toReversed();
    this.#connection = connection;
    this.#target = target;
    this.#table = parts.map(quoted).join(".");
    this.#checksumQuery = `SELECT SUM(CRC32(CONCAT_WS(' ', COLUMN_NAME, COLUMN_TYPE, IS_NULLABLE))) AS checksum
      FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = ${schema ?? "DATABASE()"} AND TABLE_NAME = ${name}`;
  }

  async describe(): Promise<TableLayout | null> {
    const { table, create, upsert } = this.#target;
    let definition: Definition;
    try {
      definition = await this.#transaction(() => this.#definition());
    } catch (error) {
      if (create && error instanceof SetupError && mysqlNumberOf(error.cause) === noSuchTable) return null;
      throw error;
    }
    // Without this index, ON DUPLICATE KEY UPDATE would silently insert a row for each message.
    if (upsert.length > 0 && !definition.uniqueKeys.some((key) => this.#isUpsertKey(key))) {
      throw withSummary(new SetupError(missingUniqueKey(table, upsert)));
    }
    const json = await this.#transaction(() => this.#checkedJsonColumns(definition));
    return {
      signature: JSON.stringify([definition, json]),
      columns: definition.columns.map((column) => {
        const { name, type, isGenerated } = column;
        return {
          name,
          isGenerated,
          kind: json.includes(name) ? "json" : mysqlKind(type),
          isIntegerBoolean: mysqlKind(type) === "boolean",
          encode: mysqlEncoder(column),
        };
      }),
      write: (groups) => this.#write(groups, definition),
      findIds: ({ name }, ids) => this.#transaction(() => this.#findIds(quoted(name), ids)),
    };
  }

  async create(columns: readonly NewColumn[], key: readonly string[], indexed: string | null): Promise<void> {
    const [found] = await this.#transaction(() =>
      this.#select(`SHOW COLLATION WHERE Collation IN (${exactCollations})`),
    );
    // With the default collation, the keys "a" and "A" would update the same row.
    const collation = found === undefined ? "utf8mb4_bin" : quoted(String(found["Collation"]));
    const length = Math.min(255, Math.floor(keyCharactersMax / key.length));
    const parts = columns.map(({ name, type }) => {
      if (!key.includes(name)) return definitionOf({ name, type });
      if (type === "bytes") return `${quoted(name)} VARBINARY(${length})`;
      const isText = type === "text" || type === "json";
      return isText ? `${quoted(name)} VARCHAR(${length}) COLLATE ${collation}` : definitionOf({ name, type });
    });
    parts.push(`PRIMARY KEY (${key.map(quoted).join(", ")})`);
    if (indexed !== null) parts.push(`INDEX (${quoted(indexed)})`);
    const options = "ENGINE = InnoDB DEFAULT CHARACTER SET utf8mb4";
    await this.#define(`CREATE TABLE ${this.#table} (${parts.join(", ")}) ${options}`, "create");
  }

  addColumns(columns: readonly NewColumn[], waitSeconds: number): Promise<void> {
    const parts = columns.map((column) => `ADD COLUMN ${definitionOf(column)}`);
    return this.#define(`ALTER TABLE ${this.#table} ${parts.join(", ")}`, "add columns to", waitSeconds);
  }

  /** Names are limited to 64 characters of the Basic Multilingual Plane, and the server strips or rejects spaces. */
  isValidName(name: string): boolean {
    if (innodbNames.test(this.collatedName(name))) return false;
    return /^[^\p{Cc}\p{Cs}\u{10000}-\u{10FFFF}]{1,64}$/u.test(name) && name.trim() === name;
  }

  /** In a table with many columns, MariaDB ignores accents when it looks up a column, but not when it adds one. */
  collatedName(name: string): string {
    return name.normalize("NFKD").replaceAll(/\p{M}/gu, "").replaceAll("ß", "s").toUpperCase();
  }

  async #define(sql: string, action: string, waitSeconds = 3): Promise<void> {
    await this.#connection.query(`SET lock_wait_timeout = ${waitSeconds}`);
    try {
      await this.#connection.query(sql);
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      if (mysqlNumberOf(error) === lockWaitTimeout) throw new TableInUse(this.#target.table, error);
      if (nameErrors.has(mysqlNumberOf(error))) throw new InvalidColumnName(error.message, { cause: error });
      if (noRoomErrors.has(mysqlNumberOf(error))) throw new RowError(error.message, { cause: error });
      if (mysqlNumberOf(error) !== commandDenied) throw mysqlConnector.setupErrorOr(error);
      const summary = `create: the user cannot ${action} the table ${this.#target.table}`;
      throw withSummary(new SetupError(`${summary}: ${error.message}`, { cause: error }), summary);
    } finally {
      await this.#connection.query("SET lock_wait_timeout = DEFAULT").catch(() => {
        // The connection is lost, and the next statement reports that.
      });
    }
  }

  async #select(sql: string): Promise<RowDataPacket[]> {
    return (await this.#connection.query<RowDataPacket[]>(sql))[0];
  }

  async #transaction<Result>(work: () => Promise<Result>): Promise<Result> {
    try {
      const result = await work();
      await this.#connection.query(commit);
      return result;
    } catch (error) {
      await this.#rollBack();
      throw this.#classified(error);
    }
  }

  async #rollBack(): Promise<void> {
    await this.#connection.query(rollback).catch(() => {
      // The connection is lost, so the server rolls back. The first error has the cause.
    });
  }

  #classified(error: unknown): unknown {
    const number = mysqlNumberOf(error);
    const { all_fields, upsert } = this.#target;
    if (number === failedCheck && upsert.length > 0) {
      const reason = "upsert: duplicate value in another unique key, which belongs to a different row";
      return withSummary(new RowError(reason, { cause: error }));
    }
    // With all_fields, the message decides which columns are set.
    const hasWrongKeys =
      error instanceof Error && [noDefaultValue, columnTwice].includes(number) && all_fields !== null;
    if (!hasWrongKeys && !isMysqlDataError(error)) return mysqlConnector.setupErrorOr(error);
    return new (duplicateErrors.has(number) ? DuplicateKey : RowError)(error.message, { cause: error });
  }

  async #definition(): Promise<Definition> {
    const columns = (await this.#select(`SHOW COLUMNS FROM ${this.#table}`)).map(({ Field, Type, Null, Extra }) => {
      const isGenerated = /(?:VIRTUAL|STORED) GENERATED/.test(String(Extra));
      return { name: String(Field), type: String(Type), isNullable: Null === "YES", isGenerated };
    });
    if (this.#target.upsert.length === 0) return { columns, uniqueKeys: [] };
    const parts = await this.#select(`SHOW INDEX FROM ${this.#table} WHERE Non_unique = 0`);
    const uniqueKeys = Array.from(Map.groupBy(parts, (part) => String(part["Key_name"])).values(), (index) =>
      index.map(({ Column_name: name, Sub_part: prefix }) =>
        name === null || prefix !== null ? null : foldedName(String(name)),
      ),
    );
    return { columns, uniqueKeys };
  }

  /** MariaDB reports a JSON column as LONGTEXT. Only its check constraint identifies it. */
  async #checkedJsonColumns({ columns }: Definition): Promise<readonly string[]> {
    const names = columns.filter(({ type }) => type === "longtext").map(({ name }) => name);
    if (names.length === 0) return [];
    const [shown] = await this.#select(`SHOW CREATE TABLE ${this.#table}`).catch((error: unknown) => {
      // A user with only column privileges may still write, and the server rejects invalid JSON.
      if (mysqlNumberOf(error) === commandDenied) return [];
      throw error;
    });
    return names.filter((name) => String(shown?.["Create Table"]).includes(`CHECK (json_valid(${quoted(name)}))`));
  }

  #isUpsertKey(key: readonly (string | null)[]): boolean {
    const { upsert } = this.#target;
    return key.length === upsert.length && upsert.every((name) => key.includes(foldedName(name)));
  }

  async #write(groups: readonly RowGroup[], definition: Definition): Promise<void> {
    const statements = groups.map((group) => this.#insert(group, definition));
    const verified = this.#verified;
    if (verified?.definition === definition && (await this.#commitIfClean(statements, verified.checksum))) return;
    this.#verified = null;
    await this.#transaction(async () => {
      let isClean = true;
      for (const sql of statements) isClean = (await this.#run(sql)) && isClean;
      // The transaction holds the table's metadata lock, so these are the columns that the rows went into.
      if (JSON.stringify(await this.#definition()) !== JSON.stringify(definition)) throw new LayoutChanged();
      // The checksum does not cover the indexes, on which an upsert depends.
      if (!isClean || !this.#canCombine || this.#target.upsert.length > 0) return;
      const checksum = String((await this.#select(this.#checksumQuery))[0]?.["checksum"]);
      if (/^\d+$/.test(checksum)) this.#verified = { checksum, definition };
    });
  }

  /**
   * Inserts and commits in one round trip. The server stops before the COMMIT if there is a warning or if a column has
   * changed. Then this rolls back and returns false, and the caller finds the cause with separate statements.
   */
  async #commitIfClean(inserts: readonly string[], checksum: string): Promise<boolean> {
    const statements = [
      ...inserts.flatMap((sql) => [sql, `SELECT ${failUnless("@@warning_count = 0")} AS ok`]),
      `SELECT ${failUnless(`(${this.#checksumQuery}) <=> ${checksum}`)} AS ok`,
      commit,
    ];
    try {
      const [results] = await this.#connection.query(statements.join(";"));
      if (Array.isArray(results) && results.length === statements.length) return true;
      this.#canCombine = false;
    } catch (error) {
      if (mysqlNumberOf(error) === syntaxError) this.#canCombine = false;
      else if (mysqlNumberOf(error) !== failedCheck) {
        await this.#rollBack();
        throw this.#classified(error);
      }
    }
    await this.#rollBack();
    return false;
  }

  /** Returns false if there were harmless warnings. */
  async #run(sql: string): Promise<boolean> {
    const [{ warningStatus }] = await this.#connection.query<ResultSetHeader>(sql);
    if (warningStatus === 0) return true;
    // Strict mode reports some truncations only as notes, such as trailing spaces that do not fit.
    const truncation = (await this.#select("SHOW WARNINGS")).find(({ Code }) => truncationWarnings.has(Number(Code)));
    if (truncation === undefined) return false;
    throw withSummary(new RowError(String(truncation["Message"])), "the server would truncate a value");
  }

  #insert(group: RowGroup, { uniqueKeys }: Definition): string {
    const { columns, rows, hasDefaults } = group;
    const tuples = rows.map(({ values }) =>
      hasDefaults ? values.map((value) => (value === undefined ? columnDefault : value)) : values,
    );
    const names = columns.map(({ name }) => quoted(name)).join(", ");
    const update = updateClause(group, { hasOtherKeys: uniqueKeys.some((key) => !this.#isUpsertKey(key)) });
    return `INSERT INTO ${this.#table} (${names}) VALUES ${this.#connection.format("?", [tuples])}${update}`;
  }

  async #findIds(column: string, ids: readonly FlowRow["id"][]): Promise<readonly string[]> {
    // Cast to text, because the ids of messages created by steps exceed JavaScript's safe integers.
    const sql = `SELECT CAST(${column} AS CHAR) AS id FROM ${this.#table} WHERE ${column} IN (${ids.join(",")})`;
    return (await this.#select(sql)).map(({ id }) => String(id));
  }
}

/** Uses VALUES(), because MariaDB does not have MySQL's row aliases. */
function updateClause({ columns, upsert }: RowGroup, { hasOtherKeys }: { readonly hasOtherKeys: boolean }): string {
  if (upsert === null) return "";
  const keys = upsert.keys.map(({ name }) => quoted(name));
  const version = upsert.version.map(({ name }) => quoted(name));
  const proposed = (name: string): string => `VALUES(${name})`;
  const isNewer = `(${version.join(", ")}) > (${version.map(proposed).join(", ")})`;
  // Each assignment sees the results of the earlier ones, so the version columns come last.
  const others = columns.filter(({ name }) => !version.includes(quoted(name)));
  const assignments = [...others, ...upsert.version.toReversed()]
    .filter((column) => !keys.includes(quoted(column.name)))
    .map((column) => {
      const name = quoted(column.name);
      const hasValue = columnsOfKey(column.name, columns).map((each) => `${quoted(each)} IS NOT NULL`);
      const isKept = upsert.ifNewer === "keep" ? isNewer : `${isNewer} AND (${hasValue.join(" OR ")})`;
      const value = version.length === 0 ? proposed(name) : `IF(${isKept}, ${name}, ${proposed(name)})`;
      return `${name} = ${value}`;
    });
  // The clause applies to a duplicate in any unique index, and must not overwrite a row that has another key.
  const [key] = keys;
  const isSameKey = keys.map((name) => `${name} <=> ${proposed(name)}`).join(" AND ");
  const check = hasOtherKeys ? `${key} = IF(${failUnless(isSameKey)}, ${key}, NULL)` : `${key} = ${key}`;
  return ` ON DUPLICATE KEY UPDATE ${[check, ...assignments].join(", ")}`;
}

/** An expression that overflows, with error {@link failedCheck}, unless the condition is true. */
function failUnless(condition: string): string {
  return `~0 + (NOT (${condition}))`;
}

const syntaxError = 1064;
const columnTwice = 1110;
const commandDenied = 1142;
const noSuchTable = 1146;
const lockWaitTimeout = 1205;
const noDefaultValue = 1364;
const failedCheck = 1690;

/** A value was out of range (1264), truncated (1265, 1292, 1406) or invalid for its column (1366). */
const truncationWarnings: ReadonlySet<number> = new Set([1264, 1265, 1292, 1366, 1406]);

/** Duplicate key errors. 1586 includes the key name; 1062 may not. */
const duplicateErrors: ReadonlySet<number> = new Set([1062, 1586]);

/**
 * A column name is too long (1059), taken (1060) or invalid (1166, 1300). MariaDB names a JSON column's constraint
 * after the column (1826).
 */
const nameErrors: ReadonlySet<number> = new Set([1059, 1060, 1166, 1300, 1826]);

/** The table has no room for another column. */
const noRoomErrors: ReadonlySet<number> = new Set([1117, 1118, 4092]);

function definitionOf({ name, type }: NewColumn): string {
  return `${quoted(name)} ${mysqlTypes[type]}`;
}

function quoted(name: string): string {
  return `\`${name.replaceAll("`", "``")}\``;
}

/**
 * Data errors without a specific SQLSTATE class: invalid value for the column (1265, 1366), check constraint violation
 * (3819), no matching partition (1526), row or packet too large (1118, 1153).
 */
const dataErrors: ReadonlySet<number> = new Set([1118, 1153, 1265, 1366, 1526, 3819]);

/** SQLSTATE 22 is a data exception, 23 a constraint violation, and 45 an error raised by a trigger. */
function isMysqlDataError(error: unknown): error is Error {
  if (!(error instanceof Error)) return false;
  const { sqlState = "" } = error as { sqlState?: string };
  return /^(?:22|23|45)/.test(sqlState) || dataErrors.has(mysqlNumberOf(error));
}

/** The server's error number, or 0. */
function mysqlNumberOf(error: unknown): number {
  return error instanceof Error && "errno" in error ? Number(error.errno) : 0;
}

// Runs the configured queries, and validates their results.

import { isTenantName, tenantNameRule } from "../../../foundation/base/mod.ts";
import { SetupError } from "../../../foundation/outbound/mod.ts";
import type { AclAction } from "../authentication-result.ts";
import type { StoredHash } from "../checks/hash-cost.ts";
import { accessNumbers } from "../external/external-permissions.ts";
import { readGrants } from "../grants.ts";
import type { SqlConnection, SqlResult, SqlValue } from "./connection-pool.ts";
import type { UserDatabase } from "./drivers.ts";
import { prepareStatement, type Statement } from "./statement.ts";
import type { SaltEncoding } from "../mosquitto-line.ts";
import { parseStoredHash } from "../stored-hash.ts";
import { plainSpelling, storedNameColumn, withStoredNames } from "./stored-name.ts";

/** A valid row of the password query. */
export interface UserRow {
  /** The name as the database spells it. */
  readonly userName: string;
  readonly stored: StoredHash;
  readonly attributes: { readonly tenant?: string; readonly groups?: readonly string[] };
}

/** The allowed topic filters for each action, or `all` for a superuser. */
export type UserFilters = "all" | Readonly<Record<AclAction, readonly string[]>>;

/** Maximum number of topic filters for one user and action. */
const filtersMax = 10_000;

const ambiguousName =
  "the database accepts several spellings of the name; let password_query return the stored name as the column user_name";

/** The queries of one authenticator. */
export class UserQueries {
  readonly #password: Statement;
  /** The password query with the stored user name; null if it cannot be derived. */
  readonly #passwordWithName: Statement | null;
  readonly #superuser: Statement | null;
  readonly #acl: Statement | null;
  readonly #saltEncoding: SaltEncoding;

  /** @throws SetupError if a query has the wrong parameters */
  constructor({ kind, settings }: UserDatabase) {
    const { password_query, superuser_query, acl_query } = settings;
    this.#password = prepareStatement(kind, "password_query", password_query, 1);
    const sql = withStoredNames(kind, this.#password.sql);
    this.#passwordWithName = sql === null ? null : { ...this.#password, sql };
    this.#superuser = superuser_query === null ? null : prepareStatement(kind, "superuser_query", superuser_query, 1);
    this.#acl = acl_query === null ? null : prepareStatement(kind, "acl_query", acl_query, 2);
    this.#saltEncoding = settings.salt_encoding;
  }

  /** Returns the user, null if there is no row or the hash is NULL, or the reason why the row is invalid. */
  async user(connection: SqlConnection, userName: string): Promise<UserRow | string | null> {
    const { columns, rows } = await this.#runPasswordQuery(connection, userName);
    const [row = []] = rows;
    if ((row[0] ?? null) === null) return null;
    const stored = parseStoredHash(row[0], this.#saltEncoding);
    if (typeof stored === "string") return stored;
    const column = (name: string): unknown => row[columns.findIndex((one) => one.toLowerCase() === name)] ?? null;
    const tenant = column("tenant") === null ? null : (textOf(column("tenant"))?.trim() ?? "");
    if (tenant !== null && !isTenantName(tenant)) return `the tenant must be NULL or have ${tenantNameRule}`;
    const groups = column("groups") === null ? {} : readGrants({ groups: listOf(column("groups")) });
    if ("wrong" in groups) return groups.wrong;
    const attributes = { ...groups, ...(tenant === null ? {} : { tenant }) };
    if (columns.some((one) => one.toLowerCase() === "user_name")) {
      const name = textOf(column("user_name")) ?? "";
      return name === "" ? "the column user_name is empty" : { userName: name, stored, attributes };
    }
    const names = columns.flatMap((one, index) => (one.startsWith(storedNameColumn) ? (textOf(row[index]) ?? []) : []));
    const plain = plainSpelling(userName);
    // A query may compare several columns, such as a name and an email address.
    const name = names.find((one) => one === userName) ?? names.find((one) => plainSpelling(one) === plain) ?? names[0];
    if (name !== undefined) return name === "" ? "the user name is empty" : { userName: name, stored, attributes };
    // The stored spelling is unknown, so only one of the spellings that find this row may log in.
    const other = plain === userName ? null : await run(connection, this.#password, [plain]);
    return textOf(other?.rows[0]?.[0]) === textOf(row[0]) ? ambiguousName : { userName, stored, attributes };
  }

  async #runPasswordQuery(connection: SqlConnection, userName: string): Promise<SqlResult> {
    try {
      if (this.#passwordWithName !== null) return await run(connection, this.#passwordWithName, [userName]);
    } catch (error) {
      if (connection.isLost) throw error;
      // The query may allow no further column, as with GROUP BY. Any other error occurs again below.
    }
    return run(connection, this.#password, [userName]);
  }

  /** @throws SetupError if the ACL query returns too many rows */
  async filters(connection: SqlConnection, userName: string): Promise<UserFilters> {
    const superuser = this.#superuser === null ? null : await run(connection, this.#superuser, [userName]);
    if (isTrue(superuser?.rows[0]?.[0])) return "all";
    const filtersFor = async (action: AclAction): Promise<readonly string[]> => {
      if (this.#acl === null) return [];
      const { rows } = await run(connection, this.#acl, [userName, accessNumbers[action]]);
      if (rows.length > filtersMax) throw new SetupError(`acl_query returned more than ${filtersMax} rows`);
      return rows.flatMap(([filter]) => textOf(filter) ?? []);
    };
    const [receive, publish] = [await filtersFor("receive"), await filtersFor("publish")];
    return { receive, publish, subscribe: await filtersFor("subscribe") };
  }
}

function run(connection: SqlConnection, { sql, parameters }: Statement, values: SqlValue[]): Promise<SqlResult> {
  return connection.query(
    sql,
    parameters.map((index) => values[index] ?? ""),
  );
}

function textOf(value: unknown): string | null {
  if (value instanceof Uint8Array) return Buffer.from(value).toString();
  return typeof value === "string" || typeof value === "number" ? String(value) : null;
}

/** PostgreSQL returns a count as text, and MySQL returns a BIT column as a byte. */
function isTrue(value: unknown): boolean {
  if (value instanceof Uint8Array && value.length === 1 && value[0] === 1) return true;
  return value === true || Number(textOf(value)) > 0;
}

/** Converts a JSON array or a comma-separated list to an array. */
function listOf(value: unknown): unknown {
  const text = textOf(value)?.trim();
  if (text === undefined) return value;
  if (!text.startsWith("[")) return text.split(",").flatMap((name) => (name.trim() === "" ? [] : [name.trim()]));
  try {
    return JSON.parse(text);
  } catch {
    // The caller rejects null.
    return null;
  }
}

// Adapts the client libraries of the three dialects to `SqlConnection`.

import { accessSync, constants } from "node:fs";
import type { RowDataPacket } from "mysql2/promise";

import { type Redactor, systemReason } from "../../../foundation/base/mod.ts";
import type { AuthenticatorConfig } from "../../../foundation/config/mod.ts";
import {
  connectMysql,
  connectPostgresql,
  databaseLogin,
  type DatabaseSettings,
  mysqlLibrary,
  type MysqlSettings,
  postgresqlLibrary,
  readTls,
  SetupError,
  withSecrets,
} from "../../../foundation/outbound/mod.ts";
import { TaskWorker, threadProgram } from "../../../foundation/async/mod.ts";
import type { PoolOptions, SqlConnection, SqlResult, SqlValue } from "./connection-pool.ts";
import type { Dialect } from "./statement.ts";

/** The kind and the keys of an SQL authenticator. */
export type UserDatabase = {
  readonly [Kind in Dialect]: { readonly kind: Kind; readonly settings: NonNullable<AuthenticatorConfig[Kind]> };
}[Dialect];

/** A task for an SQLite thread. */
export interface SqliteTask {
  readonly file: string;
  /** How long to wait for the lock of a writer. */
  readonly busyMilliseconds: number;
  readonly sql: string;
  readonly values: readonly SqlValue[];
}

/** The reply of an SQLite thread. */
export type SqliteReply = ({ readonly ok: true } & SqlResult) | { readonly ok: false; readonly error: string };

const program = threadProgram("sqlite-thread", import.meta.url);

/**
 * Checks everything that needs no server, and returns the function that connects. Secrets and certificates are read
 * again for each connection, so they can be rotated.
 *
 * @param redactor receives the database password
 * @throws SetupError
 */
export async function openDriver(database: UserDatabase, redactor: Redactor): Promise<PoolOptions["connect"]> {
  if (database.kind === "sqlite") return sqliteDriver(resolved(database.settings));
  const { kind } = database;
  const current = <Settings extends DatabaseSettings>(settings: Settings): Settings => {
    const connection = resolved(settings);
    redactor.add(databaseLogin(kind, connection).password);
    return connection;
  };
  const { tls } = databaseLogin(kind, current(database.settings));
  if (tls !== null) readTls(tls);
  if (database.kind === "mysql") {
    await mysqlLibrary();
    return (signal) => openMysql(current(database.settings), signal);
  }
  await postgresqlLibrary();
  return (signal) => openPostgresql(current(database.settings), signal);
}

function resolved<Settings extends object>(settings: Settings): Settings {
  return withSecrets(settings, { env: process.env, directory: process.cwd() });
}

function openPostgresql(connection: DatabaseSettings, signal: AbortSignal): Promise<SqlConnection> {
  return connectPostgresql({ connection, signal }, async (client, socket) => ({
    query: async (text, values) => {
      const { fields, rows } = await client.query<unknown[]>({ text, values: [...values], rowMode: "array" });
      return { columns: fields.map(({ name }) => name), rows };
    },
    get isLost(): boolean {
      return socket.destroyed;
    },
    close: () => void socket.destroy(),
  }));
}

/** Without autocommit, a connection would keep reading the snapshot of its first query. */
const mysqlSession = { setupSql: "SET NAMES utf8mb4, autocommit = 1", multipleStatements: false };

function openMysql(settings: MysqlSettings, signal: AbortSignal): Promise<SqlConnection> {
  return connectMysql({ connection: settings, signal }, mysqlSession, async ({ connection, socket }) => ({
    query: async (sql, values) => {
      // `execute` sends the values separately from the statement, so nothing depends on escaping.
      const [rows, fields] = await connection.execute<RowDataPacket[][]>({ sql, rowsAsArray: true }, [...values]);
      return { columns: fields.map(({ name }) => name), rows };
    },
    get isLost(): boolean {
      return socket.destroyed;
    },
    close: () => {
      connection.destroy();
      socket.destroy();
    },
  }));
}

/** node:sqlite is synchronous, so each connection is a thread. */
function sqliteDriver(settings: NonNullable<AuthenticatorConfig["sqlite"]>): PoolOptions["connect"] {
  const { file, timeout_milliseconds: busyMilliseconds, max_connections } = settings;
  try {
    accessSync(file, constants.R_OK);
  } catch (error) {
    throw new SetupError(`${file} cannot be read (${systemReason(error)})`, { cause: error });
  }
  // A thread stops only when its query returns.
  const stopping = new Set<Promise<unknown>>();
  return async (signal) => {
    if (stopping.size >= max_connections) await Promise.race(stopping);
    signal.throwIfAborted();
    const worker = new TaskWorker<SqliteTask, SqliteReply>({ program, name: "SQLite" });
    return {
      query: async (sql, values) => {
        const reply = await worker.run({ file, busyMilliseconds, sql, values });
        if (!reply.ok) throw new SetupError(reply.error);
        return reply;
      },
      get isLost(): boolean {
        return !worker.isRunning;
      },
      close: () => {
        if (!worker.isRunning) return;
        const stopped: Promise<unknown> = worker.terminate().then(() => stopping.delete(stopped));
        stopping.add(stopped);
      },
    };
  };
}

// SQL logins for sinks. The types do not name the client libraries, which are optional packages.
import type { Socket } from "node:net";
import { databaseKeys, mysqlConnectionKeys } from "../../foundation/config/mod.ts";
import {
  connectMysql,
  connectPostgresql,
  databaseProblem,
  type DatabaseSettings,
  type MysqlSettings,
  mysqlSetupErrorOr,
  postgresqlSetupErrorOr,
} from "../../foundation/outbound/mod.ts";
import type { SinkKeys } from "./sink-keys.ts";
import type { ConnectionSettings } from "./sink.ts";

/** Logs in to a SQL server with the keys, URLs and TLS checks that all of Akasa's database connections share. */
export interface DatabaseConnector {
  /** For `Sink.connectionKeys`. */
  readonly keys: SinkKeys;
  /** For `Sink.connectionProblem`. */
  readonly problem: (connection: object) => string | null;
  /**
   * Connects, and returns the result of `use`. The connection is closed if that fails. `client` is a `Client` of the
   * package `pg`, or a `Connection` of `mysql2/promise` that accepts several statements in a query.
   */
  readonly connect: <Result>(
    settings: ConnectionSettings<object>,
    use: (client: unknown, socket: Socket) => Promise<Result>,
  ) => Promise<Result>;
  /** Wraps an error of the client in a SetupError if an operator must fix the cause. Returns other errors unchanged. */
  readonly setupErrorOr: (error: unknown) => unknown;
}

/** Connects to PostgreSQL and compatible servers. */
export const postgresqlConnector: DatabaseConnector = {
  keys: {
    ...databaseKeys,
    read_environment: {
      type: "boolean",
      default: true,
      description: "Use PGPASSWORD, ~/.pgpass, PGOPTIONS and PGAPPNAME for what is not set. The API sets it to false.",
    },
  },
  problem: (connection) => databaseProblem("postgresql", connection as DatabaseSettings),
  connect: (settings, use) => connectPostgresql(settings as ConnectionSettings<DatabaseSettings>, use),
  setupErrorOr: postgresqlSetupErrorOr,
};

/**
 * Overrides every server default that affects what is stored. Without strict mode the server truncates long text. The
 * mode must not contain NO_BACKSLASH_ESCAPES, which would break the library's escaping.
 */
const setupSql = `SET NAMES utf8mb4, time_zone = '+00:00', autocommit = 0, sql_notes = 1,
  sql_select_limit = 4294967295, sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION,NO_AUTO_VALUE_ON_ZERO'`;

/** Connects to MySQL and MariaDB. The session uses UTF-8, UTC and strict mode, and has no autocommit. */
export const mysqlConnector: DatabaseConnector = {
  keys: mysqlConnectionKeys,
  problem: (connection) => databaseProblem("mysql", connection as MysqlSettings),
  connect: (settings, use) =>
    connectMysql(settings as ConnectionSettings<MysqlSettings>, { setupSql, multipleStatements: true }, (connected) =>
      use(connected.connection, connected.socket),
    ),
  setupErrorOr: mysqlSetupErrorOr,
};

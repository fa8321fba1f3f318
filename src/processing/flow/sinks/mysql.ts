import type { Socket } from "node:net";
import type { Connection } from "mysql2/promise";
import { mysqlConnectionKeys } from "../../../foundation/config/mod.ts";
import {
  connectMysql,
  databaseProblem,
  type MysqlConnection,
  type MysqlSettings,
} from "../../../foundation/outbound/mod.ts";
import type { Driver, Refusal, Row } from "../driver.ts";
import { MysqlTable } from "./mysql-table.ts";
import type { Sink } from "./sink.ts";
import { TableWriter } from "./table-writer.ts";
import { tableExpressions, tableHoldsTopics, tableKeys, tableProblem, type TableTarget } from "./table.ts";

/** MySQL and MariaDB. */
export const mysql: Sink<MysqlSettings, TableTarget> = {
  connectionKeys: mysqlConnectionKeys,
  connectionProblem: (connection) => databaseProblem("mysql", connection),
  targetKeys: tableKeys,
  targetProblem: tableProblem,
  expressions: tableExpressions,
  holdsTopics: tableHoldsTopics,
  open: (settings) =>
    connectMysql(settings, session, async (connected) => {
      const { target } = settings;
      return new MysqlDriver(connected, await TableWriter.open(new MysqlTable(connected.connection, target), target));
    }),
  test: (settings) => connectMysql(settings, session, async ({ connection }) => connection.destroy()),
};

/**
 * Overrides every server default that affects what is stored. Without strict mode the server truncates long text. The
 * mode must not contain NO_BACKSLASH_ESCAPES, which would break the library's escaping.
 */
const sessionSettings = `SET NAMES utf8mb4, time_zone = '+00:00', autocommit = 0, sql_notes = 1,
  sql_select_limit = 4294967295, sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION,NO_AUTO_VALUE_ON_ZERO'`;

/** A batch, its checks and its COMMIT are one query. */
const session = { setupSql: sessionSettings, multipleStatements: true };

class MysqlDriver implements Driver {
  readonly #connection: Connection;
  readonly #socket: Socket;
  readonly #writer: TableWriter;

  constructor({ connection, socket }: MysqlConnection, writer: TableWriter) {
    this.#connection = connection;
    this.#socket = socket;
    this.#writer = writer;
  }

  write(rows: readonly Row[]): Promise<readonly Refusal[]> {
    return this.#writer.write(rows);
  }

  get isLost(): boolean {
    return this.#socket.destroyed;
  }

  close(): void {
    this.#connection.destroy();
  }
}

import type { Socket } from "node:net";
import type { Connection } from "mysql2/promise";
import { type FlowRow, mysqlConnector, type SinkDriver, type SinkOf, type SinkRefusal } from "../../sink.ts";
import { MysqlTable } from "./mysql-table.ts";
import { TableWriter } from "../sql/table-writer.ts";
import { tableExpressions, tableHoldsTopics, tableKeys, tableProblem, type TableTarget } from "../sql/table.ts";

/** MySQL and MariaDB. */
export const mysql: SinkOf<object, TableTarget> = {
  connectionKeys: mysqlConnector.keys,
  connectionProblem: mysqlConnector.problem,
  targetKeys: tableKeys,
  targetProblem: tableProblem,
  expressions: tableExpressions,
  holdsTopics: tableHoldsTopics,
  open: (settings) =>
    mysqlConnector.connect(settings, async (client, socket) => {
      const { target } = settings;
      const connection = client as Connection;
      return new MysqlDriver(connection, socket, await TableWriter.open(new MysqlTable(connection, target), target));
    }),
  test: (settings) => mysqlConnector.connect(settings, async (client) => (client as Connection).destroy()),
};

class MysqlDriver implements SinkDriver {
  readonly #connection: Connection;
  readonly #socket: Socket;
  readonly #writer: TableWriter;

  constructor(connection: Connection, socket: Socket, writer: TableWriter) {
    this.#connection = connection;
    this.#socket = socket;
    this.#writer = writer;
  }

  write(rows: readonly FlowRow[]): Promise<readonly SinkRefusal[]> {
    return this.#writer.write(rows);
  }

  get isLost(): boolean {
    return this.#socket.destroyed;
  }

  close(): void {
    this.#connection.destroy();
  }
}

import type { Socket } from "node:net";
import type { Client } from "pg";
import { type FlowRow, postgresqlConnector, type SinkDriver, type SinkOf, type SinkRefusal } from "../../sink.ts";
import { PostgresqlTable } from "./postgresql-table.ts";
import { TableWriter } from "../sql/table-writer.ts";
import { tableExpressions, tableHoldsTopics, tableKeys, tableProblem, type TableTarget } from "../sql/table.ts";

/** The sink for PostgreSQL and compatible servers, such as TimescaleDB and CockroachDB. */
export const postgresql: SinkOf<object, TableTarget> = {
  connectionKeys: postgresqlConnector.keys,
  connectionProblem: postgresqlConnector.problem,
  targetKeys: tableKeys,
  targetProblem: tableProblem,
  expressions: tableExpressions,
  holdsTopics: tableHoldsTopics,
  open: (settings) =>
    postgresqlConnector.connect(settings, async (client, socket) => {
      const { target } = settings;
      const table = new PostgresqlTable(client as Client, target);
      return new PostgresqlDriver(socket, await TableWriter.open(table, target));
    }),
  test: (settings) => postgresqlConnector.connect(settings, async (_client, socket) => void socket.destroy()),
};

class PostgresqlDriver implements SinkDriver {
  readonly #socket: Socket;
  readonly #writer: TableWriter;

  constructor(socket: Socket, writer: TableWriter) {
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
    this.#socket.destroy();
  }
}

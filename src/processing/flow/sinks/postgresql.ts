import type { Socket } from "node:net";
import { databaseKeys } from "../../../foundation/config/mod.ts";
import { connectPostgresql, databaseProblem, type DatabaseSettings } from "../../../foundation/outbound/mod.ts";
import type { Driver, Refusal, Row } from "../driver.ts";
import { PostgresqlTable } from "./postgresql-table.ts";
import type { Sink } from "./sink.ts";
import { TableWriter } from "./table-writer.ts";
import { tableExpressions, tableHoldsTopics, tableKeys, tableProblem, type TableTarget } from "./table.ts";

/** The sink for PostgreSQL and compatible servers, such as TimescaleDB and CockroachDB. */
export const postgresql: Sink<DatabaseSettings, TableTarget> = {
  connectionKeys: {
    ...databaseKeys,
    read_environment: {
      type: "boolean",
      default: true,
      description: "Use PGPASSWORD, ~/.pgpass, PGOPTIONS and PGAPPNAME for what is not set. The API sets it to false.",
    },
  },
  connectionProblem: (connection) => databaseProblem("postgresql", connection),
  targetKeys: tableKeys,
  targetProblem: tableProblem,
  expressions: tableExpressions,
  holdsTopics: tableHoldsTopics,
  open: (settings) =>
    connectPostgresql(settings, async (client, socket) => {
      const { target } = settings;
      return new PostgresqlDriver(socket, await TableWriter.open(new PostgresqlTable(client, target), target));
    }),
  test: (settings) => connectPostgresql(settings, async (_client, socket) => void socket.destroy()),
};

class PostgresqlDriver implements Driver {
  readonly #socket: Socket;
  readonly #writer: TableWriter;

  constructor(socket: Socket, writer: TableWriter) {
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
    this.#socket.destroy();
  }
}

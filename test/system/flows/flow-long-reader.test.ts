import assert from "node:assert/strict";
import { createConnection } from "mysql2/promise";
import { Client } from "pg";
import type { FlowStatus } from "../../../src/processing/flow/mod.ts";
import { Mariadb } from "../../kit/mariadb.ts";
import { Postgresql } from "../../kit/postgresql.ts";
import { CanaryBroker } from "../access/canary-broker.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { scenario } from "../kit/scenario.ts";

interface Database extends AsyncDisposable {
  readonly connection: object;
  query(sql: string): Promise<readonly Readonly<Record<string, unknown>>[]>;
  /** Runs a query in a transaction that stays open, as a backup does. Returns a function that ends it. */
  keepReading(sql: string): Promise<() => Promise<void>>;
}

async function postgresql(): Promise<Database> {
  const server = await Postgresql.start();
  const address = { host: "127.0.0.1", port: server.port, database: "postgres", user: "akasa" };
  return {
    connection: { postgresql: address },
    query: (sql) => server.query(sql),
    async keepReading(sql) {
      // A failed test stops the server first.
      const reader = new Client(address).on("error", () => {});
      await reader.connect();
      await reader.query(`BEGIN ISOLATION LEVEL REPEATABLE READ; ${sql}`);
      return () => reader.end();
    },
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

async function mysql(options: { readonly isMysql: boolean }): Promise<Database> {
  const server = await Mariadb.start(null, options);
  const address = { host: "127.0.0.1", port: server.port, database: "plant", user: "akasa", password: "it's secret" };
  return {
    connection: { mysql: address },
    query: (sql) => server.query(sql, "plant"),
    async keepReading(sql) {
      const reader = await createConnection({ ...address, user: "root", password: "" });
      reader.on("error", () => {});
      await reader.query("START TRANSACTION WITH CONSISTENT SNAPSHOT");
      await reader.query(sql);
      return () => reader.end();
    },
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

const servers = {
  PostgreSQL: postgresql,
  MariaDB: () => mysql({ isMysql: false }),
  MySQL: () => mysql({ isMysql: true }),
};

for (const [title, start] of Object.entries(servers)) {
  scenario(
    `a long reader in ${title} delays only the rows that need a new column`,
    async () => {
      await using database = await start();
      const to = { connection: "db", all_fields: "payload", create: true };
      const state = { ...to, table: "state", values: { device: "levels[1]" }, upsert: ["device"] };
      const files = {
        "flows/connections/db.yaml": database.connection,
        "flows/history.yaml": { from: ["plug/+"], to: { ...to, table: "history" } },
        "flows/state.yaml": { from: ["plug/+"], to: state },
        "flows/parts.yaml": {
          from: ["hub"],
          steps: [{ for_each: "payload" }],
          to: { ...to, table: "parts", all_fields: "item" },
        },
      };
      await using broker = await CanaryBroker.start({ files });
      const expectRows = (sql: string, expected: readonly unknown[][]): Promise<void> =>
        eventually(async () => assert.deepEqual((await database.query(sql)).map(Object.values), expected));
      await broker.publish(["plug/a"], '{"n":1,"w":1}');
      await broker.publish(["hub"], '[{"n":1}]');
      await expectRows("SELECT history.n FROM history, state, parts", [[1]]);

      const endReading = await database.keepReading("SELECT count(*) FROM history, state, parts");
      await broker.publish(["plug/a"], '{"n":2,"w":2,"volts":230}');
      await broker.publish(["hub"], '[{"n":2,"volts":230},{"n":3},{"n":"bad"}]');
      await broker.line(/flow moved messages to the end of its queue/);
      await broker.publish(["plug/a"], '{"n":3,"volts":231}');
      await broker.publish(["plug/a"], '{"n":4}');
      await expectRows("SELECT n FROM history ORDER BY n", [[1], [4]]);
      await expectRows("SELECT n, w FROM state", [[4, 2]]);
      await expectRows("SELECT n FROM parts ORDER BY n", [[1], [3]]);

      await endReading();
      await expectRows("SELECT n, volts FROM history ORDER BY akasa_id", [
        [1, null],
        [2, 230],
        [3, 231],
        [4, null],
      ]);
      await expectRows("SELECT n, w, volts FROM state", [[4, 2, 231]]);
      await expectRows("SELECT n, volts FROM parts ORDER BY akasa_id", [
        [1, null],
        [2, 230],
        [3, null],
      ]);
      await eventually(async () => {
        const { items } = JSON.parse(await broker.text("viewer", "/flows")) as { items: FlowStatus[] };
        const counts = ["history", "parts"].map((flow) => {
          const { written, deadLetters, queuedMessages } = items.find(({ name }) => name === flow) ?? {};
          return { written, deadLetters, queuedMessages };
        });
        assert.deepEqual(counts, [
          { written: 4, deadLetters: 0, queuedMessages: 0 },
          { written: 2, deadLetters: 1, queuedMessages: 0 },
        ]);
      });
    },
    { within: 120_000 },
  );
}

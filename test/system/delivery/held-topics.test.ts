// A message that keeps failing holds back only its topic, with each kind of sink and step that allows it.
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { startTestApi } from "../../kit/api-under-test.ts";
import { startHttpServer } from "../../kit/http-server.ts";
import { Mariadb } from "../../kit/mariadb.ts";
import { RawClient, temporaryFolder } from "../../kit/mod.ts";
import { Postgresql } from "../../kit/postgresql.ts";
import { publishAll } from "../../kit/streams-under-test.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { scenario } from "../kit/scenario.ts";

/** A sink that fails on the value 13 until it is repaired, and always rejects the value 99. */
interface FailingSink {
  readonly connection: object;
  readonly to: object;
  readonly read: () => Promise<number[]>;
  readonly repair: () => unknown;
}

async function overHttp(stack: AsyncDisposableStack, system: "http" | "influxdb"): Promise<FailingSink> {
  const state = { isRepaired: false, stored: [] as number[] };
  const server = await startHttpServer(({ body }) => {
    const values = Array.from(body.matchAll(/\bv(?:=|":)(\d+)/g), ([, digits]) => Number(digits));
    const status = values.includes(13) && !state.isRepaired ? 500 : values.includes(99) ? 400 : 200;
    if (status === 200) state.stored.push(...values);
    return { status, body: "" };
  });
  const { url } = stack.use(server);
  return {
    connection: system === "http" ? { http: { url } } : { influxdb: { url, database: "plant", gzip: false } },
    to:
      system === "http"
        ? { body: "payload" }
        : { measurement: "'m'", tags: { n: "string(int(payload.v))" }, fields: { v: "payload.v" }, in_flight: 4 },
    read: () => Promise.resolve(state.stored),
    repair: () => (state.isRepaired = true),
  };
}

const table = "CREATE TABLE readings (place serial, v int CHECK (v <> 99))";
const trigger = "CREATE TRIGGER fails BEFORE INSERT ON readings FOR EACH ROW";

function overSql(query: Postgresql["query"], connection: object, repair: string): FailingSink {
  return {
    connection,
    to: { table: "readings", values: { v: "payload.v" } },
    read: async () => (await query("SELECT v FROM readings ORDER BY place")).map(({ v }) => Number(v)),
    repair: () => query(repair),
  };
}

async function postgresql(stack: AsyncDisposableStack): Promise<FailingSink> {
  const server = stack.use(await Postgresql.start());
  await server.query(table);
  await server.query("CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE no_data_found; END'");
  await server.query(`${trigger} WHEN (NEW.v = 13) EXECUTE FUNCTION fail()`);
  const connection = { postgresql: { host: "127.0.0.1", port: server.port, user: "akasa", database: "postgres" } };
  return overSql((sql) => server.query(sql), connection, "DROP TRIGGER fails ON readings");
}

async function mariadb(stack: AsyncDisposableStack): Promise<FailingSink> {
  const server = stack.use(await Mariadb.start());
  await server.query("CREATE DATABASE IF NOT EXISTS plant");
  await server.query(table, "plant");
  await server.query(`${trigger} IF NEW.v = 13 THEN SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213; END IF`, "plant");
  const connection = { mysql: { host: "127.0.0.1", port: server.port, user: "root", database: "plant" } };
  return overSql((sql) => server.query(sql, "plant"), connection, "DROP TRIGGER fails");
}

const forEach = [{ for_each: "payload" }, { select: { v: "item.v" } }];
const module = [{ module: "./split.mjs" }];
const split = `export const run = (messages) =>
  messages.flatMap((message) => JSON.parse(message.payload).map((payload) => ({ ...message, payload })));`;

const cases = [
  ["a webhook flow with a module", (stack: AsyncDisposableStack) => overHttp(stack, "http"), module, "skip"],
  ["an InfluxDB flow with for_each", (stack: AsyncDisposableStack) => overHttp(stack, "influxdb"), forEach, "skip"],
  ["a PostgreSQL flow with for_each", postgresql, forEach, "repair"],
  ["a MariaDB flow with a module", mariadb, module, "repair"],
] as const;

for (const [name, start, steps, remedy] of cases) {
  scenario(`${name} holds back only the failing topic, and writes each part once after a ${remedy}`, async () => {
    await using stack = new AsyncDisposableStack();
    const sink = await start(stack);
    const flows_dir = temporaryFolder("held-topics");
    mkdirSync(join(flows_dir, "connections"));
    writeFileSync(join(flows_dir, "connections/sink.yaml"), JSON.stringify(sink.connection));
    writeFileSync(join(flows_dir, "split.mjs"), split);
    writeFileSync(
      join(flows_dir, "f.yaml"),
      JSON.stringify({ from: ["t/#"], steps, to: { connection: "sink", ...sink.to } }),
    );
    const api = stack.use(await startTestApi({ flows_dir, durability: "local", data_dir: temporaryFolder("held") }));
    const post = (action: string): Promise<Record<string, unknown>> =>
      api.json(`/flows/f/${action}`, { method: "POST" });
    const items = async (list: string): Promise<unknown[]> =>
      (await api.json(`/flows/f/${list}`))["items"] as unknown[];
    const holds = (...values: number[]): Promise<void> =>
      eventually(async () => assert.deepEqual(await sink.read(), values));
    const parts = (...values: number[]): string => JSON.stringify(values.map((v) => ({ v })));
    const client = await RawClient.connected(api.admin, 5);
    await publishAll(client, [["t/a", parts(1, 13, 2)]]);
    await eventually(async () => {
      // Skips the backoff.
      await api.request("/flows/f/resume", { method: "POST" });
      assert.deepEqual(await sink.read(), [1]);
    });
    await publishAll(client, [
      ["t/a", parts(3, 99, 4)],
      ["t/b", parts(5, 6)],
    ]);
    await holds(1, 5, 6);
    if (remedy === "skip") {
      await eventually(async () => assert.equal((await post("skip"))["messages"], 1));
      await holds(1, 5, 6, 3, 4);
    }
    await sink.repair();
    await post("retry");
    await (remedy === "skip" ? holds(1, 5, 6, 3, 4, 13, 2) : holds(1, 5, 6, 13, 2, 3, 4));
    await eventually(async () => assert.equal((await items("dead-letters")).length, 1));
  });
}

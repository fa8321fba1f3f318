import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { Mariadb } from "../../kit/mariadb.ts";
import { Postgresql } from "../../kit/postgresql.ts";
import { startAkasaProcess } from "../kit/akasa-process.ts";
import { folderWith } from "../access/canary-broker.ts";
import { filesOf, guideBlocks } from "../kit/guide-blocks.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";

/** A database server of our own, and the program into which people type SQL. */
interface Database {
  readonly server: AsyncDisposable & { readonly port: number };
  readonly program: readonly string[];
  /** Prints what the flow has written, values with tabs between them. */
  readonly question: string;
}

const question = "SELECT machine, celsius FROM readings;";

async function mysql(): Promise<Database> {
  const server = await Mariadb.start();
  const program = ["mariadb", "--host=127.0.0.1", `--port=${server.port}`, "--user=root", "--skip-column-names"];
  return { server, program, question: `USE plant; ${question}` };
}

async function postgresql(): Promise<Database> {
  const server = await Postgresql.start();
  const versions = "/usr/lib/postgresql";
  const psql = join(versions, readdirSync(versions).toSorted().at(-1) ?? "", "bin/psql");
  const options = ["--quiet", "--tuples-only", "--no-align", "--field-separator=\t", "--set=ON_ERROR_STOP=1"];
  const program = [psql, "--host=127.0.0.1", `--port=${server.port}`, "--username=akasa", ...options, "postgres"];
  return { server, program, question: `\\connect plant\n${question}` };
}

/** The page's blocks in this language, for a user that the server does not have yet. */
function blocksOf(page: string, language: string): string[] {
  return guideBlocks(page, language).map((block) => block.replaceAll("akasa", "flows"));
}

for (const [page, start] of Object.entries({ "flows-mysql.md": mysql, "flows-postgresql.md": postgresql })) {
  scenario(`what ${page} shows can be pasted, and a message is in the table then`, async () => {
    const { server, program, question: look } = await start();
    await using _ = server;
    const [command = "", ...words] = program;
    const type = (sql: string): string => execFileSync(command, words, { input: sql, encoding: "utf8" });
    type(blocksOf(page, "sql").join("\n"));
    const address = `host: 127.0.0.1, port: ${server.port}`;
    const folder = folderWith(filesOf(blocksOf(page, "yaml").map((yaml) => yaml.replace("host: 127.0.0.1", address))));
    process.env["PLANT_DB_PASSWORD"] = "choose one";
    await using akasa = await startAkasaProcess(`flows_dir: ${join(folder, "flows")}\ndurability: local\n`);
    await using client = await MqttJs.connected(akasa, 4);
    await client.client.publishAsync("plant/press/reading", '{"celsius": 20.5}', { qos: 1 });
    let rows = "";
    while (rows === "") rows = type(look);
    assert.equal(rows, "press\t20.5\n");
  });
}

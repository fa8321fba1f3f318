// Follows the pages of docs/quickstart in an empty folder, block by block. Only the addresses differ from the page.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { akasaMain } from "../../kit/akasa-main.ts";
import { freePorts, run } from "../../kit/mod.ts";
import { Postgresql } from "../../kit/postgresql.ts";
import { codeBlocksOf } from "../../tidy/markdown.ts";
import { scenario } from "../kit/scenario.ts";
import { UserFolder } from "../kit/user-folder.ts";

const root = join(import.meta.dirname, "../../..");
const options = { within: 300_000 };

/** Defines the `akasa` command with this test's ports. Shell variables are kept from one block to the next. */
function shellPrelude(folder: string, mqtt: number, mqtts: number): string {
  return `
    cd "${folder}"; unset \${!AKASA_*}; export XDG_CONFIG_HOME=$PWD
    touch variables; source variables; trap 'export -p > variables' EXIT; set -ea
    akasa() {
      case "$*" in
        init*) set -- "$@" --bind 127.0.0.1 --mqtts-port ${mqtts} --wss-port 0 ;;
        [ps]ub*--cafile*) set -- "$@" -p ${mqtts} ;;
        [ps]ub*) set -- "$@" -p ${mqtt} ;;
      esac
      "${process.execPath}" "${akasaMain}" "$@"
    }`;
}

/** Saves the page's files, runs its commands, and compares their output with each `text` block. */
async function followPage(name: string, postgresql?: Postgresql): Promise<void> {
  using folder = new UserFolder();
  await using brokers = new AsyncDisposableStack();
  const [mqtt = 0, mqtts = 0] = await freePorts(2);
  const addresses = [`AKASA_LISTENERS_MQTT_ADDR=127.0.0.1:${mqtt}`, "AKASA_LISTENERS_HTTP_ADDR=127.0.0.1:0"];
  const shell = async (script: string): Promise<string> => {
    const argv = ["-c", `${shellPrelude(folder.path, mqtt, mqtts)}\n${script}`];
    const { exitCode, output, errors } = await run("/bin/bash", argv, options).finished;
    assert.equal(exitCode, 0, `${script}\n${errors}`);
    return output;
  };
  const page = readFileSync(join(root, "docs/quickstart", name), "utf8");
  const blocks = codeBlocksOf(name, page.replaceAll("5432", `${postgresql?.port}`));
  assert.equal(blocks.filter(({ info }) => info === "text").length, 1);
  let output = "";
  for (const { info, code } of blocks) {
    if (info === "text") assert.ok(output.endsWith(code), `expected ${code}, got ${output}`);
    else if (info === "sql") for (const statement of code.trim().split("\n")) await postgresql?.query(statement);
    else if (info.startsWith("yaml"))
      writeFileSync(join(folder.path, /^# (\S+)/.exec(code)?.[1] ?? "akasa.yaml"), code);
    // A flow writes in the background, so repeat the query until it returns a row.
    else if (code.startsWith("psql"))
      output = await shell(`for _ in {1..3000}; do ${code.trim()} | grep . && break; done`);
    else {
      const [commands = "", start] = code.split("akasa start");
      output = await shell(commands);
      if (start !== undefined) brokers.use(await folder.start(start.match(/\S+/g) ?? [], addresses));
    }
  }
  assert.match(await shell("akasa status"), /^problems +none$/m);
}

for (const name of ["home.md", "fleet.md", "work-queue.md"]) {
  scenario(`the quick start ${name} prints what it shows`, () => followPage(name), options);
}

scenario(
  "the quick start database.md prints what it shows",
  async () => {
    await using postgresql = await Postgresql.start();
    await followPage("database.md", postgresql);
  },
  options,
);

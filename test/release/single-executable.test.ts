import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setImmediate as turn } from "node:timers/promises";
import { freePort, mosquittoPub, mosquittoSub, type RealClient, run, temporaryFolder } from "../kit/mod.ts";
import { publishAfterAcmeInit } from "../system/acme-init.ts";
import { scenario } from "../system/scenario.ts";
import { released } from "./released.ts";

const minutes = 60_000;

/** Nothing of this machine but the file itself is found by it. */
function start(folder: string, settings: readonly string[], ...words: readonly string[]): RealClient {
  const env = ["-i", "PATH=/none", `HOME=${folder}`, ...settings];
  return run("/usr/bin/env", [...env, released(/^akasa-linux-/), ...words], { within: 2 * minutes });
}

async function portOf(broker: RealClient, listener: string): Promise<string> {
  const line = await broker.line(new RegExp(`listening listener=${listener}`));
  return /127\.0\.0\.1:(\d+)/.exec(line)?.[1] ?? assert.fail(line);
}

async function carriesMessage(port: string): Promise<void> {
  const subscriber = mosquittoSub(["-p", port, "-t", "plant/#", "-C", "1", "-d"]);
  await subscriber.line(/Subscribed/);
  await mosquittoPub(["-p", port, "-t", "plant/7/reading", "-m", '{"celsius":20}', "-q", "1"]).finished;
  await subscriber.line(/"celsius":20/);
  await subscriber.finished;
}

scenario(
  "the single executable serves, with several shards too, if nothing else is installed",
  async () => {
    const folder = temporaryFolder("release-binary");
    const settings = ["AKASA_LISTENERS_MQTT_ADDR=127.0.0.1:0", "AKASA_SHARDS=2", `AKASA_DATA_DIR=${folder}/data`];
    await using broker = start(folder, settings, "start");
    await broker.line(/transport=(io_uring|epoll)/);
    await carriesMessage(await portOf(broker, "mqtt"));
  },
  { within: 20 * minutes },
);

scenario(
  "the single executable has the dashboard, rules, and flows with their drivers inside",
  async () => {
    const folder = temporaryFolder("release-binary");
    const closed = `host: 127.0.0.1, port: ${await freePort()}, database: a, user: a`;
    const files = {
      "akasa.yaml": `
listeners:
  mqtt: { addr: "127.0.0.1:0" }
  http: { addr: "127.0.0.1:0", keys_file: ${folder}/api-keys }
data_dir: ${folder}/data
flows_dir: ./flows
hooks:
  - module: akasa:rule
    options: { filter: "plant/+/reading", set: { fahrenheit: payload.celsius * 1.8 + 32 } }
`,
      "flows/connections/archive.yaml": `file: { directory: ${folder}/archive }\n`,
      "flows/connections/mysql.yaml": `mysql: { ${closed} }\n`,
      "flows/connections/postgresql.yaml": `postgresql: { ${closed} }\n`,
      "flows/connections/kafka.yaml": `kafka: { brokers: ["127.0.0.1:${await freePort()}"] }\n`,
      "flows/double.ts":
        'import type { FlowMessage } from "akasa";\n' +
        "export const run = (messages: readonly FlowMessage[]) => messages.flatMap((one) => [one, one]);\n",
      "flows/readings.yaml":
        'from: ["plant/+/reading"]\nsteps:\n  - module: ./double.ts\n' +
        "to: { connection: archive, line: '{\"fahrenheit\": payload.fahrenheit}' }\n",
    };
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, path)), { recursive: true });
      writeFileSync(join(folder, path), text);
    }
    const keys = ["api-key", "create", "ann", "--role", "admin", "--path", join(folder, "api-keys")];
    const key = (await start(folder, [], ...keys).finished).output.trim();
    await using broker = start(folder, [], "start", "--config", join(folder, "akasa.yaml"));
    await carriesMessage(await portOf(broker, "mqtt"));
    const archive = join(folder, "archive/readings.ndjson");
    while (!existsSync(archive) || readFileSync(archive, "utf8").split("\n").length < 3) await turn();
    assert.equal(readFileSync(archive, "utf8"), '{"fahrenheit":68}\n'.repeat(2));

    const url = `http://127.0.0.1:${await portOf(broker, "http")}`;
    const page = await (await fetch(url)).text();
    const [, program = ""] = /<script[^>]* src="\.?\/?([^"]+)"/.exec(page) ?? [];
    assert.equal((await fetch(`${url}/${program}`)).status, 200, page);
    for (const name of ["mysql", "postgresql", "kafka"]) {
      const headers = { authorization: `Bearer ${key}` };
      const answer = await fetch(`${url}/api/v1/connections/${name}/test`, { method: "POST", headers });
      const { problem } = (await answer.json()) as { readonly problem?: string };
      assert.match(problem ?? "", /127\.0\.0\.1|ECONNREFUSED|refused/, `${name}: ${answer.status} ${problem}`);
    }
  },
  { within: 20 * minutes },
);

scenario(
  "three commands lead from the executable to a device that publishes with a certificate from an ACME CA",
  () => publishAfterAcmeInit(["/usr/bin/env", `HOME=${temporaryFolder("release-home")}`, released(/^akasa-linux-/)]),
  { within: 20 * minutes },
);

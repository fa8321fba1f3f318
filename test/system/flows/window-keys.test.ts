// Keys that a model, a schema or a device's spelling changes, read back from PostgreSQL.
import assert from "node:assert/strict";
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { akasaMain } from "../../kit/akasa-main.ts";
import { mainOfRelease } from "../../kit/earlier-release.ts";
import { temporaryFolder } from "../../kit/mod.ts";
import { Postgresql } from "../../kit/postgresql.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { scenario } from "../kit/scenario.ts";
import { fileOf } from "../rules/model-broker.ts";
import { SingleSite } from "./window-site.ts";

/** Each flow counts the readings of one period. Only the flow `mixed` has its key in the `upsert`. */
async function startSite(sql: Postgresql, main: string) {
  await sql.query(
    "CREATE TABLE counts (flow text, device text, at timestamptz, n int, PRIMARY KEY (flow, device, at))",
  );
  const folder = temporaryFolder("window-keys");
  const [model, protobuf] = [join(folder, "model.onnx"), join(folder, "reading.proto")];
  const save = (version: "old" | "new"): void => {
    const [id, serial] = version === "old" ? [1, 2] : [2, 1];
    copyFileSync(fileOf(version === "old" ? "double" : "square"), model);
    writeFileSync(protobuf, `syntax = "proto3"; message Reading { int32 id = ${id}; int32 serial = ${serial}; }`);
  };
  save("old");
  const flowOf = (name: string, from: string, key: string, ...earlier: readonly object[]) => {
    const values = { flow: `'${name}'`, device: name === "mixed" ? "key" : "levels[1]", at: "at", n: "size(window)" };
    const window = { seconds: 1, grace_seconds: 1, key, value: "1" };
    const steps = [...earlier, { time: { from: "1700000000" } }, { window }];
    const to = { connection: "pg", table: "counts", upsert: ["flow", "device", "at"], values };
    return [`${name}.yaml`, { from: [`${from}/+`], steps, to }] as const;
  };
  const [scoring, decoding] = [
    { model, input: "[double(payload.id), 0.0]" },
    { decode: ["json", "hex", { protobuf }] },
  ];
  const postgresql = { host: "127.0.0.1", port: sql.port, database: "postgres", user: "akasa" };
  const flows = [
    flowOf("mixed", "json", "payload.id"),
    flowOf("model-key", "json", "output[0]", scoring),
    flowOf("model-value", "json", "payload.id", scoring),
    flowOf("schema-key", "proto", "payload.id", decoding),
    flowOf("schema-value", "proto", "topic", decoding),
  ];
  const site = await SingleSite.start(
    { "connections/pg.yaml": { postgresql }, ...Object.fromEntries(flows) },
    { main },
  );
  return {
    site,
    save,
    send: (...ids: readonly (number | string)[]) =>
      site.publish(
        ids.flatMap((id) => [[`json/${id}`, { id }] as const, [`proto/${id}`, `080${id}101${id}`] as const]),
      ),
    /** @param expected for each flow, its counts by device, and its dead letters */
    has: (...expected: readonly string[]) =>
      eventually(async () => {
        const rows = await sql.query("SELECT flow, n FROM counts ORDER BY device");
        const lines = (await site.flows()).map(({ name, deadLetters }) => {
          const counts = rows.filter(({ flow }) => flow === name).map(({ n }) => n);
          return `${name} ${counts.join()} dead ${deadLetters}`;
        });
        assert.deepEqual(lines.toSorted(), expected);
      }),
  };
}

const all = (outcome: string): string[] =>
  ["mixed", "model-key", "model-value", "schema-key", "schema-value"].map((name) => `${name} ${outcome}`);

scenario(
  "a changed model or schema replaces no row, and the keys 3 and '3' share a row, also after a kill",
  async () => {
    await using sql = await Postgresql.start();
    const { site, save, send, has } = await startSite(sql, akasaMain);
    await using _ = site;
    await send(3, "3", 3);
    await has(...all("3 dead 0"));
    save("old");
    await site.kill();
    await send(5, "3");
    await has(...all("4,1 dead 0"));
    save("new");
    await site.kill();
    await send(7, 3);
    await has(
      "mixed 5,1,1 dead 0",
      "model-key 4,1,1 dead 1",
      "model-value 5,1,1 dead 0",
      "schema-key 4,1,1 dead 1",
      "schema-value 5,1,1 dead 0",
    );
  },
  { within: 120_000 },
);

scenario(
  "the windows of version 0.8.0 continue after a model or a schema, and a new device begins its row",
  async () => {
    await using sql = await Postgresql.start();
    const { site, send, has } = await startSite(sql, mainOfRelease("038c4834"));
    await using _ = site;
    await send(3, 3);
    await has(...all("2 dead 0"));
    await site.kill();
    await send(5, "3");
    await has(...all("3,1 dead 0"));
  },
  { within: 240_000 },
);

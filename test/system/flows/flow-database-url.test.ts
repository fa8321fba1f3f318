import assert from "node:assert/strict";
import { Postgresql } from "../../kit/postgresql.ts";
import { CanaryBroker } from "../access/canary-broker.ts";
import { expectNoSecret } from "../access/expect-no-secret.ts";
import { scenario } from "../kit/scenario.ts";

const canary = "CANARY7";

scenario("a flow to DATABASE_URL upserts, and a retried dead letter keeps newer data", async ({ signal }) => {
  await using server = await Postgresql.start();
  process.env["DATABASE_URL"] = `postgres://guarded:it%27s%20secret@127.0.0.1:${server.port}/postgres?sslmode=disable`;
  const values = { device: "levels[1]", at: "at" };
  const to = { connection: "db", table: "state", values, all_fields: "payload", create: true, upsert: ["device"] };
  const files = {
    "flows/connections/db.yaml": { postgresql: { url: "${env:DATABASE_URL}" } },
    "flows/state.yaml": { from: ["zigbee2mqtt/+"], to },
  };
  await using broker = await CanaryBroker.start({ files });
  const rowWhere = async (condition: string): Promise<unknown> => {
    for (;;) {
      signal.throwIfAborted();
      // The table and its columns do not exist at first.
      const [row] = await server.query(`SELECT device, power, mode FROM state WHERE ${condition}`).catch(() => []);
      if (row !== undefined) return row;
    }
  };
  for (const payload of [
    { power: 1, mode: 1 },
    { power: 2, mode: "eco" },
    { power: 3.5, mode: null },
  ]) {
    await broker.publish(["zigbee2mqtt/plug"], JSON.stringify(payload));
  }
  await rowWhere("power = 3.5");
  await server.query("ALTER TABLE state ALTER COLUMN mode TYPE text");
  while (!(await broker.text("operator", "/flows/state/dead-letters")).includes("expected a number")) {
    signal.throwIfAborted();
  }
  await broker.text("operator", "/flows/state/dead-letters/retry", {});
  assert.deepEqual(await rowWhere("mode = 'eco'"), { device: "plug", power: 3.5, mode: "eco" });
  expectNoSecret(await broker.everythingVisible(), ["it's secret", "it%27s%20secret"]);
});

scenario("errors about a database URL do not reveal its password", async () => {
  await using server = await Postgresql.start();
  const address = `127.0.0.1:${server.port}`;
  const urls = [
    `postgres://guarded:${canary}@${address}/postgres`,
    `postgres://guarded@${address}/postgres?password=${canary}`,
    `postgres://127.0.0.1:${server.port}/${canary}@${address}/postgres`,
    `postgres://guarded@${address}/postgres?password=a&${canary}=b`,
  ];
  const connections = urls.flatMap((url, index) => {
    process.env[`DATABASE_URL_${index}`] = url;
    return [url, `\${env:DATABASE_URL_${index}}`];
  });
  const files = connections.flatMap((url, index): [string, unknown][] => [
    [`flows/connections/c${index}.yaml`, { postgresql: { url } }],
    [`flows/f${index}.yaml`, { from: ["a"], to: { connection: `c${index}`, table: "t", all_fields: "payload" } }],
  ]);
  await using broker = await CanaryBroker.start({ files: Object.fromEntries(files) });
  await broker.publish(["a"], "{}");
  await broker.line(/password authentication failed/);
  const results: string[] = [];
  for (const index of connections.keys())
    results.push(await broker.text("operator", `/connections/c${index}/test`, {}));
  for (const result of results) assert.match(result, /password authentication failed|url: (?:expected|parameter 2)/);
  expectNoSecret([...results, await broker.everythingVisible()].join("\n"), [canary]);
});

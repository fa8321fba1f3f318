import assert from "node:assert/strict";
import { akasaMain } from "../../kit/akasa-main.ts";
import { provideVersion } from "../../kit/built-versions.ts";
import { Postgresql } from "../../kit/postgresql.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { scenario } from "../kit/scenario.ts";
import { checkHistory } from "./window-history.ts";
import { type FlowFiles, SingleSite } from "./window-site.ts";

const within = 400_000;
const faults = ["kill", "kill", "edit", "edit", "rename", "rename", "absence", "pause", "command", null] as const;

for (const seed of [2, 3, 4, 5]) {
  const shards = 1 + (seed % 2);
  scenario(
    `the rows of time windows equal SQL's GROUP BY with shards: ${shards} (seed ${seed})`,
    async (t) => {
      const start = (files: FlowFiles) => SingleSite.start(files, { shards });
      t.diagnostic(`${await checkHistory({ seed, devices: 50, faults, start })} rows`);
    },
    { within },
  );
}

/** A flow that writes the readings of each hour, which are their own times in seconds. */
async function hourly(sql: Postgresql): Promise<FlowFiles> {
  await sql.query("CREATE TABLE hours (device text, at timestamptz, readings jsonb, PRIMARY KEY (device, at))");
  const values = { device: "levels[1]", at: "at", readings: "window" };
  return {
    "connections/sql.yaml": { postgresql: { host: "127.0.0.1", port: sql.port, database: "postgres", user: "akasa" } },
    "hours.yaml": {
      from: ["plant/+"],
      steps: [{ time: { from: "payload", unit: "s" } }, { window: { seconds: 3600, id: "payload" } }],
      to: { connection: "sql", table: "hours", values, upsert: ["device", "at"] },
    },
  };
}

const send = (site: SingleSite, ...times: readonly number[]): Promise<void> =>
  site.publish(times.map((time) => ["plant/a", time]));

function expectHours(sql: Postgresql, expected: string): Promise<void> {
  return eventually(async () => {
    const rows = await sql.query("SELECT readings FROM hours ORDER BY at");
    assert.equal(rows.map(({ readings }) => String(readings)).join(" "), expected);
  });
}

scenario(
  "an open window is reported while its flow has no file, and continues after an absence and a move",
  async () => {
    await using sql = await Postgresql.start();
    await using site = await SingleSite.start(await hourly(sql));
    await send(site, 1, 2);
    await site.lists("hours running");
    site.rename("hours.yaml", "absent");
    await site.lists("hours orphaned");
    assert.match(JSON.stringify(await site.request("/status")), /flowOrphaned/);
    await site.kill();
    await site.lists("hours orphaned");
    site.write({ "plain.yaml": { from: ["other"], to: { topic: "'out'" } } });
    await assert.rejects(site.request("/flows/hours/move", { to: "plain" }), /1 open time windows/);
    site.rename("plain.yaml", "plain");
    site.rename("absent", "hours.yaml");
    await site.lists("hours running");
    await send(site, 3);
    await site.lists("hours running");
    site.rename("hours.yaml", "renamed.yaml");
    await site.lists("hours orphaned", "renamed running");
    await send(site, 4);
    await site.request("/flows/hours/move", { to: "renamed" });
    await site.kill();
    await send(site, 2, 5, 3700);
    await expectHours(sql, "1,2,3,4,5");
    await site.lists("renamed running");
  },
  { within },
);

scenario(
  "ordinary edits continue a row through kills, and an inserted step that changes the keys does not replace it",
  async () => {
    await using sql = await Postgresql.start();
    const files = await hourly(sql);
    await sql.query("ALTER TABLE hours ADD total int");
    const values = { device: "levels[1]", at: "at", readings: "window" };
    const to = { connection: "sql", table: "hours", values, upsert: ["device", "at"] };
    const flowWith = (steps: readonly object[], changes: object = {}): FlowFiles => {
      const window = { seconds: 3600, key: "payload.device", value: "payload.time" };
      const time = { from: "payload.time", unit: "s" };
      return { "hours.yaml": { from: ["plant/+"], steps: [{ time }, ...steps, { window }], to, ...changes } };
    };
    const sync = { from: ["sync"], to: { topic: "'out'" }, paused: true };
    await using site = await SingleSite.start({ ...files, "sync.yaml": sync, ...flowWith([{ where: "true" }]) });
    const sendAndEdit = async (device: string, time: number, next: FlowFiles): Promise<void> => {
      await site.publish([[`plant/${device}`, { device, time }]]);
      await site.lists("hours running", "sync paused");
      // Storing a further message also stores the acknowledgement of the reading.
      await site.publish([["sync", 0]]);
      site.write(next);
      await site.kill();
    };
    const withTotal = { to: { ...to, values: { ...values, total: "size(window)" } } };
    await sendAndEdit("a", 1, flowWith([{ where: "payload.time > 0" }]));
    await sendAndEdit("a", 2, flowWith([], withTotal));
    await sendAndEdit("b", 3, flowWith([], { ...withTotal, batch: { messages: 10 } }));
    await sendAndEdit("a", 4, flowWith([{ select: { time: "payload.time", device: "'site-' + payload.device" } }]));
    // A key's next hour closes its first hour.
    await site.publish([
      ["plant/a", { device: "a", time: 5 }],
      ["plant/a", { device: "a", time: 3701 }],
    ]);
    await eventually(async () => assert.equal((await sql.query("SELECT FROM hours")).length, 1));
    await site.lists("hours running", "sync paused");
    await site.publish([["sync", 0]]);
    site.write(flowWith([]));
    await site.kill();
    await site.publish(["a", "b"].map((device) => [`plant/${device}`, { device, time: 3702 }]));
    await eventually(async () =>
      assert.equal((await site.flows()).find(({ name }) => name === "hours")?.deadLetters, 1),
    );
    await sql.query("ALTER TABLE hours ADD key text, DROP CONSTRAINT hours_pkey, ADD UNIQUE (device, at, key)");
    site.write(flowWith([], { to: { ...to, values: { ...values, key: "key" }, upsert: ["device", "at", "key"] } }));
    await site.kill();
    await site.request("/flows/hours/dead-letters/retry", {});
    await eventually(async () => {
      const rows = await sql.query("SELECT readings FROM hours WHERE at = 'epoch' ORDER BY device, key");
      assert.equal(rows.map(({ readings }) => String(readings)).join(" "), "1,2,4 5 3");
    });
  },
  { within },
);

scenario(
  "the windows of version 0.7.0 continue, and that version continues today's windows",
  async () => {
    const main = provideVersion("91d72f66").main ?? "";
    await using sql = await Postgresql.start();
    await using site = await SingleSite.start(await hourly(sql), { main });
    // The first hour is final, the third hour is open, and the sixth hour has a row that a backlog can continue.
    await send(site, 1, 2, 3700, 7300, 18_100, 21_700);
    await expectHours(sql, "1,2 3700 18100");
    await site.lists("hours running");
    await site.restart(akasaMain);
    await send(site, 3, 7300, 7301, 10_900, 18_050, 21_701);
    await expectHours(sql, "1,2 3700 7300,7301 18100,18050");
    await site.lists("hours running");
    assert.equal((await site.flows())[0]?.late, 1);
    await site.restart(main);
    await send(site, 4, 10_901, 14_500, 21_702, 25_300);
    await expectHours(sql, "1,2 3700 7300,7301 10900,10901 18100,18050 21700,21701,21702");
  },
  { within },
);

scenario(
  "the windows of version 0.8.0 continue for a table without upsert, which gets each reading once",
  async () => {
    await using sql = await Postgresql.start();
    const files = await hourly(sql);
    await sql.query("ALTER TABLE hours DROP CONSTRAINT hours_pkey, ADD id bigint PRIMARY KEY");
    const to = {
      connection: "sql",
      table: "hours",
      values: { id: "id", device: "levels[1]", at: "at", readings: "window" },
    };
    const main = provideVersion("038c4834").main ?? "";
    await using site = await SingleSite.start({ ...files, "hours.yaml": { ...files["hours.yaml"], to } }, { main });
    await send(site, 1, 2, 3700);
    await expectHours(sql, "1,2");
    await site.lists("hours running");
    await site.restart(akasaMain);
    await send(site, 3700, 3701, 7300, 3702, 7301, 10_900);
    await eventually(async () => {
      const rows = await sql.query("SELECT jsonb_array_elements(readings) AS reading FROM hours ORDER BY 1");
      assert.deepEqual(
        rows.map(({ reading }) => Number(reading)),
        [1, 2, 3700, 3701, 3702, 7300, 7301],
      );
    });
  },
  { within },
);

import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connect, connectAsync, type MqttClient } from "mqtt";
import { Postgresql } from "../../test/kit/postgresql.ts";
import { compareRows, describeDifferences, keyColumn } from "./compare-rows.ts";
import { dirtyReadings } from "./dirty-readings.ts";
import { type FlowFiles, type Site, startCluster, startSingle } from "./sites.ts";
import { memoryOf } from "../harness/process-memory.ts";

const usage = `node bench/downsampling/downsampling.ts [options]

  A fleet with nulls, wrong types, duplicates, reboots, gaps, wrong clocks and backlogs publishes through 100 gateways.
  A flow writes one row per device and minute to PostgreSQL, and the rows are compared with the fleet's own record.
  Different and missing rows are printed with their messages and dead letters, and the exit code is then 1.
  Run npm run build first.

  --only LIST   any of:
                  window    a time window
                  cpu       a time window, until the queue is empty: each device's last minute is still open
                  module    the same job in JavaScript, which loses that minute
                  kill      a time window, and kill -9
                  failover  a time window on three nodes, and a kill -9 of the flow's node
                  quiet     the disk writes for ten readings per second, with and without a window
  --devices N   default 10000
  --minutes N   of readings, six per device and minute (default 5)
  --kills LIST  the rounds of ten seconds, from 0, in which kill ends the broker (default 3,7)
  --seed N      default 1
  --upsert      replace the row of a device and minute, instead of appending rows
`;

const { values: options } = parseArgs({
  options: {
    only: { type: "string", default: "window,cpu,module,kill,failover,quiet" },
    devices: { type: "string", default: "10000" },
    minutes: { type: "string", default: "5" },
    // While windows fill, and while they close.
    kills: { type: "string", default: "3,7" },
    seed: { type: "string", default: "1" },
    upsert: { type: "boolean", default: false },
    help: { type: "boolean", default: false },
  },
});

const gatewayCount = 100;

const module = `const devices = new Map();
export const run = (messages) => messages.flatMap((message) => {
  const { seq, time, celsius } = JSON.parse(message.payload);
  if (celsius === null) return [];
  if (typeof celsius !== "number") throw new TypeError("expected a number");
  const [start, id, last] = [time - (time % 60), seq + " " + time, devices.get(message.topic)];
  if (last?.start === start) last.readings.set(id, celsius);
  else devices.set(message.topic, { start, readings: new Map([[id, celsius]]) });
  if (last === undefined || last.start === start) return [];
  return [{ ...message, payload: { start: last.start, window: [...last.readings.values()] } }];
});`;

const time = { time: { from: "payload.time" } };
const reading = { value: "payload.celsius", id: "payload.seq", max_resent_readings: 32 };
const stepsOf = {
  "time window": [time, { window: { ...reading, seconds: 60 } }],
  "sliding window": [{ window: { ...reading, length: 20 } }],
  "no window": [{ select: { window: "[payload.celsius]" } }],
  module: [{ module: "./minutes.mjs" }, { time: { from: "payload.start" } }, { select: { window: "payload.window" } }],
};

function filesOf({ port }: Postgresql, table: string, steps: keyof typeof stepsOf): FlowFiles {
  const count = "size(window.filter(x, x != null))";
  const figures = { min: "min(window)", mean: "mean(window)", max: "max(window)", count };
  const values = { device: "levels[1]", at: "at", ...figures };
  const to = { connection: "db", table, create: true, values, ...(options.upsert && { upsert: ["device", "at"] }) };
  return {
    "connections/db.yaml": JSON.stringify({
      postgresql: { host: "127.0.0.1", port, database: "postgres", user: "akasa" },
    }),
    "minutes.yaml": JSON.stringify({ from: ["plant/+"], steps: stepsOf[steps], to }),
    "minutes.mjs": module,
  };
}

function usageOf(pid: number): { readonly microseconds: number; readonly bytes: number } {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8")
    .replace(/^.*\) /, "")
    .split(" ");
  const bytes = Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]);
  return { microseconds: (Number(fields[11]) + Number(fields[12])) * 10_000, bytes };
}

/** Gives up after three minutes. The comparison then shows what is missing. */
async function until(condition: () => Promise<boolean>): Promise<void> {
  for (let left = 180; left > 0 && !(await condition()); left--) await pause(1000);
}

/** A client that reconnects to a running node, and sends its unacknowledged messages again. */
function gatewayOf(site: Site, index: number): MqttClient {
  const endpoint = () => site.endpoints()[index % site.endpoints().length];
  const client = connect({ ...endpoint(), clientId: `gateway-${index}`, clean: false, reconnectOnConnackError: true });
  client.on("reconnect", () => Object.assign(client.options, endpoint(), { hostname: endpoint()?.host }));
  return client.setMaxListeners(0).on("error", () => {});
}

async function replay(database: Postgresql, name: string): Promise<void> {
  const fleet = dirtyReadings(Number(options.seed), Number(options.devices), Number(options.minutes));
  const { rounds, expected } = fleet;
  const table = `rows_${name}`;
  const isComplete = name !== "module" && name !== "cpu";
  await database.query(`DROP TABLE IF EXISTS ${table}`);
  const files = filesOf(database, table, name === "module" ? "module" : "time window");
  await using site = await (name === "failover" ? startCluster(files) : startSingle(files));
  await until(async () => (await site.flow())?.state === "running");
  const gateways = Array.from({ length: gatewayCount }, (_, index) => gatewayOf(site, index));
  const kills = { kill: options.kills.split(",").map(Number), failover: [7] }[name] ?? [];
  const pid = kills.length === 0 ? site.pid() : null;
  const before = pid === null ? null : usageOf(pid);
  for (const [index, round] of rounds.entries()) {
    const sent = round.map(async ([device, payload]) =>
      gateways[device % gatewayCount]?.publishAsync(`plant/${device}`, payload, { qos: 1 }),
    );
    if (kills.includes(index)) await Promise.race(sent).then(() => site.kill());
    await Promise.all(sent);
  }
  await Promise.all(gateways.map((gateway) => gateway.endAsync()));
  const count = async () =>
    Number((await database.query(`SELECT count(*) FROM ${table}`).catch(() => []))[0]?.["count"]);
  if (isComplete) await until(async () => (await count()) >= expected.size);
  await until(async () => (await site.flow())?.queuedMessages === 0);
  const compare = async () => compareRows(await database.query(`SELECT *, ${keyColumn} FROM ${table}`), expected);
  let comparison = await compare();
  // A window that has opened again is not in the queue, and its correction adds no row.
  if (isComplete && options.upsert && comparison.others.length > 0)
    await until(async () => (comparison = await compare()).others.length === 0);
  const { equal, others } = comparison;
  const missing = isComplete ? comparison.missing : [];
  if (others.length > 0 || missing.length > 0) {
    process.exitCode = 1;
    process.stdout.write(describeDifferences({ others, missing }, fleet, await site.deadLetters("minutes")));
  }
  const [flow, readings] = [await site.flow(), rounds.flat().length];
  const parts = [
    `${readings} readings`,
    `${equal} of ${expected.size} rows equal, ${others.length} other rows`,
    `${flow?.state}, ${flow?.late ?? 0} late, ${flow?.deadLetters} dead letters`,
  ];
  if (pid !== null && before !== null) {
    const { microseconds, bytes } = usageOf(pid);
    const each = (total: number): number => Math.round(total / readings);
    parts.push(
      `${each(microseconds - before.microseconds)} us CPU and ${each(bytes - before.bytes)} disk bytes per reading`,
    );
  }
  const last = site.pid();
  if (last !== null) parts.push(`peak RSS ${Math.round((memoryOf(last)["rss_peak_bytes"] ?? 0) / 2 ** 20)} MiB`);
  process.stdout.write(`${name.padEnd(10)}${parts.join("; ")}\n`);
}

async function measureQuiet(database: Postgresql): Promise<void> {
  const [warmup, readings] = [30, 100];
  for (const steps of ["no window", "sliding window", "time window"] as const) {
    await using site = await startSingle(filesOf(database, "quiet", steps));
    await until(async () => (await site.flow())?.state === "running");
    const client = await connectAsync({ ...site.endpoints()[0] });
    const written = (): number => usageOf(site.pid() ?? 0).bytes;
    let before = 0;
    for (let seq = 0; seq < warmup + readings; seq++) {
      if (seq === warmup) before = written();
      await client.publishAsync("plant/1", JSON.stringify({ seq, time: Date.now(), celsius: 20.5 }), { qos: 1 });
      await pause(100);
    }
    process.stdout.write(`quiet     ${steps}: ${Math.round((written() - before) / readings)} disk bytes per reading\n`);
    await client.endAsync();
  }
}

const cases = options.only.split(",");
if (options.help || !cases.every((name) => /^(?:window|cpu|module|kill|failover|quiet)$/.test(name))) {
  process.stdout.write(usage);
  process.exitCode = options.help ? 0 : 2;
} else {
  await using database = await Postgresql.start();
  for (const name of cases) await (name === "quiet" ? measureQuiet(database) : replay(database, name));
}

/** Runs the Sparkplug recipe of the guide against PostgreSQL, with the faults of real edge nodes and links. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after } from "node:test";

import { shardsUnderTest, temporaryFolder } from "../../kit/mod.ts";
import { startMosquitto } from "../../kit/mosquitto.ts";
import { Postgresql } from "../../kit/postgresql.ts";
import { sequencedPayload, type TestMetric } from "../../kit/sparkplug.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { guideBlocks } from "../kit/guide-blocks.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { type RunningBroker, startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

const blockWith = (language: string, text: string): string =>
  guideBlocks("flows-devices.md", language).find((block) => block.includes(text)) ?? assert.fail(text);
const recipe = blockWith("yaml", "# flows/sparkplug.yaml");
const withOption = (option: string): string => recipe.replace("decode: sparkplug", `decode: sparkplug\n    ${option}`);
const withFilters = (...kinds: readonly string[]): string =>
  recipe.replace(/^from: .*/m, `from: ${JSON.stringify(kinds.map((kind) => `spBv1.0/+/${kind}`))}`);

let server: Promise<Postgresql> | null = null;
after(async () => (await server?.catch(() => null))?.[Symbol.asyncDispose]());

/** The topic is relative to `spBv1.0/g/`. */
type Sent = readonly [topic: string, seq: number, metrics: readonly TestMetric[]];

const named = (name: string, alias: number, more: TestMetric = {}): TestMetric => ({
  name,
  alias,
  type: 3,
  int: 0,
  ...more,
});
const birth = (node: string, ...names: readonly string[]): Sent => [
  `NBIRTH/${node}`,
  0,
  names.map((name, index) => named(name, index + 1)),
];
const data = (node: string, seq: number, int: number): Sent => [`NDATA/${node}`, seq, [{ alias: 1, int }]];

async function publishOn(target: Parameters<typeof MqttJs.connected>[0], messages: readonly Sent[]): Promise<void> {
  await using edge = await MqttJs.connected(target, 5);
  for (const [topic, seq, metrics] of messages) {
    await edge.client.publishAsync(`spBv1.0/g/${topic}`, sequencedPayload(seq, metrics));
  }
  await edge.client.publishAsync("fence", "", { qos: 1 });
}

/** A durable broker with an empty table. */
class Plant implements AsyncDisposable {
  readonly #folder = temporaryFolder("sparkplug");
  readonly #data = temporaryFolder("sparkplug-data");
  readonly #database: Postgresql;
  #running: RunningBroker | null = null;

  private constructor(database: Postgresql) {
    this.#database = database;
  }

  static async start(flow: string | null): Promise<Plant> {
    const database = await (server ??= Postgresql.start());
    await database.query(`DROP TABLE IF EXISTS sparkplug; ${blockWith("sql", "TABLE sparkplug")}`);
    const plant = new Plant(database);
    mkdirSync(join(plant.#folder, "connections"));
    plant.write("connections/db", `postgresql: { url: "postgres://akasa@127.0.0.1:${database.port}/postgres" }`);
    if (flow !== null) plant.write("sparkplug", flow);
    await plant.restart();
    return plant;
  }

  get running(): RunningBroker {
    return this.#running ?? assert.fail("not started");
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.#folder, `${name}.yaml`), text);
  }

  async restart(whileStopped?: () => Promise<void>): Promise<void> {
    await this.#running?.[Symbol.asyncDispose]();
    await whileStopped?.();
    const storage = { data_dir: this.#data, durability: "local", shards: shardsUnderTest() } as const;
    this.#running = await startRunningBroker({ flows_dir: this.#folder, hooks: ["akasa:sparkplug"], ...storage });
  }

  publish(...messages: readonly Sent[]): Promise<void> {
    return publishOn(this.running, messages);
  }

  /** Waits until the table has exactly these values, apart from the zeros of births, and these dead letters exist. */
  async expect(rows: readonly string[], reasons: readonly RegExp[] = []): Promise<void> {
    await eventually(async () => {
      const query = "SELECT node || ' ' || metric || ' ' || value AS text FROM sparkplug WHERE value <> '0'";
      const stored = (await this.#database.query(query)).map(({ text }) => String(text));
      assert.deepEqual(stored.toSorted(), rows.toSorted());
      const letters = (await this.running.broker.call("deadLetters", { flow: "sparkplug", count: 10 })) ?? [];
      assert.equal(letters.length, reasons.length, letters.map(({ reason }) => reason).join("\n"));
      for (const [index, reason] of reasons.entries()) assert.match(letters[index]?.reason ?? "", reason);
    });
  }

  async retry(): Promise<void> {
    await this.running.broker.call("removeDeadLetters", { flow: "sparkplug", count: 10, retry: true });
  }

  query(sql: string): ReturnType<Postgresql["query"]> {
    return this.#database.query(sql);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#running?.[Symbol.asyncDispose]();
  }
}

const gap = /unknown alias, because a gap in seq/;

scenario("aliases are unknown after a bridge has missed a rebirth, until the next birth", async () => {
  const remote = await startMosquitto();
  await using _stop = { [Symbol.asyncDispose]: () => remote.stop() };
  await using plant = await Plant.start(recipe);
  const connected = async (): Promise<void> => {
    await using there = await MqttJs.connected(remote, 5);
    await eventually(async () => {
      await there.client.publishAsync("ready", "1");
      const copy = (await plant.running.broker.call("flows", null)).find(({ name }) => name === "copy");
      assert.ok((copy?.written ?? 0) > 0, JSON.stringify(copy));
    });
  };
  plant.write("connections/site", `mqtt: { url: "mqtt://127.0.0.1:${remote.port}", remote_client_id: center }`);
  plant.write("copy", 'source: { connection: site, topics: ["spBv1.0/#", ready], qos: 0 }\nto: { topic: topic }');
  await connected();
  await publishOn(remote, [birth("a", "Temperature", "Flow"), data("a", 1, 20), data("a", 2, 21), birth("b", "Level")]);
  await plant.expect(["a Temperature 20", "a Temperature 21"]);
  await plant.restart(() => publishOn(remote, [birth("a", "Flow", "Temperature")]));
  await connected();
  await publishOn(remote, [
    data("a", 1, 950),
    data("a", 2, 951),
    data("b", 1, 7),
    birth("a", "Flow"),
    data("a", 1, 952),
  ]);
  const rows = ["a Temperature 20", "a Temperature 21", "b Level 7", "a Flow 952"];
  await plant.expect(rows, [gap, gap]);
  await plant.retry();
  await plant.publish(data("b", 2, 8));
  await plant.expect([...rows, "b Level 8"], [gap, gap]);
});

scenario("messages that a where step filters out are not a gap", async () => {
  await using plant = await Plant.start(recipe);
  await plant.publish(birth("a", "x"), ["DDEATH/a/d", 1, []], ["NCMD/a", 9, []], data("a", 2, 5));
  await plant.expect(["a x 5"]);
});

scenario("a flow without DDEATH tolerates the death of a device, but not a longer gap", async () => {
  await using plant = await Plant.start(withFilters("NBIRTH/+", "NDATA/+", "DBIRTH/+/+", "DDATA/+/+"));
  await plant.publish(birth("a", "x"), ["DBIRTH/a/d", 1, []], ["DDEATH/a/d", 2, []], data("a", 3, 5), data("a", 1, 6));
  await plant.expect(["a x 5"], [gap]);
});

for (const [name, flow] of Object.entries({
  "reads only a part of an edge node": withFilters("NBIRTH/+", "NDATA/+"),
  "has check_seq: false": withOption("check_seq: false"),
})) {
  scenario(`a flow that ${name} ignores gaps`, async () => {
    await using plant = await Plant.start(flow);
    await plant.publish(birth("a", "x"), data("a", 40, 5));
    await plant.expect(["a x 5"]);
  });
}

scenario("a timestamp in seconds is a dead letter, which the recipe without unit stores", async () => {
  await using plant = await Plant.start(recipe);
  const metrics = [1_777_636_800, 1_777_636_800_000].map((timestamp, index) => ({
    alias: 1,
    int: index + 1,
    timestamp,
  }));
  await plant.publish(birth("a", "x"), ["NDATA/a", 1, metrics]);
  await plant.expect(["a x 2"], [/implausible time/]);
  plant.write("sparkplug", recipe.replace("unit: ms, ", ""));
  await plant.restart();
  await plant.retry();
  await plant.expect(["a x 1", "a x 2"]);
  const times = await plant.query("SELECT DISTINCT at = '2026-05-01T12:00Z' AS ok FROM sparkplug WHERE value <> '0'");
  assert.deepEqual(times, [{ ok: true }]);
});

scenario("a flow that is added later starts from the retained births", async () => {
  await using plant = await Plant.start(null);
  await using watcher = await MqttJs.connected(plant.running, 5);
  await watcher.client.subscribeAsync("$sparkplug/#");
  await plant.publish(
    birth("a", "old"),
    birth("a", "x"),
    ["DBIRTH/a/d", 1, [named("y", 1, { int: 3 })]],
    data("a", 2, 4),
  );
  await watcher.receive(3);
  await watcher.client.publishAsync("spBv1.0/g/NBIRTH/b", sequencedPayload(0, [named("z", 1)]), {
    retain: true,
    qos: 1,
  });
  plant.write("sparkplug", recipe);
  await eventually(async () => assert.equal((await plant.running.broker.call("flows", null))[0]?.filtered, 3));
  await plant.publish(data("a", 3, 5), ["DDATA/a/d", 4, [{ alias: 1, int: 6 }]], data("b", 9, 7), data("c", 1, 8));
  await plant.expect(["a x 5", "a y 6", "b z 7"], [/no known birth/]);
});

scenario("request_rebirth sends one command to an edge node whose aliases are unknown", async () => {
  await using plant = await Plant.start(withOption("request_rebirth: true"));
  await using edge = await MqttJs.connected(plant.running, 5);
  await edge.client.subscribeAsync("spBv1.0/g/NCMD/+", { qos: 1 });
  await plant.publish(birth("known", "x"), data("known", 1, 1), data("a", 7, 2));
  const { topic, payload, packet } = await edge.next();
  assert.deepEqual([topic, packet.qos, packet.retain], ["spBv1.0/g/NCMD/a", 0, false]);
  // The name, a timestamp, the data type Boolean and the value true.
  assert.match(
    payload.toString("hex"),
    new RegExp(`0a14${Buffer.from("Node Control/Rebirth").toString("hex")}18.{12}200b7001$`),
  );
  await plant.publish(data("a", 8, 3), data("b", 1, 4));
  assert.equal((await edge.next()).topic, "spBv1.0/g/NCMD/b");
  await plant.publish(birth("a", "y"), data("a", 1, 5));
  await plant.expect(["known x 1", "a y 5"], [/unknown alias/, /unknown alias/, /unknown alias/]);
});

scenario("a property in Latin-1 costs only itself", async () => {
  await using plant = await Plant.start(recipe);
  const latin1Unit = "4a0b 0a0175 1206 080c 4202b043";
  await plant.publish(["NBIRTH/a", 0, [named("x", 1, { int: 1, hex: latin1Unit })]], data("a", 1, 2));
  await plant.expect(["a x 1", "a x 2"]);
});

scenario("a metric that cannot be read costs only itself, and its retry repeats no other metric", async () => {
  await using plant = await Plant.start(recipe.replace("    id: id\n", ""));
  await plant.query("ALTER TABLE sparkplug DROP COLUMN id");
  const latin1Name = { alias: 2, type: 3, int: 1, hex: "0a02b043" };
  await plant.publish(
    ["NBIRTH/a", 0, [latin1Name, named("x", 1, { int: 1 })]],
    [
      "NDATA/a",
      1,
      [
        { alias: 99, int: 9 },
        { alias: 1, int: 2 },
      ],
    ],
  );
  const reasons = [/not UTF-8/, /unknown alias, which the birth lacks: 99/];
  await plant.expect(["a x 1", "a x 2"], reasons);
  await plant.retry();
  await plant.publish(data("a", 2, 3));
  await plant.expect(["a x 1", "a x 2", "a x 3"], reasons);
});

scenario(
  "a birth with 35,000 metrics stores every value",
  async () => {
    await using plant = await Plant.start(recipe);
    const metrics = Array.from({ length: 35_000 }, (_, index) => named(`m${index}`, index));
    await plant.publish(["NBIRTH/a", 0, metrics], ["NDATA/a", 1, [{ alias: 34_999, int: 5 }]]);
    await plant.expect(["a m34999 5"]);
    const counts = await plant.query(
      "SELECT count(DISTINCT metric)::int AS metrics, count(*)::int AS rows FROM sparkplug",
    );
    assert.deepEqual(counts, [{ metrics: 35_000, rows: 35_001 }]);
  },
  { within: 120_000 },
);

import assert from "node:assert/strict";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import type { MqttClient } from "mqtt";
import { akasaMain } from "../../kit/akasa-main.ts";
import { type RealClient, run, SkipTest, temporaryFolder } from "../../kit/mod.ts";
import { Mariadb } from "../../kit/mariadb.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";

const table = `CREATE TABLE plant.readings (
  id BIGINT UNSIGNED PRIMARY KEY,
  machine VARCHAR(20) NOT NULL,
  number INT NOT NULL,
  at DATETIME(3) NOT NULL
)`;

/** A broker as a user starts it, on a folder with a flow to the database. */
class FlowBroker {
  readonly folder: string = temporaryFolder("flows");
  #process: RealClient | null = null;
  port = 0;

  async configure(mariadb: Mariadb): Promise<void> {
    // Other tests want nothing stored; here it is to be, as without a configuration.
    delete process.env["AKASA_DURABILITY"];
    await mkdir(join(this.folder, "flows/connections"), { recursive: true });
    await writeFile(join(this.folder, "password"), "it's secret\n");
    const connection = { host: "127.0.0.1", port: mariadb.port, database: "plant", user: "akasa" };
    const mysql = { ...connection, password: "${file:../password}" };
    await writeFile(join(this.folder, "flows/connections/plant-db.yaml"), JSON.stringify({ mysql }));
    const values = { id: "id", machine: "levels[1]", number: "payload.number", at: "at" };
    const to = { connection: "plant-db", table: "readings", values };
    const steps = [{ where: "payload.number >= 0" }];
    await writeFile(join(this.folder, "flows/readings.yaml"), JSON.stringify({ from: ["plant/+/reading"], steps, to }));
    await writeFile(
      join(this.folder, "akasa.yaml"),
      JSON.stringify({
        listeners: { mqtt: { addr: "127.0.0.1:0" } },
        data_dir: join(this.folder, "data"),
        flows_dir: "./flows",
      }),
    );
  }

  async start(): Promise<void> {
    this.#process = run(process.execPath, [akasaMain, "start", "--config", join(this.folder, "akasa.yaml")], {
      within: 300_000,
    });
    const listening = await this.#process.line(/listening.*127\.0\.0\.1:\d+/);
    this.port = Number(/127\.0\.0\.1:(\d+)/.exec(listening)?.[1]);
  }

  line(pattern: RegExp): Promise<string> {
    assert.ok(this.#process !== null);
    return this.#process.line(pattern);
  }

  async kill(): Promise<void> {
    this.#process?.signal("SIGKILL");
    await this.#process?.finished;
    this.#process = null;
  }

  async stop(): Promise<void> {
    await this.#process?.stop();
    this.#process = null;
    await rm(this.folder, { recursive: true, force: true });
  }
}

/** Publishes numbers one behind the other, as fast as `client` can, and notes those that were acknowledged. */
class Publisher {
  readonly acknowledged: number[] = [];
  readonly #client: MqttClient;
  #number: number;

  constructor(client: MqttClient, first: number) {
    this.#client = client;
    this.#number = first;
  }

  /** Publishes so many; resolves when all are acknowledged, or the connection has broken. */
  async publish(count: number): Promise<void> {
    const closed = new Promise<void>((resolve) => void this.#client.once("close", () => resolve()));
    const sent = Array.from({ length: count }, () => {
      const number = this.#number++;
      const payload = JSON.stringify({ number });
      return this.#client.publishAsync("plant/press/reading", payload, { qos: 1 }).then(() => {
        this.acknowledged.push(number);
      });
    });
    await Promise.race([Promise.all(sent), closed]);
    for (const each of sent) each.catch(() => {});
  }
}

/** Waits for `expected` rows with a number of at least `first`, and returns the numbers of all rows. */
async function numbersIn(mariadb: Mariadb, expected: number, first = 0): Promise<number[]> {
  for (;;) {
    const [row] = await mariadb.query(
      `SELECT COUNT(*) AS count, SLEEP(0.05) FROM plant.readings WHERE number >= ${first}`,
    );
    if (Number(row?.["count"]) >= expected) break;
  }
  const rows = await mariadb.query("SELECT number FROM plant.readings ORDER BY id");
  return rows.map(({ number }) => Number(number));
}

describe("a flow to MariaDB", () => {
  let mariadb: Mariadb | null = null;
  let missing = "";

  before(async () => {
    mariadb = await Mariadb.start().catch((error: unknown) => {
      if (!(error instanceof SkipTest)) throw error;
      missing = error.message;
      return null;
    });
  });
  after(async () => {
    await mariadb?.[Symbol.asyncDispose]();
  });

  it("has every acknowledged message, in order and once, after kill -9 of database and broker", async (t) => {
    if (mariadb === null) return t.skip(missing);
    await mariadb.query(table);
    const broker = new FlowBroker();
    await broker.configure(mariadb);
    try {
      await broker.start();
      const acknowledged: number[] = [];
      {
        await using client = await MqttJs.connected({ host: "127.0.0.1", port: broker.port }, 4);
        const publisher = new Publisher(client.client, 0);
        await publisher.publish(500);
        // The database goes while messages come.
        const load = publisher.publish(2000);
        await mariadb.kill();
        await load;
        await broker.line(/flow write failed/);
        await mariadb.run();
        const again = publisher.publish(1000);
        // And now the broker.
        await numbersIn(mariadb, 2700);
        await broker.kill();
        await again;
        acknowledged.push(...publisher.acknowledged);
      }
      assert.ok(acknowledged.length >= 2500);
      await broker.start();
      {
        await using client = await MqttJs.connected({ host: "127.0.0.1", port: broker.port }, 4);
        const publisher = new Publisher(client.client, 100_000);
        await publisher.publish(500);
        acknowledged.push(...publisher.acknowledged);
      }
      await broker.line(/flow started/);
      // The total is unknown, because the killed broker may have stored messages that it did not acknowledge.
      const rows = await numbersIn(mariadb, 500, 100_000);
      assert.deepEqual(rows, [...new Set(rows)], "each is there once");
      assert.deepEqual(
        rows,
        rows.toSorted((one, other) => one - other),
        "they are in order",
      );
      const there = new Set(rows);
      assert.deepEqual(
        acknowledged.filter((number) => !there.has(number)),
        [],
        "none is missing",
      );
    } finally {
      await broker.stop();
    }
  });
});

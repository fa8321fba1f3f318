import assert from "node:assert/strict";
import { join } from "node:path";
import { Readable } from "node:stream";
import { it } from "node:test";
import { exportLines, importLines } from "../../../src/storage/archive/mod.ts";
import { ManualClock, silentLogger } from "../../../src/foundation/base/mod.ts";
import { type Broker, startBroker } from "../../../src/server/broker/mod.ts";
import { createConfig } from "../../../src/foundation/config/mod.ts";
import { prop, RawClient, temporaryFolder } from "../../kit/mod.ts";
import { userProperty } from "../../kit/streams-under-test.ts";

const hour = 3_600_000;

/** A broker with the stream `history` and the queue `jobs`, on a machine whose clock the test sets. */
class Site implements AsyncDisposable {
  readonly host = "127.0.0.1";
  port = 0;
  folder = temporaryFolder("clock-steps");
  readonly clock = new ManualClock(Date.now());
  /** Added to the lifetimes of messages. */
  extraSeconds = 0;
  #broker: Broker | null = null;
  readonly #clients: RawClient[] = [];

  adopt(client: RawClient): void {
    this.#clients.push(client);
  }

  async start(): Promise<void> {
    const destinations = {
      streams: { history: { filter: "t", max_age_seconds: 3600 + this.extraSeconds } },
      queues: { jobs: { filter: "t" } },
    };
    const store = { durability: "local", data_dir: this.folder, shards: 1 } as const;
    const config = createConfig({ listeners: { mqtt: { addr: "127.0.0.1:0" } }, ...store, ...destinations });
    this.#broker = await startBroker(config, { clock: this.clock, logger: silentLogger });
    this.port = this.#broker.listeners[0]?.port ?? 0;
  }

  /** Publishes a message that expires after ten minutes. Returns the time of the clock. */
  async publish(): Promise<number> {
    const client = await RawClient.connected(this, 5);
    await client.publishAcked("t", "x", {
      qos: 1,
      properties: [[prop.messageExpiryInterval, 600 + this.extraSeconds]],
    });
    await client.disconnect();
    return this.clock.wallTime();
  }

  /** Returns the offset and timestamp of the first messages, and acknowledges none. */
  async read(filter: string, count: number): Promise<(readonly [offset: number, timestamp: number])[]> {
    const client = await RawClient.connected(this, 5);
    await client.subscribe(filter, { qos: 1 });
    const found: (readonly [number, number])[] = [];
    while (found.length < count) {
      const message = await client.take("publish");
      found.push([
        Number(userProperty(message, "akasa-offset")),
        Number(userProperty(message, "akasa-timestamp")) / 1000,
      ]);
    }
    client.close();
    return found;
  }

  async timestamps(filter: string, count: number): Promise<number[]> {
    return (await this.read(filter, count)).map(([, timestamp]) => timestamp);
  }

  async firstSince(time: number | string): Promise<number | undefined> {
    const text = typeof time === "string" ? time : new Date(time).toISOString();
    return (await this.read(`$stream/history@since:${text}`, 1))[0]?.[0];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients.splice(0)) client.close();
    await this.#broker?.stop();
    this.#broker = null;
  }
}

for (const [hours, days] of [
  [1440, 7],
  [-1440, 0],
] as const) {
  it(`a boot whose clock is off by ${hours} hours and is then corrected counts as ${days} days`, async () => {
    await using site = new Site();
    site.extraSeconds = days * 86_400;
    await site.start();
    const first = await site.publish();
    for (const error of [hours * hour, 0]) {
      await site[Symbol.asyncDispose]();
      site.clock.setWallTime(first + error);
      await site.start();
      site.clock.setWallTime(first);
      assert.deepEqual(await site.timestamps("$stream/history@earliest", 1), [first]);
    }
    site.clock.advance(hour + 5000);
    const second = await site.publish();
    assert.deepEqual(await site.timestamps("$stream/history@earliest", 1), [second]);
  });
}

for (const hours of [8, -8]) {
  it(`timestamps survive a clock step of ${hours} hours, a restart and an import, and nothing expires early`, async () => {
    await using site = new Site();
    // The export uses the real clock, so the step must end there.
    site.clock.setWallTime(Date.now() - hours * hour);
    await site.start();
    const first = await site.publish();
    site.clock.setWallTime(first + hours * hour);
    assert.deepEqual(await site.timestamps("$stream/history@earliest", 1), [first]);
    const second = await site.publish();
    site.clock.advance(5000);
    const third = await site.publish();
    const ofJobs = [first, second, third];
    // The timestamps of a stream never decrease.
    const ofStream = ofJobs.map((time) => Math.max(time, first));
    assert.deepEqual(await site.timestamps("$stream/history@earliest", 3), ofStream);
    assert.equal(await site.firstSince(first), 0);
    assert.equal(await site.firstSince("2s"), 2);
    if (hours > 0) assert.deepEqual([await site.firstSince(first + 1), await site.firstSince(third)], [1, 2]);

    await site[Symbol.asyncDispose]();
    await site.start();
    assert.deepEqual(await site.timestamps("$stream/history@earliest", 3), ofStream);

    await site[Symbol.asyncDispose]();
    const lines: string[] = [];
    for await (const line of exportLines(site.folder)) lines.push(line);
    const exported = lines.flatMap((line) => /"stream-message".*"timestamp":(\d+)/.exec(line)?.[1] ?? []);
    assert.deepEqual(exported.map(Number), ofStream);
    await using imported = new Site();
    imported.folder = join(imported.folder, "new");
    await importLines(imported.folder, Readable.from(lines));
    imported.clock.setWallTime(Date.now() + 5000);
    await imported.start();
    assert.deepEqual(await imported.timestamps("$stream/history@earliest", 3), ofStream);
    assert.deepEqual(await imported.timestamps("$queue/jobs", 3), ofJobs);
  });
}

it("one message under a clock that is 60 days ahead does not give later messages its timestamp", async () => {
  await using site = new Site();
  await site.start();
  const first = await site.publish();
  site.clock.setWallTime(first + 1440 * hour);
  const wrong = await site.publish();
  site.clock.setWallTime(first);
  site.clock.advance(5000);
  const later = await site.publish();
  assert.deepEqual(await site.timestamps("$stream/history@earliest", 3), [first, wrong, later]);
  await site[Symbol.asyncDispose]();
  await using imported = new Site();
  imported.folder = join(imported.folder, "new");
  await importLines(imported.folder, Readable.from(exportLines(site.folder)));
  await imported.start();
  assert.deepEqual(await imported.timestamps("$stream/history@earliest", 3), [first, wrong, later]);
});

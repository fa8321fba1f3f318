// An eviction destroys no reading and no alarm without a trace, and does not stop its flow.
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { WindowedFlow } from "../../../../test/fixtures/flow/windowed-flow.ts";
import { keepsAbandoned } from "./pause-policy.ts";

const triples = [{ window: { length: 3, stride: 3, max_bytes: 10_000 } }];
const range = (length: number): number[] => Array.from({ length }, (_, index) => index);

async function lettersOf({ flow }: WindowedFlow): Promise<{ key: string; window: number[]; value: number }[]> {
  return (await flow.deadLetters.list(1000)).map(({ payload }) => JSON.parse(String(payload)) as never);
}

describe("windows with length beyond max_bytes", () => {
  it("serve keys that come and go without a dead letter", async () => {
    await using setup = new WindowedFlow(triples);
    for (const key of range(100)) await setup.send([1, 2, 3], `${key}`);
    assert.deepEqual([setup.results.length, setup.flow.read().deadLetters], [100, 0]);
  });

  it("put each reading of a fleet into one full result or one dead letter, through restarts", async () => {
    await using setup = new WindowedFlow(triples);
    for (const round of range(3)) {
      for (const key of range(40))
        await setup.send(
          [0, 1, 2, 3].map((part) => 160 * round + 4 * key + part),
          `${key}`,
        );
      setup.edit(triples);
    }
    for (const key of range(40)) await setup.send([-1, -1, -1], `next${key}`);
    const results = setup.results as number[][];
    assert.ok(results.every(({ length }) => length === 3));
    const readings = [...results, ...(await lettersOf(setup)).map(({ window }) => window)].flat();
    assert.deepEqual(
      readings.filter((reading) => reading >= 0).toSorted((one, other) => one - other),
      range(480),
    );
  });

  it("keep a retried dead letter out of the windows", async () => {
    await using setup = new WindowedFlow(triples);
    for (const key of range(40)) await setup.send([key], `${key}`);
    const letters = await lettersOf(setup);
    await setup.flow.retryDeadLetters(100);
    await setup.wait(0);
    assert.deepEqual([letters[0], await lettersOf(setup), setup.results], [{ key: "0", window: [0] }, letters, []]);
  });

  it("leave no dead letter of a deleted tenant", async () => {
    await using setup = new WindowedFlow(triples);
    await setup.broker.actions.publish({ tenant: "acme", topic: "t", payload: "1", qos: 1 });
    await setup.wait(1);
    setup.flow.forgetTenant("acme");
    for (const key of range(40)) await setup.send([1, 2, 3], `${key}`);
    assert.deepEqual(await lettersOf(setup), []);
  });

  it("take only half of the room of the dead letters", () => {
    const queue = { messages: 100_000, bytes: 1e9, when_full: "refuse" } as const;
    const keeps = (limit: number | null, messages: number, bytes = 0): boolean =>
      keepsAbandoned({ queue, dead_letters: { messages: limit, pause_after: null } }, { messages, bytes });
    assert.deepEqual([keeps(null, 49_999), keeps(null, 50_000), keeps(null, 5000, 5e8)], [true, false, false]);
    assert.deepEqual([keeps(10, 4), keeps(10, 5)], [true, false]);
  });
});

describe("the incomplete window of an idle key", () => {
  const week = 7 * 86_400;
  for (const [name, limit, seconds, results, letters] of [
    ["continues within a week", {}, week - 60, [[1, 2, 3]], []],
    ["is a dead letter after a week", {}, week + 60, [[3, 4, 5]], [[1, 2]]],
    ["is discarded if the flow sets max_idle_seconds", { max_idle_seconds: 30 }, 60, [[3, 4, 5]], []],
  ] as const) {
    it(name, async () => {
      await using setup = new WindowedFlow([{ window: { length: 3, stride: 3, ...limit } }]);
      await setup.send([1, 2], "a");
      await setup.broker.advance(seconds);
      await setup.send([3, 4, 5], "a");
      assert.deepEqual([setup.results, (await lettersOf(setup)).map(({ window }) => window)], [results, letters]);
    });
  }
});

describe("a silence step beyond max_bytes", () => {
  const steps = [{ silence: { seconds: 20, max_bytes: 10_000 } }];

  it("reports each key that falls silent, or names it in a dead letter with its last value", async () => {
    await using setup = new WindowedFlow(steps, "value");
    for (const key of range(60)) await setup.send([key], `${key}`);
    await setup.wait(25);
    const letters = await lettersOf(setup);
    assert.equal(letters[0]?.key, "0");
    assert.deepEqual([...letters.map(({ value }) => value), ...setup.results], range(60));
  });

  for (const hasBacklog of [false, true]) {
    it(`reports all keys that come and go, ${hasBacklog ? "with" : "without"} a backlog`, async () => {
      await using setup = new WindowedFlow(steps, "value");
      if (hasBacklog) setup.flow.pause("");
      for (const key of range(60)) {
        await setup.send([key], `${key}`);
        await setup.wait(4);
      }
      setup.flow.resume();
      await setup.wait(25);
      assert.deepEqual([setup.results, setup.flow.read().deadLetters], [range(60), 0]);
    });
  }
});

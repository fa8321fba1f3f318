// An eviction destroys no reading and no alarm without a trace, and does not stop its flow.
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { WindowedFlow } from "../../../../test/fixtures/flow/windowed-flow.ts";
import { deletionRecord } from "../windows/window-log.ts";
import { QueueMove } from "./queue-move.ts";
import { appendRecord } from "./stored-births.ts";
import { windowsClientIdOf } from "./stored-windows.ts";

const triples = [{ window: { length: 3, stride: 3, max_bytes: 10_000 } }];
const range = (length: number): number[] => Array.from({ length }, (_, index) => index);

async function lettersOf({
  flow,
}: WindowedFlow): Promise<{ key: string; window: number[]; value: number; silent: boolean }[]> {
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
    setup.flow.close();
    const log = setup.broker.shard.sessions.local.get(windowsClientIdOf("pumps")) ?? assert.fail();
    appendRecord(log, deletionRecord("acme"), setup.broker.clock.now(), "windows");
    setup.open(triples);
    for (const key of range(40)) await setup.send([1, 2, 3], `${key}`);
    assert.deepEqual(await lettersOf(setup), []);
  });

  it("keep their dead letters through a move, where they can be deleted by ID", async () => {
    await using setup = new WindowedFlow(triples);
    for (const key of range(40)) await setup.send([key], `${key}`);
    const letters = await lettersOf(setup);
    setup.flow.close();
    const { shard, clock } = setup.broker;
    const [openClient, sessions] = [shard.openLocalClient.bind(shard), shard.sessions.local];
    const done = new QueueMove(
      { from: "pumps", to: "next" },
      { openClient, sessions, clock, wallTimeOf: Number },
    ).run();
    while (sessions.has("$flow/next/from/pumps")) await setup.broker.advance(0.01);
    assert.equal(await done, true);
    const { deadLetters } = setup.open(triples, "window", "next");
    assert.deepEqual([await lettersOf(setup), sessions.has("$dead/pumps/evicted")], [letters, false]);
    assert.equal(await deadLetters.deleteChosen([(await deadLetters.list(1))[0]?.id ?? ""]), 1);
    assert.deepEqual(await lettersOf(setup), letters.slice(1));
  });
});

describe("a fleet whose keys come and go", () => {
  const steps = [{ for_each: "payload" }, { window: { length: 3, key: "item", value: "item", max_bytes: 10_000 } }];
  const queue = { messages: 10_000, bytes: 1e9, when_full: "refuse" } as const;
  for (const [name, limits, limit] of [
    ["the limit of its queue", { queue }, 10_000],
    ["dead_letters.messages", { dead_letters: { messages: 100, pause_after: null } }, 100],
  ] as const) {
    it(`loses no eviction below ${name}, and beyond it neither pauses nor displaces a rejected message`, async () => {
      await using setup = new WindowedFlow(steps, "window", limits);
      let next = 0;
      const churn = async (keys: number): Promise<void> => {
        for (const _ of range(10)) await setup.send([range(keys / 10).map(() => next++)]);
      };
      await churn(limit);
      const below = setup.flow.read();
      assert.deepEqual([below.deadLetters > limit - 40, below.dropped], [true, 0]);
      await churn(100);
      const { deadLetters, dropped } = setup.flow.read();
      assert.deepEqual([deadLetters, dropped > 60], [limit, true]);
      setup.edit(steps);
      await setup.send(["no list", [-1, -1, -1]]);
      const [first] = await setup.flow.deadLetters.list(1);
      assert.deepEqual([String(first?.payload), setup.results], ['"no list"', [[-1, -1, -1]]]);
      assert.deepEqual(
        [setup.flow.read().state, await setup.flow.deadLetters.delete(Infinity)],
        ["running", limit + 1],
      );
    });
  }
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
      assert.deepEqual([setup.results, (await lettersOf(setup)).filter(({ silent }) => !silent)], [range(60), []]);
    });
  }

  it("reports the return of each silent key, or has named the key in a dead letter", async () => {
    await using setup = new WindowedFlow(steps, "[key, silent]");
    for (const key of range(30)) {
      await setup.send([key], `${key}`);
      await setup.wait(21);
    }
    const evicted = (await lettersOf(setup)).map(({ key }) => key);
    for (const key of range(30).toReversed()) await setup.send([key], `${key}`);
    await setup.wait(1);
    const returned = (setup.results as [string, boolean][]).flatMap(([key, silent]) => (silent ? [] : [key]));
    assert.deepEqual([...evicted, ...returned.toReversed()].map(Number), range(30));
  });
});

// The result of a time window replaces no row of another key, whatever has changed the keys.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";

import { upsertOf, WindowedFlow } from "../../../../test/fixtures/flow/windowed-flow.ts";
import { temporaryFolder } from "../../../../test/kit/mod.ts";
import type { StepDefinition } from "../definition/flow-definition.ts";

const stepsWith = (key: string, ...earlier: readonly StepDefinition[]): StepDefinition[] => [
  { time: { from: "payload.time", unit: "s" } },
  ...earlier,
  { window: { seconds: 60, key, value: "payload.time" } },
];

const select = (device: string, more = {}): StepDefinition => ({ select: { time: "payload.time", device, ...more } });

const byTopic = { device: "topic", at: "at" };

const flowOf = (steps: readonly StepDefinition[], upsert: Record<string, string> = byTopic): WindowedFlow =>
  new WindowedFlow(steps, "window", { sink: upsertOf(upsert) });

/** Sends readings on the topic of their device. Each reading is its own time, in seconds since 1970. */
const send = (setup: WindowedFlow, device: string, ...times: readonly number[]): Promise<void> =>
  setup.send(
    times.map((time) => ({ device, time })),
    device,
  );

/** The rows of a table whose key is the topic and the period, and the number of dead letters. */
async function outcomeOf(setup: WindowedFlow): Promise<[string, number]> {
  await setup.wait(70);
  return [setup.upserted.map(String).toSorted().join(" "), setup.flow.read().deadLetters];
}

/** Writes a module that merges the result of an expression into each message `m`, whose payload is `p`. */
function moduleWith(change: string, module = join(temporaryFolder("key-edits"), "step.mjs")): { module: string } {
  const each = `(m) => { const p = JSON.parse(m.payload); return { ...m, ...${change} }; }`;
  writeFileSync(module, `export const run = (all) => all.map(${each});`);
  return { module };
}

const renaming = "{ payload: JSON.stringify({ ...p, device: p.device + '!' }) }";

describe("an edit that gives the keys other values", () => {
  for (const [name, before, after] of [
    ["inserts a select step", [], [select("payload.device + '!'")]],
    ["removes a select step", [select("payload.device + '!'")], []],
    ["changes only a space in a string", [select("payload.device + ' '")], [select("payload.device + ''")]],
    ["inserts a module", [], [moduleWith(renaming)]],
    ["replaces a module", [moduleWith("{}")], [moduleWith(renaming)]],
    ["precedes a module", [moduleWith("{}")], [select("payload.device + '!'"), moduleWith("{}")]],
  ] as const) {
    it(`replaces no row if it ${name}`, async () => {
      await using setup = flowOf(stepsWith("payload.device", ...before));
      await send(setup, "a", 1, 2);
      await setup.wait(70);
      setup.edit(stepsWith("payload.device", ...after));
      await send(setup, "a", 3, 61);
      setup.edit(stepsWith("payload.device", ...after));
      await send(setup, "a", 4, 62);
      assert.deepEqual(await outcomeOf(setup), ["1,2 61,62", 1]);
    });
  }

  it("replaces no row if it swaps the keys of two devices", async () => {
    const named = (names: string): StepDefinition[] => stepsWith("device", select(`${names}[payload.device]`));
    await using setup = flowOf(named("{'a': 1, 'b': 2}"));
    await send(setup, "a", 1);
    await send(setup, "b", 2);
    await setup.wait(70);
    setup.edit(named("{'a': 2, 'b': 1}"));
    await send(setup, "a", 3);
    assert.deepEqual(await outcomeOf(setup), ["1 2,3", 0]);
  });

  it("replaces no row of a further time window", async () => {
    const hourly = { window: { seconds: 120, key: "key", value: "size(window)" } };
    await using setup = flowOf([...stepsWith("payload.device", moduleWith("{}")), hourly]);
    await send(setup, "a", 1, 2);
    setup.edit([...stepsWith("payload.device", moduleWith(renaming)), hourly]);
    await send(setup, "a", 61);
    await setup.wait(300);
    assert.deepEqual([setup.results.length, setup.flow.read().deadLetters], [1, 1]);
  });
});

describe("two keys with one row", () => {
  const steps = stepsWith("payload.device");
  const sendAs = (setup: WindowedFlow, device: string, time: number, topic = "a"): Promise<void> =>
    setup.send([{ device, time }], topic);
  const passing = moduleWith("{}");
  const countsOf = async (setup: WindowedFlow): Promise<number[]> => {
    await setup.wait(70);
    return [setup.rows.length, setup.flow.read().deadLetters];
  };

  for (const [name, later, upsert, topic, expected] of [
    ["on one topic", [], byTopic, "a", [1, 1]],
    ["on two topics", [], { at: "at" }, "b", [1, 1]],
    ["with the period in a text", [], { name: "'site ' + string(at)" }, "b", [1, 1]],
    ["after a select step", [{ select: { day: "at", window: "window" } }], { day: "day" }, "b", [1, 1]],
    ["as a selected text", [{ select: { day: "string(at)", window: "window" } }], { day: "day" }, "b", [1, 1]],
    ["on one topic, without a period", [], { site: "'site'" }, "a", [1, 1]],
    ["unless the row has the latest result of any topic", [], { site: "'site'" }, "b", [2, 0]],
    ["unless the key is a column", [], { ...byTopic, name: "key" }, "a", [2, 0]],
    ["unless a time step separates them", [{ time: { from: "window[0]", unit: "s" } }], byTopic, "a", [2, 0]],
  ] as const) {
    it(`leave the second result as a dead letter, ${name}`, async () => {
      await using setup = flowOf([...steps, ...later], upsert);
      await sendAs(setup, "old", 61);
      await sendAs(setup, "new", 62, topic);
      assert.deepEqual(await countsOf(setup), expected);
    });
  }

  it("may share a row that a later module combines from several topics", async () => {
    await using setup = new WindowedFlow([...steps, passing], "payload.window", { sink: upsertOf({ at: "at" }) });
    await sendAs(setup, "old", 61);
    await sendAs(setup, "new", 62, "b");
    assert.deepEqual(await countsOf(setup), [2, 0]);
  });

  it("keep the dead letter after a module, through a restart and a retry", async () => {
    await using setup = new WindowedFlow([...steps, passing], "payload.window", { sink: upsertOf(byTopic) });
    await sendAs(setup, "old", 1);
    await sendAs(setup, "new", 2);
    await setup.wait(70);
    await setup.edit([...steps, passing], "payload.window").retryDeadLetters(1);
    assert.deepEqual(await outcomeOf(setup), ["1", 1]);
  });

  for (const [name, rowKey] of [
    ["reorders the upsert", { table: "t", columns: ["at", "DEVICE"] }],
    ["adds the schema to the table", { table: "public.t", columns: ["device", "at"] }],
  ] as const) {
    it(`keep the first result when an edit ${name}`, async () => {
      await using setup = flowOf(steps);
      await sendAs(setup, "old", 1);
      await setup.wait(70);
      setup.sink = { values: byTopic, rowKey: { ...rowKey, skipsNulls: false } };
      setup.edit(steps);
      await sendAs(setup, "new", 2);
      assert.deepEqual(await countsOf(setup), [1, 1]);
    });
  }

  it("keep the first result when an edit adds a column", async () => {
    await using setup = flowOf(steps);
    await sendAs(setup, "old", 1);
    await setup.wait(70);
    setup.sink = { ...upsertOf(byTopic), values: { ...byTopic, highest: "max(window)" } };
    setup.edit(steps);
    await sendAs(setup, "new", 2);
    assert.deepEqual(await countsOf(setup), [1, 1]);
  });

  for (const [name, upsert, expected] of [
    ["keep the first result", byTopic, [1, 1]],
    ["have a row each if the tenant is a column", { ...byTopic, tenant: "tenant" }, [2, 0]],
  ] as const) {
    it(`of two tenants ${name}`, async () => {
      await using setup = flowOf(steps, upsert);
      const payload = JSON.stringify({ device: "x", time: 1 });
      for (const tenant of ["north", "south"]) void setup.broker.actions.publish({ topic: "a", payload, tenant });
      await setup.wait(0);
      assert.deepEqual(await countsOf(setup), expected);
    });
  }

  it("get both rows from a retry, once the key is a column", async () => {
    await using setup = flowOf(steps);
    await sendAs(setup, "old", 1);
    await sendAs(setup, "new", 2);
    await setup.wait(70);
    setup.sink = upsertOf({ ...byTopic, name: "key" });
    await setup.edit(steps).retryDeadLetters(1);
    assert.deepEqual(await countsOf(setup), [2, 0]);
  });

  it("may take turns, in any order, and correct their own rows", async () => {
    await using setup = flowOf(steps);
    for (const [device, time] of [
      ["x", 1],
      ["x", 121],
      ["y", 61],
      ["y", 181],
      ["x", 122],
      ["y", 62],
    ] as const) {
      await sendAs(setup, device, time);
      await setup.wait(70);
    }
    assert.deepEqual(await outcomeOf(setup), ["1 121,122 181 61,62", 0]);
  });

  for (const [key, deadLetters] of [
    ["key 0", 0],
    ["further", 1],
  ] as const) {
    it(`correct the first row of 40 keys only with its own key: ${key}`, async () => {
      const keys = 40;
      await using setup = flowOf(steps);
      for (let index = 0; index < keys; index++) {
        await sendAs(setup, `key ${index}`, 60 * index);
        await setup.wait(70);
      }
      await sendAs(setup, key, 1);
      assert.deepEqual(await countsOf(setup), [keys + 1 - deadLetters, deadLetters]);
    });
  }
});

describe("a correction that arrives on another topic", () => {
  it("replaces the row of the first result, also after a restart", async () => {
    const steps = stepsWith("payload.device");
    await using setup = flowOf(steps);
    for (const [time, topic] of [
      [1, "a"],
      [2, "b"],
      [3, "c"],
    ] as const) {
      await setup.send([{ device: "x", time }], topic);
      await setup.wait(70);
      setup.edit(steps);
    }
    assert.deepEqual(await outcomeOf(setup), ["1,2,3", 0]);
  });
});

describe("an edit that keeps the keys", () => {
  const [own, module] = [select("payload.device"), moduleWith("{}")];
  for (const [name, key, before, after] of [
    ["changes a where step", "device", [{ where: "true" }, own], [{ where: "payload.time > 0" }, own]],
    ["adds a field", "device", [own], [select("payload.device", { unit: "'kWh'" })]],
    ["inserts a select step before a key from the topic", "levels[0]", [], [own]],
    ["changes a module before a key from the topic", "topic", [module], [moduleWith(renaming)]],
    ["changes a module", "payload.device", [module], [moduleWith("{ qos: 1 }")]],
    ["restarts a module", "payload.device", [module], [module]],
    ["restarts a module that changes some topics", "topic", ...sameTwice("{ topic: m.topic.replace('c', 'x') }")],
  ] as const) {
    it(`continues each row, and begins the row of a new device, if it ${name}`, async () => {
      await using setup = flowOf(stepsWith(key, ...before));
      await send(setup, "a", 1, 2);
      await send(setup, "b", 3);
      setup.edit(stepsWith(key, ...after));
      await send(setup, "c", 5);
      await send(setup, "a", 4);
      assert.deepEqual(await outcomeOf(setup), ["1,2,4 3 5", 0]);
    });
  }
});

describe("keys that differ only in their spelling", () => {
  const steps = stepsWith("payload.device");
  const sendAs = (setup: WindowedFlow, ...devices: readonly unknown[]): Promise<void> =>
    setup.send(devices.map((device) => ({ device, time: 1 })));

  for (const [one, other] of [
    [7, "7"],
    ["7.5", 7.5],
    [true, "true"],
    [
      [7, "8"],
      ["7", 8],
    ],
    [
      { a: 1, b: 2 },
      { b: 2, a: "1" },
    ],
  ]) {
    it(`share a window with the first spelling, also after a restart: ${JSON.stringify([one, other])}`, async () => {
      await using setup = new WindowedFlow(steps, "[key, window]");
      await sendAs(setup, one, other);
      setup.edit(steps, "[key, window]");
      await sendAs(setup, other, one);
      await setup.wait(70);
      assert.deepEqual(setup.results, [[one, [1, 1, 1, 1]]]);
    });
  }

  it("share a window, however many spellings there are", async () => {
    await using setup = new WindowedFlow(steps, "size(window)");
    const spellings = Array.from({ length: 16 }, (_, bits) => [1, 2, 4, 8].map((bit) => (bits & bit ? bit : `${bit}`)));
    for (const period of spellings.keys()) {
      const rotated = [...spellings.slice(period), ...spellings.slice(0, period)];
      await setup.send(rotated.map((device) => ({ device, time: 60 * period })));
    }
    await setup.wait(70);
    assert.deepEqual(setup.results, Array(16).fill(16));
  });

  it("do not include keys with different texts", async () => {
    await using setup = new WindowedFlow(steps);
    await sendAs(setup, 7, "07", "7.0", "a", "A", null, "null");
    await setup.wait(70);
    assert.equal(setup.results.length, 7);
  });

  it("keep their own windows for a sink that appends", async () => {
    await using setup = new WindowedFlow(steps, "key", { replacesRows: false });
    await sendAs(setup, 7, "7");
    await setup.wait(70);
    assert.deepEqual(setup.results, [7, "7"]);
  });
});

function sameTwice(change: string): readonly [StepDefinition[], StepDefinition[]] {
  return [[moduleWith(change)], [moduleWith(change)]];
}

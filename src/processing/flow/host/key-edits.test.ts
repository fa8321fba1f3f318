// An edit of the steps before a time window replaces no row, whatever it does to the keys.
import assert from "node:assert/strict";
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";

import { WindowedFlow } from "../../../../test/fixtures/flow/windowed-flow.ts";
import { temporaryFolder } from "../../../../test/kit/mod.ts";
import type { StepDefinition } from "../definition/flow-definition.ts";

const stepsWith = (key: string, ...earlier: readonly StepDefinition[]): StepDefinition[] => [
  { time: { from: "payload.time", unit: "s" } },
  ...earlier,
  { window: { seconds: 60, key, value: "payload.time" } },
];

const select = (device: string, more = {}): StepDefinition => ({ select: { time: "payload.time", device, ...more } });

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
      await using setup = new WindowedFlow(stepsWith("payload.device", ...before));
      await send(setup, "a", 1, 2);
      setup.edit(stepsWith("payload.device", ...after));
      await send(setup, "a", 3, 61);
      setup.edit(stepsWith("payload.device", ...after));
      await send(setup, "a", 4, 62);
      assert.deepEqual(await outcomeOf(setup), ["1,2 61,62", 2]);
    });
  }

  it("replaces no row if a module reloads, even by a retry after the module is restored", async () => {
    const step = moduleWith("{}");
    await using setup = new WindowedFlow(stepsWith("payload.device", step));
    await send(setup, "a", 1, 2);
    moduleWith(renaming, step.module);
    await setup.steps.reload();
    await send(setup, "a", 3);
    moduleWith("{}", step.module);
    await setup.steps.reload();
    await send(setup, "a", 4);
    await setup.flow.retryDeadLetters(1);
    assert.deepEqual(await outcomeOf(setup), ["1,2,4", 1]);
  });

  it("replaces no row of a further time window", async () => {
    const hourly = { window: { seconds: 120, key: "key", value: "size(window)" } };
    await using setup = new WindowedFlow([...stepsWith("payload.device", moduleWith("{}")), hourly]);
    await send(setup, "a", 1, 2);
    setup.edit([...stepsWith("payload.device", moduleWith(renaming)), hourly]);
    await send(setup, "a", 61);
    await setup.wait(300);
    assert.deepEqual([setup.results.length, setup.flow.read().deadLetters], [1, 1]);
  });

  it("refuses a new topic from a module", async () => {
    await using setup = new WindowedFlow(stepsWith("topic", moduleWith("{}")));
    await send(setup, "a", 1, 2);
    setup.edit(stepsWith("topic", moduleWith("{ topic: 'site/' + m.topic }")));
    await send(setup, "a", 3);
    assert.deepEqual(await outcomeOf(setup), ["1,2", 1]);
  });

  it("applies immediately if the key is a column of the row key", async () => {
    const later = { select: { name: "key", window: "window" } };
    await using setup = new WindowedFlow([...stepsWith("payload.device"), later], "window", { rowKey: ["name"] });
    await send(setup, "a", 1, 2);
    setup.edit([...stepsWith("payload.device", moduleWith(renaming)), later]);
    await send(setup, "a", 3);
    await setup.wait(70);
    assert.deepEqual([setup.results.join(" "), setup.flow.read().deadLetters], ["1,2 3", 0]);
  });
});

describe("an edit that keeps the keys", () => {
  const [own, module] = [select("payload.device"), moduleWith("{}")];
  for (const [name, key, before, after] of [
    ["changes a where step", "device", [{ where: "true" }, own], [{ where: "payload.time > 0" }, own]],
    ["adds a field", "device", [own], [select("payload.device", { unit: "'kWh'" })]],
    ["inserts a select step before a key from the topic", "levels[0]", [], [own]],
    ["changes a module before a key from the topic", "topic", [module], [moduleWith(renaming)]],
    ["restarts a module", "payload.device", [module], [module]],
    ["restarts a module that changes some topics", "topic", ...sameTwice("{ topic: m.topic.replace('c', 'x') }")],
  ] as const) {
    it(`continues each row, and begins the row of a new device, if it ${name}`, async () => {
      await using setup = new WindowedFlow(stepsWith(key, ...before));
      await send(setup, "a", 1, 2);
      await send(setup, "b", 3);
      setup.edit(stepsWith(key, ...after));
      await send(setup, "c", 5);
      await send(setup, "a", 4);
      assert.deepEqual(await outcomeOf(setup), ["1,2,4 3 5", 0]);
    });
  }

  it("but might not, admits a new device once all earlier devices of the period have reported", async () => {
    await using setup = new WindowedFlow(stepsWith("payload.device", module));
    await send(setup, "a", 1);
    await send(setup, "b", 2);
    setup.edit(stepsWith("payload.device", moduleWith("{ qos: 1 }")));
    await send(setup, "a", 3);
    await send(setup, "c", 4);
    await send(setup, "b", 5);
    await send(setup, "d", 6);
    assert.equal(await setup.flow.retryDeadLetters(9), 1);
    assert.deepEqual(await outcomeOf(setup), ["1,3 2,5 4 6", 0]);
  });
});

describe("a changed model", () => {
  const models = join(import.meta.dirname, "../../../../test/fixtures/models");
  const scored = (device: string): StepDefinition => select(device, { score: "output[0]" });
  const [moved, kept] = [["1,2", 2] as const, ["1,2,3 4", 0] as const];
  for (const [name, key, later, next, expected] of [
    ["replaces no row if the key is its output", "output[0]", [], "square", moved],
    ["replaces no row if a select passes its output on", "device", [scored("output[0]")], "square", moved],
    ["replaces no row through a module", "payload.device", [scored("output[0]"), moduleWith("{}")], "square", moved],
    ["refuses nothing if the key is in the payload", "payload.device", [], "square", kept],
    ["refuses nothing if the key is another field", "device", [scored("payload.device")], "square", kept],
    ["refuses nothing if its contents are equal", "output[0]", [], "double", kept],
  ] as const) {
    for (const how of ["reload", "restart"]) {
      it(`${name}, after a ${how}`, async () => {
        const model = join(temporaryFolder("key-edits"), "model.onnx");
        copyFileSync(join(models, "double.onnx"), model);
        const steps = stepsWith(key, { model, input: "[double(payload.device), 0.0]" }, ...later);
        await using setup = new WindowedFlow(steps);
        using _ = { [Symbol.dispose]: () => setup.steps.close() };
        await send(setup, "3", 1, 2);
        copyFileSync(join(models, `${next}.onnx`), model);
        if (how === "reload") await setup.steps.reload();
        else {
          setup.steps.close();
          setup.edit(steps);
        }
        await send(setup, "5", 4);
        await send(setup, "3", 3);
        assert.deepEqual(await outcomeOf(setup), expected);
      });
    }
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

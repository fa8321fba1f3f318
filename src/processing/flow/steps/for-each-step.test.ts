import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { readBatch } from "../batch.ts";
import { batchOf } from "../../../../test/contract/flow/system-under-test.ts";
import type { StepDefinition } from "../definition/flow-definition.ts";
import { plainValue } from "../../rules/mod.ts";
import { FlowSteps, type StepsResult } from "./flow-steps.ts";
import { partsMax } from "./for-each-step.ts";

/** The values of `expression` for all parts, followed by the reasons of failures. */
async function run(payload: unknown, steps: readonly StepDefinition[], expression: string): Promise<unknown[]> {
  const batch = readBatch(batchOf([JSON.stringify(payload)], 7));
  const { rows, failures } = await new FlowSteps(steps, { value: expression }).run(batch);
  return [...Array.from(rows.keys(), ({ values }) => plainValue(values["value"])), ...failures.map((f) => f.reason)];
}

const each = (list: string, as?: string): StepDefinition => ({ for_each: list, ...(as !== undefined && { as }) });

describe("a for_each step", () => {
  it("yields each element of a list with its index, and keeps the payload", async () => {
    const values = await run({ unit: "C", list: [5, 6] }, [each("payload.list")], "[item, index, key, payload.unit]");
    assert.deepEqual(values, [
      [5, 0, null, "C"],
      [6, 1, null, "C"],
    ]);
  });

  it("yields each entry of a map with its key", async () => {
    assert.deepEqual(await run({ a: 1, b: 2 }, [each("payload")], "key + string(item)"), ["a1", "b2"]);
  });

  it("nests, and keeps the names of the outer step", async () => {
    const steps = [each("payload", "room"), each("room"), { where: "item > 1" }];
    const values = await run({ a: [1, 2], b: [3] }, steps, "[room_key, room_index, key, index, item]");
    assert.deepEqual(values, [
      ["a", 0, "a", 1, 2],
      ["b", 1, "b", 0, 3],
    ]);
  });

  it("keeps selected names, and its own names outlast a select", async () => {
    const steps = [{ select: { id: "payload.n", l: "payload.l" } }, each("l"), { select: { sum: "id + item" } }];
    assert.deepEqual(await run({ n: 10, l: [1] }, steps, "[sum, item, id, text]"), [[11, 1, 7, '{"sum":11}']]);
  });

  it("makes the element the outgoing payload", async () => {
    const batch = readBatch(batchOf(['[{"n":1767225600123456789},"ON",null]'], 1));
    const { rows } = await new FlowSteps([each("payload")], { text: "text" }).run(batch);
    const expected = ['{"n":1767225600123456789}', "ON", "null"];
    assert.deepEqual(
      Array.from(rows.keys(), ({ message, values }) => [message.payload.toString(), values["text"]]),
      expected.map((text) => [text, text]),
    );
  });

  it("filters a message with an empty list, or without an optional list", async () => {
    assert.deepEqual(await run({ l: [] }, [each("payload.l")], "item"), []);
    assert.deepEqual(await run({}, [each("payload.?l")], "item"), []);
    assert.deepEqual(await run({ l: [1] }, [each("payload.?l")], "item"), [1]);
  });

  it("rejects a message whose value is missing or is not a list or map", async () => {
    const steps = [each("payload.l")];
    assert.deepEqual(await run({ l: "ab" }, steps, "item"), ["for_each: expected a list or a map, got a string"]);
    assert.deepEqual(await run({ l: null }, steps, "item"), ["for_each: expected a list or a map, got null"]);
    assert.match(String(await run({}, steps, "item")), /No such key: l/);
  });

  it("rejects a message with too many parts", async () => {
    const [reason, ...rest] = await run(Array(partsMax + 1).fill(0), [each("payload")], "item");
    assert.match(String(reason), /10001 elements would exceed the limit of 10000 parts/);
    assert.deepEqual(rest, []);
  });

  it("processes a batch with many parts in slices, with unique ids that do not depend on the batch", async () => {
    const payload = JSON.stringify(Array.from({ length: 30 }, () => Array(100).fill(0)));
    const ids = async (messages: number, first: number): Promise<unknown[][]> => {
      const steps = new FlowSteps([each("payload"), each("item")], {});
      const slices = [];
      let slice: StepsResult | undefined = await steps.run(readBatch(batchOf(Array(messages).fill(payload), first)));
      for (; slice !== undefined; slice = await slice.next?.()) slices.push(Array.from(slice.rows.keys(), (r) => r.id));
      return slices;
    };
    const slices = await ids(3, 1);
    assert.deepEqual([slices.length, new Set(slices.flat()).size], [2, 9000]);
    assert.deepEqual((await ids(2, 2)).flat(), slices.flat().slice(3000));
  });

  it("is invalid with a value that cannot be a list, or a name that cannot be a variable", () => {
    assert.throws(() => new FlowSteps([each("topic")], {}), /steps\.0\.for_each: .*list or a map, got string/);
    for (const name of ["payload", "index", "a-b", "in", ""]) {
      assert.throws(() => new FlowSteps([each("payload", name)], {}), /steps\.0\.as: expected a name/);
    }
  });
});

// An edit of `zone` gives no two windows of a key the same date.
import assert from "node:assert/strict";
import { it } from "node:test";

import { WindowedFlow } from "../../../../test/fixtures/flow/windowed-flow.ts";
import type { ExactTime } from "../../rules/mod.ts";
import type { StepDefinition } from "../definition/flow-definition.ts";

const stepsIn = (zone: string): StepDefinition[] => [
  { time: { from: "payload", unit: "s" } },
  { window: { seconds: 86_400, zone, value: "1" } },
];

const hours = (from: number, to: number): number[] =>
  Array.from({ length: to - from }, (_, index) => Date.UTC(2001, 5, 1, from + index) / 1000);

for (const zones of [
  ["Europe/Berlin", "UTC"],
  ["UTC", "Europe/Berlin"],
  ["UTC", "America/New_York"],
  ["Asia/Tokyo", "America/Los_Angeles"],
  ["America/Los_Angeles", "Pacific/Auckland"],
  ["Europe/Berlin", "UTC", "Europe/Berlin"],
] as const) {
  for (const editedAt of [25, 36, 47]) {
    it(`a table of dates has all readings after edits from ${zones.join(" to ")}, at hour ${editedAt}`, async () => {
      await using setup = new WindowedFlow(stepsIn(zones[0]), "size(window)", { sink: { values: { at: "at" } } });
      await setup.send(hours(0, editedAt));
      for (const [index, zone] of zones.slice(1).entries()) {
        setup.edit(stepsIn(zone), "size(window)");
        await setup.send(hours(editedAt + 24 * index, index === zones.length - 2 ? 120 : editedAt + 24));
      }
      for (let day = 0; day < 3; day++) await setup.broker.advance(86_400);
      await setup.wait(70);
      const dateOf = (at: ExactTime): number => Math.floor((at.getTime() + at.dateOffset) / 86_400_000);
      const table = new Map(
        setup.rows.map(({ values }) => [dateOf(values["at"] as ExactTime), Number(values["value"])]),
      );
      assert.deepEqual([table.values().reduce((sum, count) => sum + count), setup.flow.read().deadLetters], [120, 0]);
    });
  }
}

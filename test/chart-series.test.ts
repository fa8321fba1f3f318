import assert from "node:assert/strict";
import { it } from "node:test";
import { type MetricHistory, rateLine, type TimedValues, timeline } from "../dashboard/charts/series.ts";
import { startTestApi } from "./kit/api-under-test.ts";
import { RawClient } from "./kit/raw-client.ts";

const name = "akasa_messages_published_total";

function ratesOf(history: MetricHistory | null, live: readonly TimedValues[], resolution = 1): (number | null)[] {
  const points = timeline(history, live, { seconds: 3600, resolution });
  return rateLine(points, ({ values }) => values[name] ?? 0, resolution);
}

function sample(time: number, count: number, started = 0): TimedValues {
  return { time, values: { [name]: count, process_start_time_seconds: started } };
}

it("a constant load is a flat line where the broker's history meets the live samples", async () => {
  await using api = await startTestApi({}, { manualClock: true });
  const client = await RawClient.connected(api.admin, 5, { clientId: "meter" });
  // Steps of 7 s make the broker take its samples at varying offsets within the history's steps.
  const [start, seconds, perSecond] = [1_700_000_000, 26 * 7, 2];
  for (let passed = 0; passed < seconds; passed += 7) {
    for (let count = 0; count < 7 * perSecond; count++) await client.publishAcked("a", "1");
    await api.admin.advance(7000);
  }
  const live = Array.from({ length: 90 }, (_, at) => sample(start + seconds + at, (seconds + at) * perSecond));
  for (const [step, resolution] of [
    [10, 1],
    [10, 10],
    [60, 60],
  ] as const) {
    const history = (await api.json(`/metrics?names=${name}&step=${step}`)) as unknown as MetricHistory;
    assert.ok(history.times.filter((time) => time !== null).length >= 3);
    assert.deepEqual(new Set(ratesOf(history, live, resolution).slice(1)), new Set([perSecond]));
  }
});

it("a gap in the samples interrupts the line", () => {
  assert.deepEqual(ratesOf(null, [sample(0, 0), sample(1, 5), sample(100, 900), sample(101, 905)]), [
    null,
    5,
    null,
    null,
    5,
  ]);
});

it("a counter that is reset is not drawn as traffic or as a drop to zero", () => {
  assert.deepEqual(ratesOf(null, [sample(0, 100), sample(1, 105), sample(2, 1), sample(3, 6)]), [null, 5, null, 5]);
});

it("a restart interrupts the line even if the counter has passed its old value", () => {
  assert.deepEqual(ratesOf(null, [sample(0, 0), sample(1, 5), sample(9, 5000, 4), sample(10, 5005, 4)]), [
    null,
    5,
    null,
    null,
    5,
  ]);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { matchesTopic } from "../../../dashboard/pages/messages/topic-filter.ts";
import { pointsMax } from "../../../dashboard/pages/topics/downsampled-series.ts";
import { budget, StreamHistory, type StreamPage } from "../../../dashboard/pages/topics/stream-history.ts";
import { type TopicFilter, topicMatches, type TopicName } from "../../../src/foundation/protocol/mod.ts";

/** A history whose pages never end. It gets one message per second. */
function endless(pageOf: (number: number) => string[], payloadBytes = 1) {
  const state = { requests: 0, seconds: 0 };
  const request = async (): Promise<StreamPage> => {
    const items = pageOf(state.requests++).map((payload) => {
      return { time: new Date(state.seconds++ * 1000).toISOString(), payload, encoding: "text" as const, payloadBytes };
    });
    return { items, next: "more", nextOffset: 0, skipped: 0 };
  };
  return { state, history: new StreamHistory({ seconds: 604_800, field: "", request }) };
}

test("a long history stops at its budget, and keeps its peaks in a bounded number of points", async () => {
  const { state, history } = endless((page) => [...Array<string>(99).fill("5"), { 3: "900", 7: "-4" }[page] ?? "5"]);
  for (let count = 0; count < 2 * budget.requests; count++) await history.read();
  const { phase, points } = await history.read();
  const values = points.map(({ value }) => value);
  assert.deepEqual([phase, state.requests], ["partial", budget.requests]);
  assert.deepEqual([Math.min(...values), Math.max(...values)], [-4, 900]);
  assert.ok(points.length <= pointsMax);
  assert.equal(
    points.reduce((sum, { count }) => sum + count, 0),
    state.seconds,
  );
});

test("large payloads use up the budget of a history", async () => {
  const { history } = endless(() => ["1"], budget.payloadBytes / 2);
  assert.deepEqual([(await history.read()).phase, (await history.read()).phase], ["loading", "partial"]);
});

test("overlapping reads of a history add each message once", async () => {
  const { history } = endless(() => ['\ufeff{"state":"on","a":{"b":"21.5 °C"}}', "text"]);
  const [, { field, points }] = await Promise.all([history.read(), history.read()]);
  assert.deepEqual([field, points.map(({ value }) => value)], ["/a/b", [21.5]]);
});

test("the dashboard matches filters as the broker does", () => {
  for (const filter of ["#", "+", "a", "a/#", "a/+", "+/+", "a/+/#", "/#", "+/b", "$x/#"]) {
    for (const topic of ["a", "a/", "a/b", "a/b/c", "/", "/b", "ab", "$x", "$x/b"]) {
      const expected = topicMatches(filter as TopicFilter, topic as TopicName);
      assert.equal(matchesTopic(filter, topic), expected, `${filter} ${topic}`);
    }
  }
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { qualified } from "../../foundation/protocol/mod.ts";
import { misspelledTopics } from "./misspelled-topics.ts";

function reportedOf(topics: readonly string[]): string[] {
  const filters = ["jobs/#", "line1/+/set"].map((filter) => ({ kind: "queue", name: "a", filter }));
  return topics.filter(
    (topic) => misspelledTopics({ routing: { filters, unmatched: [{ topic, clientId: "a" }] } }).length > 0,
  );
}

test("a missing, extra or swapped letter, the wrong case and an extra slash are typos", () => {
  const topics = ["job/a", "jbos/a", "Jobs/a", "/jobs/a", "line1/a/sets", "line1/a/set/"];
  assert.deepEqual(reportedOf(topics), topics);
});

test("matching topics, other words, other numbers and the topics of other tenants are no typos", () => {
  assert.deepEqual(
    reportedOf(["jobs/a", "logs/a", "line1/a/get", "line12/a/set", "line1/a", qualified("acme", "job/a")]),
    [],
  );
});

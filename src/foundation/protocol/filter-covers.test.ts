import assert from "node:assert/strict";
import { it } from "node:test";
import fc from "fast-check";

import { filterCovers } from "./filter-covers.ts";
import { isTopicFilter, isTopicName, topicMatches } from "./topic.ts";

it("a filter covers a topic exactly if the standard says that they match", () => {
  const text = (...letters: string[]): fc.Arbitrary<string> =>
    fc.array(fc.constantFrom(...letters), { minLength: 1, maxLength: 7 }).map((list) => list.join(""));
  let matches = 0;
  const check = fc.property(text("a", "b", "/", "/", "+", "#", "$"), text("a", "b", "/", "/", "$"), (filter, topic) => {
    if (!isTopicFilter(filter) || !isTopicName(topic)) return;
    const expected = topicMatches(filter, topic);
    if (expected) matches++;
    assert.equal(filterCovers(filter, topic), expected, `${filter} ${topic}`);
  });
  fc.assert(check, { seed: 7, numRuns: 20_000 });
  assert.ok(matches > 100);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { TestBroker } from "../../../../test/fixtures/session/test-broker.ts";
import { type TopicFilter, topicName } from "../../../foundation/protocol/mod.ts";
import { FilterTrie } from "../../router/mod.ts";
import { FullQueues } from "./full-queues.ts";

test("a topic is matched against the full queues of other shards once for each report", (t) => {
  const topic = new TestBroker().router.topics.findName(topicName("a/b"));
  const match = t.mock.method(FilterTrie.prototype, "match");
  const queues = new FullQueues();
  const results = ["other/#", "a/+", "other/#"].flatMap((filter) => {
    queues.noteRemote(1, "flow", [filter as TopicFilter]);
    return [queues.isFullElsewhere(topic), queues.isFullElsewhere(topic)];
  });
  assert.deepEqual([results, match.mock.callCount()], [[false, false, true, true, false, false], 3]);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { topicName } from "../../protocol/mod.ts";
import { publicationOf } from "../../session/fuzz/test-publication.ts";
import { MemoryRetainedStore } from "../../store/mod.ts";
import { CommitOrder } from "./commit-order.ts";

test("a snapshot replaces the durable messages, and keeps unstored messages and previews", () => {
  const retained = new MemoryRetainedStore({ messagesMax: 10, bytesMax: 10_000 });
  const order = new CommitOrder({ retained, isDurable: (topic) => topic !== "unstored" });
  const topics = ["changed", "deleted", "unstored", "previewed"];
  for (const topic of topics) retained.set(publicationOf(topic, "old", 1));
  order.snapshotBegan();
  order.committed({ topic: topicName("changed"), preview: 0, read: () => publicationOf("changed", "new", 1) });
  order.preview(publicationOf("previewed", "new", 1), 5);
  order.snapshotEnded();
  const values = topics.map((topic) => retained.get(topicName(topic))?.payload.toString());
  assert.deepEqual(values, ["new", undefined, "old", "new"]);
});

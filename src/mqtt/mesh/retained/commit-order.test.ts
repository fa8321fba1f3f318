import assert from "node:assert/strict";
import { test } from "node:test";
import { topicName } from "../../../foundation/protocol/mod.ts";
import { publicationOf } from "../../../../test/fixtures/session/test-publication.ts";
import { RetainedStore } from "../../../storage/store/mod.ts";
import { CommitOrder } from "./commit-order.ts";

const entryOf = (name: string) => ({ name: topicName(name), retainedLevel: null });

test("a snapshot replaces the durable messages, and keeps unstored messages and previews", () => {
  const retained = new RetainedStore({ messagesMax: 10, bytesMax: 10_000 });
  const order = new CommitOrder({ retained, isDurable: (topic) => topic !== "unstored" });
  const topics = ["changed", "deleted", "unstored", "previewed"];
  for (const topic of topics) retained.set(publicationOf(topic, "old", 1));
  order.snapshotBegan();
  order.committed({ topic: topicName("changed"), preview: 0, read: () => publicationOf("changed", "new", 1) });
  order.preview(entryOf("previewed"), publicationOf("previewed", "new", 1), 5);
  order.snapshotEnded();
  const values = topics.map((topic) => retained.get(topicName(topic))?.payload.toString());
  assert.deepEqual(values, ["new", undefined, "old", "new"]);
});

test("in a store that packs messages, a rejected preview restores the committed message", () => {
  const retained = new RetainedStore({ messagesMax: Infinity, bytesMax: Infinity });
  const order = new CommitOrder({ retained, isDurable: () => true });
  for (let index = 0; index < 5000; index++) retained.set(publicationOf(`other/${index}`, "x", 1));
  const [topic, first] = [topicName("state"), publicationOf("state", "first", 1)];
  order.preview(entryOf(topic), first, 5);
  order.committed({ topic, preview: 5, read: () => first });
  assert.notEqual(retained.get(topic), first, "the message is packed");
  order.preview(entryOf(topic), publicationOf("state", "second", 1), 6);
  assert.equal(retained.get(topic)?.payload.toString(), "second");
  order.rejected(topic, 6);
  assert.equal(retained.get(topic)?.payload.toString(), "first");
});

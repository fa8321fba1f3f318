import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { topicName } from "../../../foundation/protocol/mod.ts";
import { LivePublication, type PublicationTopic } from "../../../storage/store/mod.ts";
import { readBatch } from "../batch.ts";
import { RecentMessages } from "./recent-messages.ts";

function topicOf(name: string): PublicationTopic {
  return { name: topicName(name), bytes: Buffer.from(name) };
}

/** What is kept of messages with these topics and payloads, which come one after the other in the same place. */
function keptOf(...messages: readonly (readonly [topic: string, payload: string])[]): readonly string[] {
  const recent = new RecentMessages((moment) => moment);
  recent.take();
  const live = new LivePublication(topicOf("none"));
  for (const [topic, payload] of messages) {
    live.redirect(topicOf(topic), 1, false);
    live.replaceBody(Buffer.from(payload), 0, -1);
    recent.note(live);
  }
  return readBatch(recent.take()).map(({ publication: { topic, payload } }) => `${topic.name} ${payload.toString()}`);
}

describe("the latest messages of a flow", () => {
  it("stay what they were when others are received", () => {
    assert.deepEqual(keptOf(["a", "1"], ["b/c", "22"], ["d", ""]), ["a 1", "b/c 22", "d "]);
  });

  it("are not kept if they are large, because every preview sends them again", () => {
    assert.deepEqual(keptOf(["a", "1"], ["picture", "x".repeat(100_000)], ["b", "2"]), ["a 1", "b 2"]);
  });
});

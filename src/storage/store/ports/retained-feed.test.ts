import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "../../../foundation/base/mod.ts";
import { EventLog } from "../events/event-log.ts";
import { Publication } from "../publication.ts";
import { topicName } from "../../../foundation/protocol/mod.ts";
import { RetainedFeed } from "./retained-feed.ts";
import { RetainedFollower } from "./retained-follower.ts";
import type { FromStore } from "./store-message.ts";

function eventOf(topic: string, payload: Buffer): Buffer {
  const log = new EventLog(new ManualClock());
  const head = { qos: 1, retain: true, messageExpiryInterval: -1, receivedAt: 0, publisherId: "p" } as const;
  const name = { name: topicName(topic), bytes: Buffer.from(topic) };
  log.retained(new Publication({ ...head, topic: name, payload, properties: Buffer.alloc(0) }));
  return log.seal().bytes;
}

/** A feed on a store that holds one message, and a shard that notes what it receives. */
function setup() {
  const stored = { events: [eventOf("stored", Buffer.of(1))], last: Buffer.of(1) };
  const feed = new RetainedFeed({
    readRetainedPage: (after) => Promise.resolve(after === null ? stored : { events: [], last: null }),
  });
  const port = {
    send: (page: FromStore) => queueMicrotask(() => page.kind === "retainedChanges" && follower.take(page)),
  };
  const follower = new RetainedFollower(() => feed.request(port), Number);
  const commit = (topic: string, bytes = 1): void => {
    feed.note(eventOf(topic, Buffer.alloc(bytes)));
    feed.applied();
  };
  const follow = async (): Promise<string[]> => {
    const seen: string[] = [];
    await follower.follow({
      committed: ({ topic }) => void seen.push(topic),
      rejected: () => assert.fail(),
      snapshotBegan: () => void seen.push("begin"),
      snapshotEnded: () => void seen.push("end"),
    });
    return seen;
  };
  return { restore: () => feed.add(port), commit, follow };
}

test("a shard gets the changes that were committed during its restore, in order", async () => {
  const { restore, commit, follow } = setup();
  restore();
  const topics = Array.from({ length: 20 }, (_, index) => `t/${index}`);
  for (const topic of topics) commit(topic, 1024 * 1024);
  assert.deepEqual(await follow(), topics);
});

test("a shard that was restored from another replica gets a snapshot", async () => {
  assert.deepEqual(await setup().follow(), ["begin", "stored", "end"]);
});

test("a shard that lags far gets a snapshot instead of the changes", async () => {
  const { restore, commit, follow } = setup();
  restore();
  for (let count = 0; count < 40; count++) commit("large", 1024 * 1024);
  assert.deepEqual(await follow(), ["begin", "stored", "end"]);
});

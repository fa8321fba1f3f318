import assert from "node:assert/strict";
import { test } from "node:test";
import { RecentTopics } from "./recent-topics.ts";

function read(topics: RecentTopics, name: string): ReturnType<RecentTopics["read"]> {
  const source = Buffer.from(`[${name}]`);
  const topic = topics.read(source, 1, source.length - 1);
  source.fill(0);
  return topic;
}

test("interleaved topics are decoded once", () => {
  const topics = new RecentTopics();
  const first = read(topics, "plant/ä");
  read(topics, "plant/b");
  assert.equal(read(topics, "plant/ä"), first);
});

test("topics stay intact when there are more topics than the cache holds", () => {
  const topics = new RecentTopics();
  const names = Array.from({ length: 20_000 }, (_, index) => `${index}/`.padEnd(index < 10_000 ? 0 : index % 600, "x"));
  const results = names.map((name) => read(topics, name));
  assert.ok(results.every(({ name, bytes }, index) => name === names[index] && bytes.toString() === name));
});

test("an invalid stored topic is reported as damage", () => {
  assert.throws(() => read(new RecentTopics(), "plant/\0"), { code: "store_damaged" });
});

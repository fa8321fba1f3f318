import assert from "node:assert/strict";
import { test } from "node:test";
import { noRates, Rate, RateLimitRegistry, RateBuckets } from "./rates.ts";

const limited = { messagesIn: 10, bytesIn: 0, messagesOut: 0, bytesOut: 0 };

test("other shards are notified once of each active user, and of no idle user", () => {
  const book = new RateLimitRegistry(() => 0);
  book.hasOthers = true;
  const [ann, bob] = ["ann", "bob"].map((name) => book.shared("user", name, limited));
  const told: unknown[] = [];
  const tell = (): void => book.reportUsage((...words) => void told.push(words));
  tell();
  bob?.take(Rate.messagesIn, 2, 0);
  bob?.take(Rate.messagesIn, 1, 0);
  tell();
  tell();
  ann?.take(Rate.messagesIn, 1, 0);
  tell();
  assert.deepEqual(told, [
    ["user bob", Rate.messagesIn, 3],
    ["user ann", Rate.messagesIn, 1],
  ]);
});

test("listing the limits is quick however many users have one, and includes the listeners", () => {
  const book = new RateLimitRegistry(() => 0);
  // Held as connections hold them.
  const held = Array.from({ length: 5000 }, (_, index) => book.shared("user", `user ${index}`, limited));
  held.push(book.shared("listener", "mqtt", limited));
  const told = Array.from(book.inUse(), ([key]) => key);
  assert.equal(told.length, 1001);
  assert.ok(told.includes("listener mqtt"));
  assert.equal(book.inUseBy("user user 4999"), held[4999]);
});

test("lifted limits are gone even if their clients are no longer connected", () => {
  const book = new RateLimitRegistry(() => 0);
  book.set("user", "ann", limited);
  // As its garbage, which may stay for long.
  const left = book.shared("user", "ann", noRates);
  book.set("user", "ann", null);
  assert.deepEqual(left?.rates, noRates);
});

test("a client that is briefly throttled for each message is also throttled between messages", () => {
  const buckets = new RateBuckets(limited, 0);
  buckets.take(Rate.messagesIn, 10, 0);
  assert.equal(buckets.heldBackMilliseconds(0), 0);
  assert.equal(buckets.take(Rate.messagesIn, 1, 0), 100);
  assert.deepEqual(
    [0, 100, 999, 1000].map((now) => buckets.heldBackMilliseconds(now)),
    [100, 1, 1, 0],
  );
});

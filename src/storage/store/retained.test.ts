import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { collectGarbage } from "../../../test/kit/collect-garbage.ts";
import { type TopicFilter, topicMatches, topicName } from "../../foundation/protocol/mod.ts";
import { messageMemoryBytes, Publication } from "./publication.ts";
import { levelBytes, RetainedStore, packedFromCount } from "./retained.ts";
import { type RetainedCursor, topicPrecedes } from "./retained-tree.ts";

const unlimited = { messagesMax: Infinity, bytesMax: Infinity };

function message(topic: string, payload = "x", expirySeconds = -1): Publication {
  return new Publication({
    topic: { name: topicName(topic), bytes: Buffer.from(topic) },
    payload: Buffer.from(payload),
    properties: Buffer.alloc(0),
    qos: 1,
    retain: true,
    messageExpiryInterval: expirySeconds,
    receivedAt: 0,
    publisherId: "p",
  });
}

function storeOf(topics: readonly string[]): RetainedStore {
  const store = new RetainedStore(unlimited);
  for (const topic of topics) store.set(message(topic));
  return store;
}

function walk(cursor: RetainedCursor, steps = 3): Publication[] {
  const met: Publication[] = [];
  while (!cursor.done) {
    const next = cursor.next(steps);
    if (next !== null) met.push(next);
  }
  assert.equal(cursor.next(steps), null);
  return met;
}

function topicsOf(store: RetainedStore, filter: string): string[] {
  return walk(store.match(filter as TopicFilter))
    .map(({ topic }) => topic.name)
    .toSorted();
}

test("a topic has one message: the last", () => {
  const store = storeOf(["a"]);
  store.set(message("a", "second"));
  assert.equal(store.count, 1);
  assert.equal(store.get(topicName("a"))?.payload.toString(), "second");
});

test("a message that is deleted is gone, and its bytes are free", () => {
  const store = storeOf(["a/b", "a"]);
  assert.equal(store.delete(topicName("a/b")), true);
  assert.equal(store.delete(topicName("a/b")), false);
  assert.deepEqual(topicsOf(store, "#"), ["a"]);
  assert.equal(store.delete(topicName("a")), true);
  assert.deepEqual([store.count, store.bytes], [0, 0]);
});

test("a level that has messages below it is not one itself", () => {
  const store = storeOf(["a/b"]);
  assert.equal(store.get(topicName("a")), null);
  assert.equal(store.delete(topicName("a")), false);
  assert.equal(store.get(topicName("a/b/c")), null);
});

test("wildcards in the first level skip topics that begin with '$', and only those", () => {
  const store = storeOf(["$SYS/a", "a/$SYS", "a/$b/c", "$x"]);
  assert.deepEqual(topicsOf(store, "#"), ["a/$SYS", "a/$b/c"]);
  assert.deepEqual(topicsOf(store, "+/+"), ["a/$SYS"]);
  assert.deepEqual(topicsOf(store, "a/#"), ["a/$SYS", "a/$b/c"]);
  assert.deepEqual(topicsOf(store, "$SYS/#"), ["$SYS/a"]);
});

test("no more messages are kept than allowed, but those that are there can be replaced", () => {
  const store = new RetainedStore({ messagesMax: 2, bytesMax: Infinity });
  assert.deepEqual(
    ["a", "b", "c", "a"].map((topic) => store.set(message(topic, "new"))),
    [null, null, "too_many_messages", null],
  );
  store.delete(topicName("b"));
  assert.equal(store.set(message("c")), null);
});

test("no more bytes are kept than allowed, and the old message stays if the new one is too large", () => {
  const small = message("a", "x".repeat(10));
  const store = new RetainedStore({
    messagesMax: 10,
    bytesMax: small.storedBytes + messageMemoryBytes + levelBytes + 50,
  });
  assert.equal(store.set(small), null);
  assert.equal(store.set(message("a", "x".repeat(61))), "too_many_bytes");
  assert.equal(store.get(topicName("a")), small);
  assert.equal(store.set(message("a", "x".repeat(60))), null);
  assert.equal(store.bytes, small.storedBytes + messageMemoryBytes + levelBytes + 50);
});

test("a message counts with what the levels of its topic take in memory", () => {
  collectGarbage();
  const before = process.memoryUsage().heapUsed;
  const store = storeOf(Array.from({ length: 500 }, (_, index) => `${index}${"/a".repeat(127)}`));
  collectGarbage();
  const taken = process.memoryUsage().heapUsed - before;
  assert.ok(taken < store.bytes, `${taken} bytes taken, ${store.bytes} counted`);
});

test("a filter with as many levels as there can be is walked along", () => {
  const deep = "/".repeat(60_000);
  const store = storeOf([`x${deep}z`, "y"]);
  assert.deepEqual(topicsOf(store, `+${deep}#`), [`x${deep}z`]);
  assert.deepEqual(topicsOf(store, "#").length, 2);
});

test("a limit of zero keeps nothing", () => {
  const store = new RetainedStore({ messagesMax: 0, bytesMax: 0 });
  assert.equal(store.set(message("a")), "too_many_messages");
});

test("a walk hands over the message that a topic has when it comes there, not an older one", () => {
  const store = storeOf(["a", "b/c"]);
  for (const filter of ["a", "#", "+"]) {
    const cursor = store.match(filter as TopicFilter);
    store.set(message("a", "newer"));
    assert.ok(walk(cursor).some((met) => met.payload.toString() === "newer"));
    store.set(message("a", "x"));
  }
});

test("a walk marks messages that arrived since it began: the subscriber got them live", () => {
  const store = storeOf(["a", "b"]);
  const cursor = store.match("#" as TopicFilter);
  for (const topic of ["b", "c"]) store.set(message(topic, "newer"));
  const newer: string[] = [];
  while (!cursor.done) {
    const met = cursor.next(1);
    if (met !== null && cursor.isNewer) newer.push(met.topic.name);
  }
  assert.deepEqual(newer, ["b", "c"]);
});

test("a walk does not hand over what was deleted before it came there", () => {
  for (const filter of ["a/b", "a/+", "#"]) {
    const store = storeOf(["a/b"]);
    const cursor = store.match(filter as TopicFilter);
    store.delete(topicName("a/b"));
    assert.deepEqual(walk(cursor), [], filter);
  }
});

test("a walk that finds little stops after the steps it was given", () => {
  const store = storeOf(Array.from({ length: 1000 }, (_, index) => `a/${index}/x`));
  const cursor = store.match("a/+/none" as TopicFilter);
  let calls = 0;
  while (!cursor.done) {
    assert.equal(cursor.next(10), null);
    calls++;
  }
  assert.ok(calls >= 1000 / 11, `${calls} calls`);
});

test("a sweep forgets what has expired, also below '$', and keeps the rest", () => {
  const store = storeOf(["stays", "a/stays"]);
  for (const topic of ["short", "a/short", "$x/short"]) store.set(message(topic, "x", 10));
  store.set(message("long", "x", 100));
  const step = store.sweep(10_000);
  assert.ok(step !== null);
  while (!step());
  assert.equal(store.count, 3);
  assert.deepEqual(topicsOf(store, "#"), ["a/stays", "long", "stays"]);
});

test("a sweep runs in steps, and keeps messages that are set again meanwhile", () => {
  const store = new RetainedStore(unlimited);
  for (let index = 0; index < 10_000; index++) store.set(message(`a/${index}`, "x", 10));
  const step = store.sweep(20_000);
  assert.ok(step !== null);
  let steps = 1;
  for (; !step(); steps++) if (steps === 1) store.set(message("a/9999", "new"));
  assert.ok(steps > 2);
  assert.deepEqual(topicsOf(store, "#"), ["a/9999"]);
});

test("there is nothing to sweep if no message can expire", () => {
  const store = storeOf(["a"]);
  assert.equal(store.sweep(1e12), null);
  store.set(message("b", "x", 10));
  assert.notEqual(store.sweep(0), null);
  store.set(message("b", "stays"));
  assert.equal(store.sweep(1e12), null);
  store.set(message("b", "x", 10));
  store.delete(topicName("b"));
  assert.equal(store.sweep(1e12), null);
});

const level = fc.constantFrom("a", "b", "", "$s");
const arbitraryTopic = fc
  .array(level, { minLength: 1, maxLength: 4 })
  .map((levels) => levels.join("/"))
  .filter((topic) => topic !== "");
const arbitraryFilter = fc
  .tuple(fc.array(fc.oneof(level, fc.constant("+")), { minLength: 1, maxLength: 4 }), fc.boolean())
  .map(([levels, rest]) => (rest ? [...levels.slice(0, -1), "#"] : levels).join("/"))
  .filter((filter) => filter !== "");

/** The topic and all that stands above it. */
function levelsOf(topic: string): string[] {
  return topic.split("/").map((_, index, parts) => parts.slice(0, index + 1).join("/"));
}

test("a filter finds exactly the topics that match it, whatever came and went before", () => {
  const change = fc.record({ topic: arbitraryTopic, deleted: fc.boolean() });
  fc.assert(
    fc.property(
      fc.array(change, { maxLength: 40 }),
      fc.array(arbitraryFilter, { maxLength: 5 }),
      (changes, filters) => {
        const store = new RetainedStore(unlimited);
        const model = new Map<string, Publication>();
        for (const { topic, deleted } of changes) {
          const next = message(topic, String(model.size));
          if (deleted) assert.equal(store.delete(topicName(topic)), model.delete(topic));
          else if (store.set(next) === null) model.set(topic, next);
        }
        for (const filter of filters) {
          const wanted = [...model].filter(([topic]) => topicMatches(filter as TopicFilter, topicName(topic)));
          const met = walk(store.match(filter as TopicFilter));
          assert.deepEqual(new Set(met), new Set(wanted.map(([, each]) => each)));
          assert.equal(met.length, wanted.length);
        }
        assert.equal(store.count, model.size);
        const levels = new Set([...model.keys()].flatMap(levelsOf));
        const messageBytes = [...model.values()].reduce((sum, each) => sum + each.storedBytes + messageMemoryBytes, 0);
        assert.equal(store.bytes, messageBytes + levels.size * levelBytes);
      },
    ),
    { seed: 1, numRuns: 1000 },
  );
});

test("a walk meets once whatever stays, though messages come and go between its steps", () => {
  const change = fc.record({ topic: arbitraryTopic, deleted: fc.boolean() });
  const changes = fc.array(fc.array(change, { maxLength: 4 }), { minLength: 1, maxLength: 30 });
  const start = fc.uniqueArray(arbitraryTopic, { maxLength: 20 });
  fc.assert(
    fc.property(start, changes, arbitraryFilter, (topics, rounds, filter) => {
      const store = storeOf(topics);
      const staying = new Set(topics);
      const met: string[] = [];
      const cursor = store.match(filter as TopicFilter);
      for (let round = 0; !cursor.done; round++) {
        for (const { topic, deleted } of rounds[round] ?? []) {
          if (deleted) staying.delete(topic);
          if (deleted) store.delete(topicName(topic));
          else store.set(message(topic, "new"));
        }
        const next = cursor.next(1);
        if (next !== null) assert.equal(store.get(next.topic.name), next, "it is the topic's message at that moment");
        if (next !== null) met.push(next.topic.name);
      }
      for (const topic of staying) {
        const times = met.filter((each) => each === topic).length;
        assert.equal(times, topicMatches(filter as TopicFilter, topicName(topic)) ? 1 : 0, topic);
      }
    }),
    { seed: 1, numRuns: 1000 },
  );
});

test("a retained message does not keep in memory a longer topic that began like its own and is deleted", () => {
  const store = new RetainedStore(unlimited);
  collectGarbage();
  const before = process.memoryUsage().heapUsed;
  for (let index = 0; index < 100; index++) {
    const first = `${index}/a level with a name of some length`;
    const long = Buffer.from(`${first}/${"x".repeat(60_000)}`).toString();
    store.set(message(long));
    store.set(message(`${first}/y`));
    store.delete(topicName(long));
  }
  collectGarbage();
  const taken = process.memoryUsage().heapUsed - before;
  assert.ok(taken < 1_000_000, `${taken} bytes for a hundred short topics`);
});

/** Returns a store that packs further small messages. */
function largeStore(
  options = { keepsIdentity: (): boolean => false },
  onExpired?: (message: Publication) => void,
): RetainedStore {
  const store = new RetainedStore(unlimited, onExpired, options);
  for (let index = 0; index < packedFromCount; index++) store.set(message(`other/${index}`));
  return store;
}

/** Returns all fields of a message, with its bytes instead of their offsets. */
function contentOf(publication: Publication | null | undefined): object {
  assert.ok(publication);
  const { bytes, propertiesStart, propertiesEnd, payloadStart, payloadEnd, storedBytes, ...fields } = publication;
  const properties = bytes.subarray(propertiesStart, propertiesEnd);
  return { ...fields, storedBytes, properties, payload: bytes.subarray(payloadStart, payloadEnd) };
}

test("a large store returns every field of a message unchanged, and frees its bytes on deletion", () => {
  const store = largeStore();
  const { bytes } = store;
  const odd = fc.constantFrom("\ufeffx", "\ud800", "温".repeat(66), "温".repeat(200), "温".repeat(400));
  const text = fc.oneof(fc.string(), fc.string({ unit: "binary" }), odd);
  const parts = fc.record({
    name: fc.constantFrom("a", "größe/温度/🌡", "x".repeat(300)).map(topicName),
    payload: fc.uint8Array({ minLength: 1, maxLength: 300, size: "max" }),
    properties: fc.uint8Array({ maxLength: 100, size: "max" }).map((array) => Buffer.from(array)),
    qos: fc.constantFrom(0, 1, 2),
    retain: fc.boolean(),
    messageExpiryInterval: fc.constantFrom(-1, 0, 1.5, 2 ** 32 - 1, 2 ** 32),
    receivedAt: fc.double({ min: -1e9, max: 1e12, noNaN: true }),
    publisherId: text,
    userName: fc.option(text),
  });
  const more = fc.record({ durable: fc.boolean(), author: fc.option(text) });
  fc.assert(
    fc.property(parts, more, fc.constantFrom("set", "restore", "adoptHeld"), ({ name, ...rest }, fields, add) => {
      const given = Object.assign(new Publication({ ...rest, topic: { name, bytes: Buffer.from(name) } }), fields);
      const filter = name as string as TopicFilter;
      if (add !== "adoptHeld") assert.equal(store[add](given), null);
      else store.adoptHeld({ name, retainedLevel: null }, store.hold(given) ?? given, "live");
      const reads = [store.get(name), walk(store.match(filter))[0], store.page(filter, null, 1).messages[0]];
      for (const read of reads) assert.deepEqual(contentOf(read), contentOf(given));
      store.delete(name);
      assert.equal(store.bytes, bytes);
    }),
    { seed: 1, numRuns: 1000 },
  );
});

test("a large store removes a message when it expires, and keeps the other messages", () => {
  const expired: string[] = [];
  const store = largeStore(undefined, ({ topic }) => expired.push(topic.name));
  store.set(message("early", "x", 1));
  store.set(message("late", "x", 2));
  const step = store.sweep(1000);
  for (let isDone = false; !isDone;) isDone = step?.() ?? true;
  assert.deepEqual([expired, store.count], [["early"], packedFromCount + 1]);
});

test("a large store of a shard in a mesh returns the objects that the mesh has ordered", () => {
  const store = largeStore({ keepsIdentity: () => true });
  const [own, adopted] = [message("own"), message("adopted")];
  store.set(own);
  store.adopt(adopted);
  assert.equal(store.get(own.topic.name), own);
  assert.equal(store.get(adopted.topic.name), adopted);
});

test("a small message in a large store takes less than 450 bytes of heap, even after a replay", () => {
  const [store, count] = [largeStore(), 20_000];
  collectGarbage();
  const before = process.memoryUsage().heapUsed;
  for (let index = 0; index < count; index++) store.set(message(`d/${index}/s`, "x".repeat(64)));
  for (const cursor = store.all(); !cursor.done;) cursor.next(1);
  collectGarbage();
  const each = (process.memoryUsage().heapUsed - before) / (store.count - packedFromCount);
  assert.ok(each < 450, `${each} bytes per message`);
});

test("a topic that was deleted since its position was cached gets its next message", () => {
  const store = new RetainedStore(unlimited);
  const cache = { retainedLevel: null };
  const [first, second] = [message("a/b"), message("a/b")];
  store.set(first, cache);
  const { bytes } = store;
  store.delete(first.topic.name);
  store.set(second, cache);
  assert.equal(store.get(second.topic.name), second);
  assert.deepEqual([store.count, store.bytes], [1, bytes]);
});

function qos2StoreOf(topics: readonly string[]): RetainedStore {
  const store = new RetainedStore(unlimited);
  for (const topic of topics) store.set(Object.assign(message(topic), { qos: 2 }));
  return store;
}

function qos2TopicsAfter(store: RetainedStore, filter: string, after: string | null): string[] {
  const cursor = store.replayQos2(filter as TopicFilter, after === null ? null : topicName(after));
  return walk(cursor).map(({ topic }) => topic.name);
}

test("another store continues a walk over QoS 2 messages after any topic, even a deleted topic", () => {
  const topics = ["a", "a/", "/a", "$x/a", "b/1/c", ...Array.from({ length: 5000 }, (_, at) => `a/${at}`), "a/1/c"];
  for (const filter of ["#", "a/#", "+/+", "+/1/c", "a/7"]) {
    const all = qos2TopicsAfter(qos2StoreOf(topics), filter, null);
    assert.deepEqual(all.toSorted(), topicsOf(qos2StoreOf(topics), filter));
    assert.ok(all.slice(1).every((topic, at) => topicPrecedes(all[at] as string, topic)));
    assert.ok(all.slice(1).every((topic, at) => !topicPrecedes(topic, all[at] as string)));
    for (const at of [0, all.length >> 1, all.length - 1]) {
      const other = qos2StoreOf(all.slice(at + 1).toReversed());
      assert.deepEqual(qos2TopicsAfter(other, filter, all[at] as string), all.slice(at + 1));
    }
  }
});

test("the order of QoS 2 messages stays the same, because stored positions rely on it", () => {
  assert.equal(qos2TopicsAfter(qos2StoreOf("a b c d e f g h".split(" ")), "#", null).join(""), "gfadhcbe");
});

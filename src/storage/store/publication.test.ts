import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { SpareBuffers } from "../../foundation/base/mod.ts";
import { decodeForwardedProperties, decodePublish, encodePacket, PublishFrame } from "../../foundation/codec/mod.ts";
import { type Properties, type PublishPacket, topicName } from "../../foundation/protocol/mod.ts";
import { messageBytesMax, writeMessage } from "./events/message-bytes.ts";
import { MessageSlab } from "./message-slab.ts";
import { type KeptMessage, LivePublication, PackedPublication, Publication } from "./publication.ts";

const topic = { name: topicName("a/b"), bytes: Buffer.from("a/b") };

const hello: PublishPacket = {
  type: "publish",
  topic: "a/b",
  payload: Buffer.from("payload"),
  qos: 1,
  retain: false,
  dup: false,
  packetId: 7,
  properties: {},
};

function received(packet: Partial<PublishPacket>): { frame: PublishFrame; bytes: Buffer } {
  const bytes = encodePacket({ ...hello, ...packet }, 5);
  const frame = new PublishFrame();
  const header = bytes.length < 130 ? 2 : 3;
  decodePublish(frame, bytes[0] as number, bytes, header, bytes.length, 5);
  return { frame, bytes };
}

function live(packet: Partial<PublishPacket>): { publication: LivePublication; bytes: Buffer } {
  const { frame, bytes } = received(packet);
  const publication = new LivePublication(topic);
  publication.fill(frame, topic, "publisher", 1000);
  return { publication, bytes };
}

test("a kept message owns its bytes: the receive area may be written over", () => {
  const { publication, bytes } = live({ payload: Buffer.from("hello"), properties: { contentType: "text" } });
  const kept = publication.keep();
  bytes.fill(0xee);
  assert.equal(kept.payload.toString(), "hello");
  const { contentType } = decodeForwardedProperties(kept.bytes, kept.propertiesStart, kept.propertiesEnd);
  assert.equal(contentType, "text");
});

function stored(message: KeptMessage): Buffer {
  const bytes = Buffer.alloc(messageBytesMax(message));
  return bytes.subarray(0, writeMessage(bytes, 0, message, 5));
}

test("a packed message keeps every field, and does not depend on the receive area", () => {
  const { publication, bytes } = live({ retain: true, properties: { contentType: "text", messageExpiryInterval: 9 } });
  Object.assign(publication, { userName: "änn", author: "author", publishedTopic: "old", durable: false });
  const packed = publication.pack();
  const kept = publication.keep();
  bytes.fill(0xee);
  assert.ok(packed instanceof PackedPublication);
  assert.deepEqual(packed.keep(), kept);
  assert.deepEqual(stored(packed), stored(kept));
});

test("subscribers share one packed message, and the next message gets its own", () => {
  const { publication } = live({});
  const first = publication.pack();
  assert.equal(publication.pack(), first);
  publication.replacePayload(Buffer.from("next"), 0, 4);
  assert.deepEqual(
    [first.keep().payload.toString(), publication.pack().keep().payload.toString()],
    ["payload", "next"],
  );
});

test("a large message is not packed onto the JavaScript heap", () => {
  assert.ok(live({ payload: Buffer.alloc(3000) }).publication.pack() instanceof Publication);
});

/** The packet as it came in memory that is used again. */
function receivedIn(spare: SpareBuffers, memory: Buffer, packet: Buffer, headerBytes: number): LivePublication {
  packet.copy(memory);
  const frame = new PublishFrame();
  decodePublish(frame, memory[0] as number, memory, headerBytes, packet.length, 5);
  const publication = new LivePublication(topic);
  publication.memory = spare;
  publication.fill(frame, topic, "publisher", 1000);
  return publication;
}

test("a 10 MB message that arrived in its own buffer is kept there, and the buffer is not reused", () => {
  const spare = new SpareBuffers();
  const payload = Buffer.alloc(10_000_000, "x");
  const packet = encodePacket({ ...hello, payload, properties: { contentType: "text" } }, 5);
  const memory = spare.make(packet.length);
  const publication = receivedIn(spare, memory, packet, 5);
  const kept = publication.keep();
  spare.give(memory);
  assert.equal(kept.bytes, memory);
  assert.ok(kept.payload.equals(payload));
  assert.deepEqual([kept.topic, kept.qos, publication.keep(), spare.bytes], [topic, 1, kept, 0]);
  const { contentType } = decodeForwardedProperties(kept.bytes, kept.propertiesStart, kept.propertiesEnd);
  assert.equal(contentType, "text");
});

test("of much that came together a kept message holds its own part only", () => {
  const spare = new SpareBuffers();
  const packet = encodePacket({ ...hello, payload: Buffer.alloc(300_000, "x") }, 5);
  const { length } = receivedIn(spare, spare.make(1_000_000), packet, 4).keep().bytes;
  assert.ok(length < 300_100, `${length} bytes`);
});

test("all holders of a message share one copy", () => {
  const { publication } = live({});
  assert.equal(publication.keep(), publication.keep());
  assert.equal(publication.keep().keep(), publication.keep());
});

test("a large message that is kept briefly has one copy for all, which does not outlive its use", () => {
  const { publication } = live({ payload: Buffer.alloc(10_000, "x") });
  const slabs = [new MessageSlab(), new MessageSlab()];
  for (const slab of slabs) assert.equal(publication.keepBriefly(slab), publication.keep());
  assert.deepEqual(
    slabs.map(({ bytes }) => bytes.length),
    [0, 0],
  );
});

test("the next message is another one", () => {
  const { publication } = live({ payload: Buffer.from("one") });
  const first = publication.keep();
  const serial = publication.serial;
  publication.fill(received({ payload: Buffer.from("two") }).frame, topic, "other", 2000);
  assert.notEqual(publication.serial, serial);
  assert.deepEqual(
    [first, publication.keep()].map((kept) => [kept.payload.toString(), kept.publisherId, kept.receivedAt]),
    [
      ["one", "publisher", 1000],
      ["two", "other", 2000],
    ],
  );
});

test("a kept message keeps what the session needs to know", () => {
  const kept = live({ qos: 2, retain: true, properties: { messageExpiryInterval: 9 } }).publication.keep();
  assert.deepEqual([kept.qos, kept.retain, kept.messageExpiryInterval, kept.topic.name], [2, true, 9, "a/b"]);
});

test("the time left is counted down from the receipt in whole seconds, to zero", () => {
  const { publication } = live({ properties: { messageExpiryInterval: 3 } });
  const left = [1000, 1999, 2000, 3999, 4000, 1_000_000].map((now) => publication.secondsLeft(now));
  assert.deepEqual(left, [3, 3, 2, 1, 0, 0]);
});

test("a message without expiry does not expire", () => {
  assert.equal(live({}).publication.secondsLeft(Number.MAX_SAFE_INTEGER), -1);
});

test("a message without payload is empty, whatever its properties", () => {
  const properties: Properties = { contentType: "x" };
  assert.equal(live({ payload: Buffer.alloc(0), properties }).publication.keep().isEmpty, true);
  assert.equal(live({ payload: Buffer.of(0) }).publication.keep().isEmpty, false);
});

test("a kept message is counted with all that it holds", () => {
  const kept = live({ payload: Buffer.alloc(100), properties: { contentType: "text" } }).publication.keep();
  assert.ok(kept.storedBytes >= 100 + 7 + 3);
  assert.equal(kept.bytes.buffer.byteLength, kept.bytes.length, "it holds no more memory than it is counted with");
});

test("a message of the server's own is laid out like a received one", () => {
  const properties = Buffer.from([1, 1]);
  const publication = new Publication({
    topic,
    payload: Buffer.from("x"),
    properties,
    qos: 0,
    retain: false,
    messageExpiryInterval: -1,
    receivedAt: 0,
    publisherId: "",
  });
  assert.equal(publication.payload.toString(), "x");
  assert.deepEqual(publication.bytes.subarray(publication.propertiesStart, publication.propertiesEnd), properties);
});

// The properties of a PUBLISH in any order, as raw bytes: alias and expiry may stand anywhere among the others.
const forwardedProperty = fc.constantFrom(
  [0x01, 0x01],
  [0x03, 0x00, 0x01, 0x74],
  [0x08, 0x00, 0x02, 0x72, 0x2f],
  [0x09, 0x00, 0x02, 0xff, 0x00],
);
const userProperty = fc
  .integer({ min: 0, max: 80 })
  .map((length) => [0x26, 0, 1, 0x6b, 0, length, ...Array<number>(length).fill(0x76)]);
const alias = [0x23, 0x00, 0x05];
const expiry = [0x02, 0x00, 0x00, 0x00, 0x09];

const arbitraryProperties = fc
  .record({
    forwarded: fc.uniqueArray(forwardedProperty, { selector: ([id]) => id, maxLength: 4 }),
    user: fc.array(userProperty, { maxLength: 3 }),
    removed: fc.subarray([alias, expiry]),
    shuffle: fc.infiniteStream(fc.nat(1000)),
  })
  .map(({ forwarded, user, removed, shuffle }) => {
    const all = [...forwarded, ...user, ...removed].map((bytes) => ({ bytes, key: shuffle.next().value as number }));
    return all.toSorted((one, two) => one.key - two.key).map(({ bytes }) => bytes);
  });

test("a kept message has every property but alias and expiry, in order, wherever those two were", () => {
  fc.assert(
    fc.property(arbitraryProperties, fc.uint8Array({ maxLength: 200 }), (list, payload) => {
      const properties = Buffer.from(list.flat());
      const length =
        properties.length < 128 ? [properties.length] : [(properties.length & 0x7f) | 0x80, properties.length >> 7];
      const body = Buffer.concat([Buffer.from("\0\u0003a/b"), Buffer.from(length), properties, payload]);
      const frame = new PublishFrame();
      decodePublish(frame, 0x30, body, 0, body.length, 5);
      const publication = new LivePublication(topic);
      publication.fill(frame, topic, "p", 0);
      const packed = publication.pack();
      const kept = publication.keep();
      assert.deepEqual(packed.keep(), kept);
      assert.deepEqual(stored(packed), stored(kept));
      const wanted = Buffer.from(list.filter((bytes) => bytes !== alias && bytes !== expiry).flat());
      assert.deepEqual(kept.bytes.subarray(kept.propertiesStart, kept.propertiesEnd), wanted);
      assert.deepEqual(kept.payload, Buffer.from(payload));
      assert.deepEqual([kept.aliasAt, kept.expiryAt], [-1, -1]);
      assert.equal(kept.messageExpiryInterval, list.includes(expiry) ? 9 : -1);
    }),
    { seed: 1, numRuns: 500 },
  );
});

test("pooled messages equal kept messages, and each keeps at most a kilobyte alive", () => {
  const publication = new LivePublication(topic);
  const pairs = Array.from({ length: 400 }, (_, size) => {
    const properties = { contentType: `type ${size}`, messageExpiryInterval: 9, topicAlias: 1 };
    const { frame, bytes } = received({ payload: Buffer.alloc(size, size), properties });
    publication.fill(frame, topic, "publisher", 1000);
    const pair = [publication.keepPooled(), publication.keep()] as const;
    assert.equal(publication.keepPooled(), pair[0]);
    bytes.fill(0xee);
    return pair;
  });
  for (const [pooled, kept] of pairs) {
    assert.deepEqual([stored(pooled), pooled.storedBytes], [stored(kept), kept.storedBytes]);
    assert.equal(pooled.topic.bytes.buffer, pooled.bytes.buffer);
    assert.ok(pooled.bytes.buffer.byteLength <= 1024);
  }
  assert.equal(pairs[0]?.[0].bytes, pairs[1]?.[0].bytes);
});

test("consecutive pooled messages share a topic only if its name is the same", () => {
  const publication = new LivePublication(topic);
  const other = { name: topicName("other"), bytes: Buffer.from("other") };
  const topics = [topic, topic, other, topic];
  const pooled = topics.map((each) => {
    publication.fill(received({ payload: Buffer.from("on") }).frame, each, "publisher", 1000);
    return publication.keepPooled();
  });
  assert.deepEqual(
    pooled.map((each) => [each.topic.name, each.topic.bytes, each.payload.toString()]),
    topics.map(({ name, bytes }) => [name, bytes, "on"]),
  );
  assert.equal(pooled[0]?.topic, pooled[1]?.topic);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { isStoredTopicName } from "../../../foundation/protocol/mod.ts";
import { Publication } from "../publication.ts";
import { messageBytesMax, readMessage, writeMessage } from "./message-bytes.ts";

test("a message with a control character in its topic, stored before those were refused, can be read", () => {
  const name = "a\tb";
  assert.ok(isStoredTopicName(name));
  const stored = new Publication({
    topic: { name, bytes: Buffer.from(name) },
    payload: Buffer.from("x"),
    properties: Buffer.alloc(0),
    qos: 1,
    retain: false,
    messageExpiryInterval: -1,
    receivedAt: 0,
    publisherId: "",
  });
  const bytes = Buffer.alloc(messageBytesMax(stored));
  const end = writeMessage(bytes, 0, stored, 0);
  const read = readMessage(bytes, 0, end, { monotonicOf: (wall) => wall, topics: null });
  assert.equal(read.topic.name, name);
});

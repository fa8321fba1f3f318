import assert from "node:assert/strict";
import { test } from "node:test";
import { topicName } from "../../../foundation/protocol/mod.ts";
import { publicationOf } from "../../../../test/fixtures/store/arbitrary-publication.ts";
import { LastTopic, messageBytesMax, readMessage, writeMessage } from "./message-bytes.ts";

function encoded(publishedTopic: string | null, userName: string | null = null): Buffer {
  const body = { payload: Buffer.from("x"), properties: Buffer.of(1, 1) };
  const publication = publicationOf({ ...body, topic: "t", qos: 1, retain: false, expiry: -1, publisherId: "p" });
  publication.publishedTopic = publishedTopic === null ? null : topicName(publishedTopic);
  publication.userName = userName;
  const bytes = Buffer.alloc(messageBytesMax(publication));
  return bytes.subarray(0, writeMessage(bytes, 0, publication, 7));
}

const monotonicOf = (wall: number): number => wall;

test("a message that no hook renamed has the bytes of format 2", () => {
  const expected = "01 00000000 000000000007 0001 0001 00000002 74 70 0101 78";
  assert.equal(encoded(null).toString("hex"), expected.replaceAll(" ", ""));
});

test("a renamed message is read back with both topics", () => {
  for (const topics of [null, new LastTopic()]) {
    for (const publishedTopic of ["hidden/a", "€".repeat(21_845)]) {
      const bytes = encoded(publishedTopic);
      const read = readMessage(bytes, 0, bytes.length, { monotonicOf, topics });
      const properties = [...read.bytes.subarray(read.propertiesStart, read.propertiesEnd)];
      const found = [read.topic.name, read.publishedTopic, properties, read.payload.toString()];
      assert.deepEqual(found, ["t", publishedTopic, [1, 1], "x"]);
    }
  }
});

test("a user name is read back as it was: unknown, empty or of any length", () => {
  for (const publishedTopic of [null, "hidden/a"]) {
    for (const userName of [null, "", "ada", "€".repeat(30_000)]) {
      const bytes = encoded(publishedTopic, userName);
      const read = readMessage(bytes, 0, bytes.length, { monotonicOf, topics: null });
      assert.deepEqual([read.userName, read.publishedTopic, read.payload.toString()], [userName, publishedTopic, "x"]);
    }
  }
  assert.equal(encoded(null, "").length, encoded(null).length);
});

test("a renamed message that is truncated before its payload is reported as damaged", () => {
  const bytes = encoded("hidden/a", "ada");
  for (let end = 0; end < bytes.length - 1; end++) {
    const read = (): unknown => readMessage(bytes.subarray(0, end), 0, end, { monotonicOf, topics: null });
    assert.throws(read, { code: "store_damaged" });
  }
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeForwardedProperties, encodeForwardedProperties } from "../../foundation/codec/mod.ts";
import type { TopicName } from "../../foundation/protocol/mod.ts";
import { Publication } from "../../storage/store/mod.ts";
import { annotated } from "./annotated.ts";

const source = new Publication({
  topic: { name: "a" as TopicName, bytes: Buffer.from("a") },
  payload: Buffer.from("payload"),
  properties: encodeForwardedProperties({ userProperties: [["akasa-offset", "forged"]] }),
  qos: 1,
  retain: false,
  messageExpiryInterval: -1,
  receivedAt: 0,
  publisherId: "publisher",
});

function userPropertiesOf({ bytes, propertiesStart, propertiesEnd }: Publication): unknown {
  return decodeForwardedProperties(bytes, propertiesStart, propertiesEnd).userProperties;
}

test("offsets of every length are sent as decimal numbers, before the publisher's properties", () => {
  const powers = Array.from({ length: 15 }, (_, exponent) => 10 ** exponent);
  for (const offset of [...powers, ...powers.map((power) => power - 1), 2 ** 31, 2 ** 48 - 1]) {
    assert.deepEqual(userPropertiesOf(annotated(source, offset, 1_798_761_599_999, null)), [
      ["akasa-offset", String(offset)],
      ["akasa-timestamp", "1798761599999000"],
      ["akasa-offset", "forged"],
    ]);
  }
});

test("a message of a queue also has its attempt, and keeps its payload", () => {
  const result = annotated(source, 7, 1.6, 12);
  assert.deepEqual(userPropertiesOf(result), [
    ["akasa-offset", "7"],
    ["akasa-timestamp", "2000"],
    ["akasa-attempt", "12"],
    ["akasa-offset", "forged"],
  ]);
  assert.equal(result.payload.toString(), "payload");
});

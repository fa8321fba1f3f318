import assert from "node:assert/strict";
import { it } from "node:test";
import { convertRecord } from "./kafka-source.ts";

it("a Kafka record that exceeds MQTT's packet size is rejected", () => {
  const record = { topic: "t", key: null, value: Buffer.allocUnsafe(2 ** 28), headers: [], timestamp: 1n };
  assert.deepEqual(convertRecord(record), { ok: false, error: "the Kafka record is too large for an MQTT packet" });
});

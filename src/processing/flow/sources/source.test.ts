import assert from "node:assert/strict";
import { it } from "node:test";
import { topicName } from "../../../foundation/protocol/mod.ts";
import { Publication } from "../../../storage/store/mod.ts";
import { readBatch } from "../batch.ts";
import { derivedId } from "../steps/derived-ids.ts";
import { IncomingBatch } from "./source.ts";

it("the messages of a source get other ids after a restart", () => {
  const topic = { name: topicName("t"), bytes: Buffer.from("t") };
  const head = { qos: 1, retain: false, messageExpiryInterval: -1, receivedAt: 0, publisherId: "" } as const;
  const [one, other] = [new IncomingBatch(), new IncomingBatch()].map((batch) => {
    batch.add(new Publication({ topic, ...head, payload: Buffer.alloc(0), properties: Buffer.alloc(0) }), 0);
    return readBatch(batch.take())[0]?.number;
  });
  assert.notEqual(one, other);
});

it("an id that is derived from the last message number fits a signed 64-bit column", () => {
  assert.ok(derivedId(2 ** 48 - 1, 32_767) < 2n ** 63n);
});

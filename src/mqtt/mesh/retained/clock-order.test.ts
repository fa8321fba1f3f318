import assert from "node:assert/strict";
import { test } from "node:test";
import { topicName } from "../../../foundation/protocol/mod.ts";
import { publicationOf } from "../../../../test/fixtures/session/test-publication.ts";
import { RetainedStore } from "../../../storage/store/mod.ts";
import { ClockOrder } from "./clock-order.ts";

function shardAt(time: number) {
  const retained = new RetainedStore({ messagesMax: 1, bytesMax: 400 });
  const order = new ClockOrder(retained, () => time);
  return {
    order,
    apply: (payload: string, version: number) => order.apply(publicationOf("t", payload, 1), version, "live"),
    change: () => order.changed(publicationOf("t", "", 1)),
    value: () => retained.get(topicName("t"))?.payload.toString(),
  };
}

test("a change is later than an earlier change that its shard has not received", () => {
  const busy = shardAt(1000);
  const versions = Array.from({ length: 100 }, busy.change);
  assert.ok(shardAt(1001).change() > Math.max(...versions));
});

test("a change is later than every change that its shard has received, even if its clock lags", () => {
  const { apply, change } = shardAt(1000);
  apply("ahead", 1_800_000_000_000);
  assert.ok(change() > 1_800_000_000_000);
});

test("changes with the same version have the same winner in any order", () => {
  for (const payloads of [
    ["a", "b"],
    ["a", ""],
  ]) {
    const [one, other] = [shardAt(0), shardAt(0)];
    for (const payload of payloads) one.apply(payload, 5);
    for (const payload of payloads.toReversed()) other.apply(payload, 5);
    assert.equal(one.value(), other.value());
  }
});

test("a change from before a deletion does not bring the message back", () => {
  const { apply, value } = shardAt(0);
  apply("", 5);
  apply("early", 4);
  assert.equal(value(), undefined);
  apply("late", 6);
  assert.equal(value(), "late");
});

test("a tombstone is dropped once every shard has reached its version", () => {
  const { order, apply } = shardAt(0);
  apply("", 5);
  order.forget(4);
  assert.equal(order.tombstones.size, 1);
  order.forget(5);
  assert.equal(order.tombstones.size, 0);
});

test("a message that another shard has accepted may exceed this shard's limits", () => {
  const { apply, value } = shardAt(0);
  apply("x".repeat(1000), 5);
  assert.equal(value()?.length, 1000);
});

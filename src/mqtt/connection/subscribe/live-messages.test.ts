import assert from "node:assert/strict";
import { test } from "node:test";
import { heldBytes } from "../../../../test/kit/collect-garbage.ts";
import { publicationOf } from "../../../../test/fixtures/session/test-publication.ts";
import { TestBroker } from "../../../../test/fixtures/session/test-broker.ts";
import { LiveMessages } from "./live-messages.ts";
import { OutputReserve } from "../output/output-reserve.ts";

test("a message that has left takes no memory, though others still wait", () => {
  const broker = new TestBroker();
  const { session, writer } = broker.open("c");
  broker.subscribe(session, "#");
  const [subscription] = session.subscriptions;
  assert.ok(subscription !== undefined);
  const settings = { outputBytesMax: 100_000_000, outputBurstBytesMax: 0 };
  const reserve = new OutputReserve({ settings, now: () => 0 });
  const live = new LiveMessages(reserve, { pendingRetained: null });
  const before = heldBytes();
  for (let count = 0; count < 10; count++) {
    assert.ok(live.add(session, publicationOf("a", "x".repeat(1_000_000), 0), subscription, false));
  }
  live.state = "passing";
  live.release(session, 9, () => true);
  assert.equal(writer.take().length, 9);
  const held = heldBytes() - before;
  assert.ok(held < 5_000_000, `${held} bytes`);
  assert.ok(!live.isEmpty);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { heldBytes } from "../../../../test/kit/collect-garbage.ts";
import { PacketType } from "../../../foundation/protocol/mod.ts";
import { type PendingAck, PendingAcks } from "./pending-acks.ts";

function puback(ticket: number): PendingAck {
  return { ticket, type: PacketType.puback, packetId: (ticket % 0xffff) + 1, reasonCode: 0, write: null, next: null };
}

test("sent acknowledgements take no memory, though a client always waits for another one", () => {
  const acks = new PendingAcks();
  const before = heldBytes();
  let sent = 0;
  for (let ticket = 1; ticket <= 200_000; ticket++) {
    acks.add(puback(ticket));
    while (acks.take(ticket - 1) !== null) sent++;
  }
  const held = heldBytes() - before;
  assert.ok(held < 2_000_000, `${held} bytes`);
  assert.deepEqual([sent, acks.size, acks.pubacks], [199_999, 1, 1]);
});

test("a sent acknowledgement that is not collected yet does not block the following ones", () => {
  const acks = new PendingAcks();
  for (const ticket of [1, 2, 3]) acks.add(puback(ticket));
  const [first, second] = [acks.take(3), acks.take(3)];
  assert.deepEqual([first, second], [puback(1), puback(2)]);
  assert.equal(acks.size, 1);
});

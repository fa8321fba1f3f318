import assert from "node:assert/strict";
import { test } from "node:test";
import type { Peer } from "../../foundation/base/mod.ts";
import { Channel } from "./channel.ts";
import { fanOut, patterned } from "../../../test/contract/transport/packets.ts";
import { RecordingOwner } from "../../../test/contract/transport/recording-owner.ts";
import { Turn } from "./turn.ts";

/** A transport that takes everything, or lets it wait while its peer does not read. */
class Receiver extends Channel {
  override readonly owner = new RecordingOwner();
  readonly written: Buffer[] = [];
  readonly keeps: boolean;
  stalled = false;
  ends = 0;
  #waiting = 0;

  constructor(keeps = false) {
    super();
    this.keeps = keeps;
  }

  protected describePeer(): Peer {
    return { address: "test", port: 0, proxy: null, tls: null, certificate: null, identity: null };
  }

  get waitingBytes(): number {
    return this.#waiting + this.largeBytes;
  }

  pause(): void {}
  resume(): void {}
  destroy(): void {}

  end(): void {
    this.ending = true;
  }

  write(bytes: Buffer): boolean {
    this.written.push(bytes);
    if (this.stalled) this.#waiting += bytes.length;
    return !this.keeps;
  }

  afterTurn(): void {
    if (this.ending) this.ends++;
  }

  drain(): void {
    this.stalled = false;
    this.#waiting = 0;
    this.notifyDrained();
  }

  get sent(): Buffer {
    return Buffer.concat(this.written);
  }
}

const megabyte = 1024 * 1024;

function manualTurn(): { readonly turn: Turn; readonly over: () => boolean } {
  const scheduled: (() => void)[] = [];
  const turn = new Turn(
    () => 0,
    (run) => void scheduled.push(run),
  );
  const over = (): boolean => {
    for (const run of scheduled.splice(0)) run();
    return scheduled.length > 0;
  };
  return { turn, over };
}

test("a large packet for many receivers is in memory once, and never takes long", () => {
  const { turn, over } = manualTurn();
  const receivers = Array.from({ length: 20 }, () => new Receiver());
  const large = patterned(3 * megabyte, 1);
  for (const receiver of receivers) turn.appendShared(receiver, large, 10, large.length);
  const bytes = (): number =>
    receivers.reduce((sum, { written }) => sum + written.reduce((all, one) => all + one.length, 0), 0);
  for (let before = 0, goesOn = true; goesOn; before = bytes()) {
    goesOn = over();
    assert.ok(bytes() - before <= 1.2 * megabyte, `${bytes() - before} bytes in one turn`);
  }
  for (const { written, sent } of receivers) {
    assert.ok(written.every(({ buffer }) => buffer === large.buffer));
    assert.ok(sent.equals(large.subarray(10)));
  }
});

test("later output follows a large packet, and so does the end of the stream", () => {
  const { turn, over } = manualTurn();
  const [receiver, other] = [new Receiver(true), new Receiver(true)];
  const packets = [
    patterned(20, 1),
    patterned(8 * megabyte, 2),
    patterned(30, 3),
    patterned(100_000, 4),
    patterned(5, 5),
  ];
  for (const packet of packets) {
    fanOut(turn, [receiver], packet);
    over();
  }
  receiver.end();
  fanOut(turn, [other], patterned(10, 6));
  over();
  assert.equal(other.sent.length, 10);
  assert.equal(receiver.ends, 0);
  while (over());
  assert.ok(receiver.sent.equals(Buffer.concat(packets)));
  assert.equal(receiver.ends, 1);
});

test("a receiver that does not read gets little, and the rest once it reads; its owner is then notified", () => {
  const { turn, over } = manualTurn();
  const receiver = new Receiver();
  receiver.stalled = true;
  const large = patterned(2 * megabyte, 1);
  turn.appendShared(receiver, large, 0, large.length);
  while (over());
  assert.ok(receiver.sent.length <= 200_000, `${receiver.sent.length} bytes`);
  assert.equal(receiver.waitingBytes, large.length);
  receiver.drain();
  assert.equal(receiver.owner.drained, 0);
  while (over());
  assert.ok(receiver.sent.equals(large));
  assert.deepEqual([receiver.owner.drained, receiver.waitingBytes], [1, 0]);
});

test("the memory is given back with its last receiver, unless a transport still reads from it", () => {
  const { turn, over } = manualTurn();
  const given: Buffer[] = [];
  turn.onSent = (memory) => void given.push(memory);
  const slow = new Receiver();
  slow.stalled = true;
  const [one, two] = [patterned(megabyte, 1), patterned(megabyte, 2)];
  for (const receiver of [new Receiver(), slow]) turn.appendShared(receiver, one, 0, one.length);
  for (const receiver of [new Receiver(), new Receiver(true)]) turn.appendShared(receiver, two, 0, two.length);
  while (over());
  assert.deepEqual(given, []);
  slow.drain();
  while (over());
  assert.deepEqual(given, [one]);
});

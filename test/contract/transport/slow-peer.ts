import assert from "node:assert/strict";
import { it } from "node:test";
import { collectGarbage } from "../../../test/kit/collect-garbage.ts";
import { SeededRandom } from "../../../src/foundation/base/mod.ts";
import { drainReportedAbove } from "../../../src/network/transport/channel.ts";
import { fanOut, patterned } from "./packets.ts";
import { type Stream, turnsOver, type Wire, type WireKind } from "./wire.ts";

/**
 * Sends to a peer that does not read until more than `atLeast` bytes wait. Returns what was sent.
 * The kernel may take more bytes some milliseconds after it has refused them, until the peer's receive buffer is full.
 */
async function stall(wire: Wire, { channel, owner, peer }: Stream, atLeast: number): Promise<Buffer[]> {
  const sent: Buffer[] = [];
  peer.stopReading();
  await turnsOver();
  while (channel.waitingBytes <= atLeast) {
    const packet = patterned(50_000, sent.length);
    sent.push(packet);
    const waiting = channel.waitingBytes;
    fanOut(wire.turn, [channel], packet);
    await turnsOver();
    // The stall starts again if the kernel has taken waiting bytes, which may have drained the channel.
    if (waiting > 0 && channel.waitingBytes < waiting + packet.length) owner.drained = 0;
  }
  return sent;
}

/** Stalls the peer and sends 500 packets of 100 bytes. Returns the growth of the waiting bytes and of all buffers. */
async function trickleIntoStall(wire: Wire, stream: Stream): Promise<{ counted: number; grown: number }> {
  await stall(wire, stream, 0);
  const waiting = stream.channel.waitingBytes;
  collectGarbage();
  const before = process.memoryUsage().arrayBuffers;
  for (let count = 0; count < 500; count++) {
    fanOut(wire.turn, [stream.channel], patterned(100, count));
    await turnsOver();
  }
  collectGarbage();
  return { counted: stream.channel.waitingBytes - waiting, grown: process.memoryUsage().arrayBuffers - before };
}

/** Contract tests for stalled and slow peers. */
export function bearsSlowPeers(kind: WireKind): void {
  it("counts what a peer does not take, and reports when all of it has gone out", async () => {
    await using wire = await kind.open();
    const stream = await wire.connect();
    const sent = await stall(wire, stream, drainReportedAbove * 3);
    assert.equal(stream.owner.drained, 0);
    stream.peer.goOnReading();
    await stream.owner.until(() => stream.owner.drained > 0);
    assert.equal(stream.channel.waitingBytes, 0);
    const whole = Buffer.concat(sent);
    await stream.peer.inbox.until(() => stream.peer.inbox.length >= whole.length);
    assert.ok(stream.peer.inbox.bytes.equals(whole));
    assert.equal(stream.owner.drained, 1);
  });

  it("sends what waits and then closes, if it is ended while the peer does not read", async () => {
    await using wire = await kind.open();
    const stream = await wire.connect();
    const sent = await stall(wire, stream, drainReportedAbove);
    stream.channel.end();
    await turnsOver();
    assert.equal(stream.peer.inbox.ended, false);
    stream.peer.goOnReading();
    await stream.peer.inbox.until(() => stream.peer.inbox.ended);
    assert.ok(stream.peer.inbox.bytes.equals(Buffer.concat(sent)));
  });

  it("holds little more for a stalled peer than the bytes that wait", async () => {
    await using wire = await kind.open();
    const stream = await wire.connect();
    let { counted, grown } = await trickleIntoStall(wire, stream);
    // If the kernel took some of the bytes, the peer's receive buffer was not full yet.
    for (let retry = 0; counted < 50_000 && retry < 10; retry++) {
      ({ counted, grown } = await trickleIntoStall(wire, stream));
    }
    assert.ok(counted >= 50_000 && counted <= 50_000 + 500 * (kind.framingBytes ?? 0), `${counted} bytes wait`);
    // A chunk of the arena for each turn would be 32 MB.
    assert.ok(grown < 2_000_000, `${grown} bytes are held for 50,000 that wait`);
  });

  it("delivers nothing while input is paused, and all of it later", async () => {
    await using wire = await kind.open();
    const { channel, owner, peer } = await wire.connect();
    peer.send(patterned(10, 0));
    await owner.until(() => owner.length === 10);
    channel.pause();
    await turnsOver();
    const pieces = Array.from({ length: 30 }, (_, index) => patterned(20_000, index));
    for (const piece of pieces) peer.send(piece);
    await turnsOver();
    await turnsOver();
    // One read may already have been in flight.
    assert.ok(owner.length <= 10 + 65_536);
    channel.resume();
    await owner.until(() => owner.length >= 600_010);
    assert.ok(owner.received.equals(Buffer.concat([patterned(10, 0), ...pieces])));
  });

  it("delivers nothing to an owner that pauses a channel on accept, and everything later", async () => {
    await using wire = await kind.open();
    wire.onAccepted = (channel) => channel.pause();
    const { channel, owner, peer } = await wire.connect();
    const bytes = patterned(1000, 0);
    peer.send(bytes);
    await turnsOver();
    await turnsOver();
    assert.equal(owner.length, 0);
    channel.resume();
    await owner.until(() => owner.length >= 1000);
    assert.ok(owner.received.equals(bytes));
  });

  it("keeps delivering input when it is paused and resumed in the same callback", async () => {
    await using wire = await kind.open();
    const streams: Stream[] = [];
    for (let count = 0; count < 4; count++) streams.push(await wire.connect());
    await Promise.all(streams.map((stream, index) => receiveWithPauses(stream, index)));
  });

  it("never writes over what a slow peer has still to get", async () => {
    for (const seed of kind.variant === true ? [1] : [1, 2, 3, 4]) await mixSpeeds(kind, seed);
  });
}

/** Pauses and resumes in every callback and between callbacks, while the peer sends at random moments. */
async function receiveWithPauses({ channel, owner, peer }: Stream, seed: number): Promise<void> {
  const random = new SeededRandom(seed + 1);
  const pauseAndResume = (): void => {
    channel.pause();
    channel.resume();
  };
  owner.onReceived = pauseAndResume;
  const pieces = Array.from({ length: 100 }, (_, index) => patterned(10, index));
  for (const [index, piece] of pieces.entries()) {
    if (random.below(3) === 0) pauseAndResume();
    peer.send(piece);
    if (random.below(3) === 0) pauseAndResume();
    if (random.below(2) === 0) await owner.until(() => owner.length === (index + 1) * 10);
    if (random.below(4) === 0) await turnsOver();
  }
  await owner.until(() => owner.length === pieces.length * 10);
  assert.ok(owner.received.equals(Buffer.concat(pieces)), `seed ${seed + 1}`);
}

/** Sends random output to a fast, a stalled and an intermittent peer. Each must receive exactly what was sent. */
async function mixSpeeds(kind: WireKind, seed: number): Promise<void> {
  const random = new SeededRandom(seed);
  await using wire = await kind.open();
  const streams = [await wire.connect(), await wire.connect(), await wire.connect()];
  const expected: Buffer[][] = [
    [],
    await stall(wire, streams[1] as Stream, 0),
    await stall(wire, streams[2] as Stream, 0),
  ];
  for (let step = 0; step < 600; step++) {
    const size = [1, 40, 400, 5000, 20_000, 66_000, 300_000][random.below(step % 8 === 0 ? 7 : 6)] as number;
    const packet = patterned(size, seed * 1000 + step);
    const wanted = 1 + random.below(7);
    const receivers = streams.filter((_, index) => (wanted & (1 << index)) !== 0);
    for (const stream of receivers) (expected[streams.indexOf(stream)] as Buffer[]).push(packet);
    fanOut(
      wire.turn,
      receivers.map(({ channel }) => channel),
      packet,
    );
    if (random.below(3) === 0) await turnsOver();
    if (random.below(20) === 0) streams[2]?.peer.goOnReading();
    else if (random.below(10) === 0) streams[2]?.peer.stopReading();
  }
  for (const [index, { peer }] of streams.entries()) {
    const whole = Buffer.concat(expected[index] as Buffer[]);
    peer.goOnReading();
    await peer.inbox.until(() => peer.inbox.length >= whole.length);
    assert.ok(peer.inbox.bytes.equals(whole), `seed ${seed}: receiver ${index} got other bytes`);
  }
}

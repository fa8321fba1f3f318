import assert from "node:assert/strict";
import { it } from "node:test";
import { drainReportedAbove } from "../../../src/network/transport/channel.ts";
import type { Turn } from "../../../src/network/transport/turn.ts";
import { fanOut, patterned } from "./packets.ts";
import { type Stream, turnsOver, type Wire, type WireKind } from "./wire.ts";

/** Appends a packet to all channels: unchanged for the first, with a two-byte patch at `position` for the others. */
function fanOutPatched(turn: Turn, streams: readonly Stream[], packet: Buffer, position: number): void {
  const offset = turn.reserve(packet.length);
  packet.copy(turn.bytes, turn.at);
  for (const [index, { channel }] of streams.entries()) {
    turn.append(channel, offset, packet.length, index === 0 ? 0 : (position << 16) | ownNumber(index));
  }
}

/** Returns a patch value with its high bit set, which must not corrupt the position. */
function ownNumber(index: number): number {
  return 0xfff0 + index;
}

function expected(packet: Buffer, position: number, index: number): Buffer {
  const own = Buffer.from(packet);
  if (index > 0) own.writeUInt16BE(ownNumber(index), position);
  return own;
}

async function checkPatches(wire: Wire, sizes: readonly number[], stalled: boolean): Promise<void> {
  const streams = [await wire.connect(), await wire.connect(), await wire.connect()];
  const wholes: Buffer[][] = streams.map(() => []);
  const add = (packet: Buffer, position: number): void => {
    for (const [index, whole] of wholes.entries()) whole.push(expected(packet, position, index));
  };
  if (stalled) for (const { peer } of streams) peer.stopReading();
  const channels = streams.map(({ channel }) => channel);
  while (stalled && channels.some(({ waitingBytes }) => waitingBytes <= drainReportedAbove)) {
    const packet = patterned(50_000, 1);
    fanOut(wire.turn, channels, packet);
    for (const whole of wholes) whole.push(packet);
    await turnsOver();
  }
  for (const [seed, size] of sizes.entries()) {
    const packet = patterned(size, seed);
    const position = Math.min(size - 2, 7 * seed + 4);
    fanOutPatched(wire.turn, streams, packet, position);
    add(packet, position);
    // Send every third packet in its own turn.
    if (seed % 3 === 0) await turnsOver();
  }
  for (const [index, { peer }] of streams.entries()) {
    const whole = Buffer.concat(wholes[index] as Buffer[]);
    peer.goOnReading();
    await peer.inbox.until(() => peer.inbox.length >= whole.length);
    assert.ok(peer.inbox.bytes.equals(whole), `receiver ${index} got other bytes`);
  }
}

/** Contract tests for forwarding received bytes without a copy. */
export function passesOn(kind: WireKind): void {
  const sizes = [6, 100, 40, 65_536, 30, 31, 32, 20_000, 6, 6];

  it("gives each receiver of a packet the two bytes that are its own", async () => {
    await using wire = await kind.open();
    await checkPatches(wire, sizes, false);
  });

  it("does so for receivers that are slow to read earlier output", async () => {
    await using wire = await kind.open();
    await checkPatches(wire, sizes, true);
  });

  it("forwards received bytes from the receive buffer, however fast more of them come", async () => {
    await using wire = await kind.open();
    const [source, one, two] = [await wire.connect(), await wire.connect(), await wire.connect()];
    const { turn } = wire;
    let passed = 0;
    source.owner.onBytes = (bytes, start, end) => {
      turn.begin();
      const offset = turn.offsetOf(bytes, start);
      if (offset < 0) {
        fanOut(turn, [one.channel, two.channel], bytes.subarray(start, end));
        return;
      }
      passed += end - start;
      turn.append(one.channel, offset, end - start);
      // Send it as two adjacent parts.
      const half = (end - start) >> 1;
      turn.append(two.channel, offset, half);
      turn.append(two.channel, offset + half, end - start - half);
    };
    const sent = Array.from({ length: 400 }, (_, index) => patterned(1 + ((index * 997) % 9000), index));
    for (const [index, piece] of sent.entries()) {
      source.peer.send(piece);
      if (index % 7 === 0) await turnsOver();
    }
    const whole = Buffer.concat(sent);
    for (const { peer } of [one, two]) {
      await peer.inbox.until(() => peer.inbox.length >= whole.length);
      assert.ok(peer.inbox.bytes.equals(whole));
    }
    // Native transports forward everything without a copy, unless a turn started before the bytes arrived.
    if (wire.sink === null) assert.equal(passed, 0);
    else assert.ok(passed > whole.length / 2, `${passed} of ${whole.length} bytes were passed on`);
  });
}

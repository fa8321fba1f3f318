import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock, type Peer } from "../../foundation/base/mod.ts";
import { fanOut, patterned } from "../../../test/contract/transport/packets.ts";
import { RecordingOwner } from "../../../test/contract/transport/recording-owner.ts";
import { Channel, chunkBytes, Turn } from "../transport/mod.ts";
import { FramedChannel } from "./framed-channel.ts";

/** A channel for which the turn sends, as one of the native transport. */
class Carrier extends Channel {
  override slot = 0;
  readonly waitingBytes = 0;
  readonly written: Buffer[] = [];
  ends = 0;

  protected describePeer(): Peer {
    return { address: "test", port: 0, proxy: null, tls: null, certificate: null, identity: null };
  }

  pause(): void {}
  resume(): void {}
  destroy(): void {}
  afterTurn(): void {}

  end(): void {
    this.ends++;
  }

  write(bytes: Buffer): boolean {
    this.written.push(Buffer.from(bytes));
    return true;
  }
}

/** Channels over WebSockets of one listener, and the turn that writes to them. */
function framedChannels(
  count: number,
  reserveConnectBytes = (_more: number): boolean => true,
): {
  readonly turn: Turn;
  readonly over: () => void;
  readonly carriers: readonly Carrier[];
  readonly channels: readonly FramedChannel[];
} {
  const scheduled: (() => void)[] = [];
  const turn = new Turn(
    () => 0,
    (run) => void scheduled.push(run),
  );
  const limits = { messageBytesMax: 1_000_000, fragmentsMax: 100 };
  const clock = new ManualClock();
  const common = { limits, reserveConnectBytes, frameCalls: null, turn, clock };
  const carriers = Array.from({ length: count }, () => new Carrier());
  const channels = carriers.map((carrier) => new FramedChannel({ ...common, carrier }));
  return { turn, over: () => scheduled.splice(0).forEach((run) => run()), carriers, channels };
}

/** The packet in a frame of its own, with the header of RFC 6455 section 5.2 for its size. */
function frameOf(packet: Buffer): Buffer {
  const size = packet.length;
  const length = [size >>> 24, (size >> 16) & 0xff, (size >> 8) & 0xff, size & 0xff];
  if (size < 126) return Buffer.concat([Buffer.of(0x82, size), packet]);
  if (size < 65_536) return Buffer.concat([Buffer.of(0x82, 126, ...length.slice(2)), packet]);
  return Buffer.concat([Buffer.of(0x82, 127, 0, 0, 0, 0, ...length), packet]);
}

test("each packet leaves in a frame of its own, whatever its size", () => {
  const { turn, over, carriers, channels } = framedChannels(2);
  const packets = [1, 125, 126, 127, 16_384, 65_535, 65_536, 65_537, 300_000, 2].map(patterned);
  for (const packet of packets) fanOut(turn, channels, packet);
  over();
  const expected = Buffer.concat(packets.map(frameOf));
  for (const { written } of carriers) assert.ok(Buffer.concat(written).equals(expected));
});

test("a client that exceeds the CONNECT budget releases its bytes before the carrier reports the close", () => {
  let reserved = 0;
  const [channel] = framedChannels(1, (more) => (reserved += more) <= 10).channels as readonly [FramedChannel];
  const fragment = Buffer.concat([Buffer.of(0x02, 0x80 | 20, 0, 0, 0, 0), Buffer.alloc(20)]);
  channel.onBytes(fragment, 0, fragment.length);
  assert.deepEqual({ isClosing: channel.ending, reserved }, { isClosing: true, reserved: 0 });
});

test("a Close frame follows earlier output, and nothing follows the Close frame", () => {
  const { turn, over, carriers, channels } = framedChannels(1);
  const [channel] = channels as readonly [FramedChannel];
  const packets = [10, 20].map(patterned) as [Buffer, Buffer];
  fanOut(turn, channels, packets[0]);
  // A text frame: 1003, unsupported data.
  channel.onBytes(clientFrame(0x81), 0, 6);
  fanOut(turn, channels, packets[1]);
  over();
  const expected = Buffer.concat([frameOf(packets[0]), Buffer.of(0x88, 2, 0x03, 0xeb)]);
  assert.deepEqual(Buffer.concat(carriers[0]?.written ?? []), expected);
  assert.equal(carriers[0]?.ends, 1);
});

test("each client gets its own messages, even if a turn has more output than fits its memory", () => {
  const { turn, over, carriers, channels } = framedChannels(4);
  // One chunk is left, which has room for the packets and the frames of the first one.
  for (let chunk = 0; chunk < 63; chunk++) turn.reserve(chunkBytes);
  const packets = channels.map((_, index) => patterned(12_000, index));
  for (const [index, channel] of channels.entries()) fanOut(turn, [channel], packets[index] as Buffer);
  over();
  assert.deepEqual(
    carriers.map(({ written }, index) => Buffer.concat(written).equals(frameOf(packets[index] as Buffer))),
    [true, true, true, true],
  );
});

/** A frame from a client, with a mask that changes nothing. */
function clientFrame(first: number, payload: Buffer = Buffer.alloc(0)): Buffer {
  return Buffer.concat([Buffer.of(first, 0x80 | payload.length, 0, 0, 0, 0), payload]);
}

test("a large packet is sent in one frame, a piece at a time, with nothing in between", () => {
  const { turn, over, carriers, channels } = framedChannels(1);
  const [channel] = channels as readonly [FramedChannel];
  const packets = [5_000_000, 100_000, 10].map(patterned);
  const ping = clientFrame(0x89, Buffer.from("there?"));
  const written = carriers[0]?.written ?? [];
  for (const packet of packets) fanOut(turn, channels, packet);
  for (let before = 0; channel.waitingBytes > 0 || before === 0;) {
    channel.onBytes(ping, 0, ping.length);
    over();
    const now = written.reduce((sum, { length }) => sum + length, 0);
    assert.ok(now - before < 1_300_000, `${now - before} bytes in one turn`);
    before = now;
  }
  assert.ok(Buffer.concat(written).equals(Buffer.concat(packets.map(frameOf))));
  channel.onBytes(ping, 0, ping.length);
  assert.equal(written.at(-1)?.toString("latin1"), "\x8a\x06there?");
});

test("a client that closes its WebSocket during a large packet gets no more of it", () => {
  const { turn, over, carriers, channels } = framedChannels(1);
  const [channel] = channels as readonly [FramedChannel];
  fanOut(turn, channels, patterned(5_000_000, 1));
  over();
  const { written = [], ends } = carriers[0] ?? {};
  const before = written.length;
  assert.equal(ends, 0);
  const close = clientFrame(0x88, Buffer.of(0x03, 0xe8));
  channel.onBytes(close, 0, close.length);
  for (let turns = 0; turns < 10; turns++) over();
  assert.deepEqual([written.length, carriers[0]?.ends, channel.waitingBytes], [before, 1, 0]);
});

test("a CONNECT whose last frame is empty is handled when that frame arrives", () => {
  const [channel] = framedChannels(1).channels as readonly [FramedChannel];
  const owner = new RecordingOwner();
  channel.owner = owner;
  const connect = patterned(20, 1);
  const frames = [clientFrame(0x02, connect), clientFrame(0x80)] as const;
  channel.onBytes(frames[0], 0, frames[0].length);
  assert.equal(owner.length, 0);
  channel.onBytes(frames[1], 0, frames[1].length);
  assert.ok(owner.received.equals(connect));
});

test("a client's Close waits for what came before it, as a DISCONNECT that keeps its will back", async () => {
  const { carriers, channels } = framedChannels(1);
  const [channel] = channels as readonly [FramedChannel];
  const owner = new RecordingOwner();
  owner.onReceived = () => channel.pause();
  channel.owner = owner;
  channel.markAdmitted();
  const message = patterned(20, 1);
  const bytes = Buffer.concat([clientFrame(0x82, message), clientFrame(0x88)]);
  channel.onBytes(bytes, 0, bytes.length);
  assert.ok(owner.received.equals(message));
  assert.equal(carriers[0]?.ends, 0);
  channel.resume();
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(carriers[0]?.ends, 1);
});

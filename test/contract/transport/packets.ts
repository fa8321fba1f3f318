import type { Channel } from "../../../src/network/transport/channel.ts";
import { chunkBytes, type Turn, type TurnSink } from "../../../src/network/transport/turn.ts";

/** Returns a byte pattern that is unique to the seed. */
export function patterned(size: number, seed: number): Buffer {
  const bytes = Buffer.allocUnsafe(size);
  let state = Math.imul(seed, 0x9e3779b1) | 1;
  const view = new DataView(bytes.buffer, bytes.byteOffset, size);
  for (let at = 0; at < size;) {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    if (at + 4 <= size) {
      view.setInt32(at, state, true);
      at += 4;
    } else {
      bytes[at++] = state;
    }
  }
  return bytes;
}

/** Sends one packet to all channels the way the broker does: encoded once, appended to each. */
export function fanOut(turn: Turn, channels: readonly Channel[], packet: Buffer): void {
  if (packet.length > chunkBytes) {
    const owned = Buffer.from(packet);
    for (const channel of channels) {
      if (packet.length > 4 * chunkBytes && channel.takesPieces) {
        turn.beginPacket(channel, packet.length);
        turn.appendShared(channel, owned, 0, owned.length);
      } else {
        turn.appendOwned(channel, owned);
      }
    }
    return;
  }
  const offset = turn.reserve(packet.length);
  packet.copy(turn.bytes, turn.at);
  for (const channel of channels) turn.append(channel, offset, packet.length);
}

/** Starts counting the writes to a channel, whether direct or through the sink. */
export function countWrites(channel: Channel, sink: TurnSink | null): { count: number } {
  const counter = { count: 0 };
  const write = channel.write.bind(channel);
  channel.write = (bytes) => {
    counter.count++;
    return write(bytes);
  };
  if (sink === null) return counter;
  const add = sink.add.bind(sink);
  sink.add = (slot, first, total) => {
    if (slot === channel.slot) counter.count++;
    return add(slot, first, total);
  };
  return counter;
}

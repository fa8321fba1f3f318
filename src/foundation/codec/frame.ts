import type { SpareBuffers } from "../base/mod.ts";
import { PacketType, ProtocolError, ReasonCode } from "../protocol/mod.ts";

/**
 * The receiver of framed packets, usually a connection. The parser's state lives in the target's own fields, so that
 * framing needs no extra object per connection.
 */
export interface FrameTarget {
  /** Buffered input: an incomplete packet, or the bytes after the packet at which the target paused. */
  partial: PartialFrame | null;
  /** Largest packet accepted, in bytes, fixed header included (MQTT 5.0 section 3.1.2.11.4). */
  readonly packetSizeMax: number;
  /** A buffer pool for packets that span several reads; null to allocate instead. */
  readonly spare: SpareBuffers | null;
  /**
   * Receives one complete packet: `first` is its first byte, and the body (variable header and payload) is
   * `bytes[start..end)`. The bytes are valid only during the call. Return false to pause; the remaining input is then
   * kept in `partial`.
   */
  onFrame(first: number, bytes: Buffer, start: number, end: number): boolean;
}

/** Bytes buffered between reads. The allocation depends on the bytes received, never on the announced length. */
export class PartialFrame {
  bytes: Buffer;
  length: number;

  constructor({ spare }: Pick<FrameTarget, "spare">, bytes: Buffer, start: number, end: number, total: number) {
    this.length = end - start;
    this.bytes = allocateFor(spare, this.length, total);
    bytes.copy(this.bytes, 0, start, end);
  }

  append({ spare }: Pick<FrameTarget, "spare">, bytes: Buffer, start: number, end: number, total: number): void {
    const length = this.length + (end - start);
    if (length > this.bytes.length) {
      const grown = allocateFor(spare, length, total);
      this.bytes.copy(grown, 0, 0, this.length);
      spare?.give(this.bytes);
      this.bytes = grown;
    }
    bytes.copy(this.bytes, this.length, start, end);
    this.length = length;
  }
}

/** Size from which buffers grow faster, because repeatedly copying a large packet would block the event loop. */
const largeBytes = 64 * 1024;

/**
 * Allocates a multiple of the bytes received, capped at the packet size. A 10 MB packet is copied only while it is
 * under 1 MB, and a client that announces 256 MB but sends 10 bytes costs 20 bytes.
 */
function allocateFor(spare: SpareBuffers | null, length: number, total: number): Buffer {
  const size = Math.max(length, Math.min(total, length * (length < largeBytes ? 2 : 16)));
  return spare === null ? Buffer.allocUnsafeSlow(size) : spare.make(size);
}

const incomplete = 0;

/**
 * Maximum size of packets other than PUBLISH and CONNECT, whose limits are the target's. A SUBSCRIBE of this size has
 * tens of thousands of filters, which is as much as one turn can handle.
 */
const otherSizeMax = 512 * 1024;

/** Maximum size of the packet that begins with the byte `first`. */
function sizeMaxOf(first: number, packetSizeMax: number): number {
  const type = first >> 4;
  const isOther = type !== PacketType.publish && type !== PacketType.connect;
  return isOther ? Math.min(otherSizeMax, packetSizeMax) : packetSizeMax;
}

/**
 * Returns the total length of the packet at `at`, or 0 while its header is incomplete. The size limit is checked before
 * any of the body is buffered.
 * @throws ProtocolError 0x81 for a fifth length byte, 0x95 if the packet exceeds `packetSizeMax` or its type's limit
 */
function packetLength(bytes: Buffer, at: number, end: number, packetSizeMax: number): number {
  let remaining = 0;
  let shift = 0;
  for (let next = at + 1; next < end; next++) {
    const byte = bytes[next] as number;
    remaining |= (byte & 0x7f) << shift;
    if (byte < 0x80) {
      // [MQTT-1.5.5-1] The encoding is the shortest one: no padding with zero bytes.
      if (byte === 0 && shift > 0) {
        throw new ProtocolError(ReasonCode.malformedPacket, "MQTT-1.5.5-1", "the remaining length is not minimal");
      }
      const total = next + 1 - at + remaining;
      // [MQTT-3.2.2-15]
      if (total <= packetSizeMax && total <= otherSizeMax) return total;
      const sizeMax = sizeMaxOf(bytes[at] as number, packetSizeMax);
      if (total <= sizeMax) return total;
      const message = `a packet of ${total} bytes, the maximum is ${sizeMax}`;
      throw new ProtocolError(ReasonCode.packetTooLarge, "MQTT-3.2.2-15", message);
    }
    shift += 7;
    if (shift > 21) {
      throw new ProtocolError(ReasonCode.malformedPacket, "MQTT-1.5.5-1", "the remaining length has a fifth byte");
    }
  }
  return incomplete;
}

/** Start of the body of the packet at `at`, whose header is known to be complete. */
function bodyStart(bytes: Buffer, at: number): number {
  let next = at + 1;
  while ((bytes[next] as number) >= 0x80) next++;
  return next + 1;
}

/** Passes each complete packet to the target. Returns the offset reached, negated if the target paused. */
function frames(target: FrameTarget, bytes: Buffer, start: number, end: number): number {
  let at = start;
  while (at < end) {
    const length = packetLength(bytes, at, end, target.packetSizeMax);
    if (length === incomplete || length > end - at) break;
    const next = at + length;
    if (!target.onFrame(bytes[at] as number, bytes, bodyStart(bytes, at), next)) return -next;
    at = next;
  }
  return at;
}

/** Returns the packet's total size, or the bytes available if its header is incomplete. */
function totalOf(target: FrameTarget, bytes: Buffer, start: number, end: number): number {
  return Math.max(packetLength(bytes, start, end, target.packetSizeMax), end - start);
}

/**
 * Splits received bytes into packets and passes them to a target. If `onFrame` returns false, the remaining bytes are
 * buffered until `resume` is called.
 * @throws ProtocolError from the header or from `onFrame`; the stream cannot be used afterwards
 */
export function parseFrames(target: FrameTarget, bytes: Buffer, start: number, end: number): void {
  const partial = target.partial;
  if (partial === null) {
    const used = frames(target, bytes, start, end);
    const at = Math.abs(used);
    if (at >= end) return;
    const total = used < 0 ? end - at : totalOf(target, bytes, at, end);
    target.partial = new PartialFrame(target, bytes, at, end, total);
    return;
  }
  // Copy only the bytes that complete this packet. The following packets are parsed in place.
  let at = start;
  while (at < end) {
    const length = packetLength(partial.bytes, 0, partial.length, target.packetSizeMax);
    const wanted = length === incomplete ? 1 : length - partial.length;
    const take = Math.min(wanted, end - at);
    partial.append(target, bytes, at, at + take, length);
    at += take;
    if (length === incomplete || take < wanted) continue;
    target.partial = null;
    const whole = partial.bytes;
    const on = target.onFrame(whole[0] as number, whole, bodyStart(whole, 0), length);
    target.spare?.give(whole);
    if (!on) {
      if (at < end) target.partial = new PartialFrame(target, bytes, at, end, end - at);
    } else if (at < end) {
      parseFrames(target, bytes, at, end);
    }
    return;
  }
  // A packet without a body is complete with its second byte.
  finishHeaderOnly(target, partial);
}

function finishHeaderOnly(target: FrameTarget, partial: PartialFrame): void {
  const length = packetLength(partial.bytes, 0, partial.length, target.packetSizeMax);
  if (length === incomplete || length > partial.length) return;
  target.partial = null;
  target.onFrame(partial.bytes[0] as number, partial.bytes, bodyStart(partial.bytes, 0), length);
}

/** True if buffered input continues after its first packet. False if the header of that packet is invalid. */
export function hasSecondPacket({ bytes, length }: PartialFrame): boolean {
  try {
    const first = packetLength(bytes, 0, length, length);
    return first !== incomplete && first < length;
  } catch {
    // The first packet is malformed, or longer than the input.
    return false;
  }
}

/** Passes the buffered packets to `onFrame` without consuming them, until it returns false or one is invalid. */
export function peekFrames(partial: PartialFrame, packetSizeMax: number, onFrame: FrameTarget["onFrame"]): void {
  try {
    frames({ partial, packetSizeMax, spare: null, onFrame }, partial.bytes, 0, partial.length);
  } catch (error) {
    // The parser reports the error when it reaches the packet.
    if (!(error instanceof ProtocolError)) throw error;
  }
}

/** Removes the PINGREQs from buffered input, up to a DISCONNECT or an invalid header. Returns their number. */
export function removePingreqs(partial: PartialFrame): number {
  const { bytes, length: end } = partial;
  let at = 0;
  let kept = 0;
  try {
    while (at < end && bytes[at] !== PacketType.disconnect << 4) {
      const length = packetLength(bytes, at, end, end - at);
      if (length === incomplete) break;
      if (length > 2 || bytes[at] !== PacketType.pingreq << 4) kept += bytes.copy(bytes, kept, at, at + length);
      at += length;
    }
  } catch {
    // The packet is malformed, or longer than the input. The parser handles both cases later.
  }
  if (kept < at) partial.length = kept + bytes.copy(bytes, kept, at, end);
  return (at - kept) / 2;
}

/** Buffers bytes for a paused target without parsing them. */
export function keep(target: FrameTarget, bytes: Buffer, start: number, end: number): void {
  if (start >= end) return;
  if (target.partial === null) target.partial = new PartialFrame(target, bytes, start, end, end - start);
  else target.partial.append(target, bytes, start, end, target.partial.length + end - start);
}

/** Parses the bytes that were buffered while the target was paused. */
export function resume(target: FrameTarget): void {
  const rest = target.partial;
  if (rest === null) return;
  target.partial = null;
  parseFrames(target, rest.bytes, 0, rest.length);
  target.spare?.give(rest.bytes);
}

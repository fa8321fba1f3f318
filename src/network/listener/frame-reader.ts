import type { FrameCalls } from "../transport/mod.ts";

/** Opcodes of RFC 6455 section 5.2. */
export const Opcode = { continuation: 0, text: 1, binary: 2, close: 8, ping: 9, pong: 10 } as const;

/** Close codes of RFC 6455 section 7.4.1. */
export const CloseCode = {
  normal: 1000,
  protocolError: 1002,
  unsupportedData: 1003,
  policyViolation: 1008,
  tooBig: 1009,
} as const;

/** A WebSocket protocol violation by the client. {@link code} is the close code to send. */
export class FrameError extends Error {
  override readonly name = "FrameError";
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

/** Limits on incoming messages. */
export interface FrameLimits {
  /** Maximum message size, over all of its frames. */
  readonly messageBytesMax: number;
  /** Maximum number of frames per message. */
  readonly fragmentsMax: number;
}

/** First byte (1), length (1 to 9), mask (4). */
const headBytesMax = 14;
/** RFC 6455 section 5.5. */
const controlBytesMax = 125;

/** Size above which calling the addon is faster than JavaScript. */
const addonThresholdBytes = 256;

/**
 * An incremental parser for a client's WebSocket frames. Payloads are unmasked and compacted in place, so each read
 * yields one contiguous range of bytes without allocating.
 */
export class FrameReader {
  /** The payload range produced by the last {@link read}. */
  start = 0;
  end = 0;
  /** End of the payload bytes that belong to complete messages. */
  complete = 0;
  /** True if the last {@link read} completed a message, possibly with an empty frame. */
  endsMessage = false;
  /** Payload of the latest ping. The caller responds and resets it to null. */
  ping: Buffer | null = null;
  /** Payload of the client's Close frame. Later input is ignored. */
  close: Buffer | null = null;
  readonly #limits: FrameLimits;
  readonly #calls: FrameCalls | null;
  /** Buffer for an incomplete header. */
  readonly #head = Buffer.allocUnsafe(headBytesMax);
  #headBytes = 0;
  /** Remaining payload bytes of the current frame; -1 while a header is expected. */
  #left = -1;
  #first = 0;
  #mask = 0;
  /** Payload of a control frame that is not complete. */
  #control: Buffer | null = null;
  #messageBytes = 0;
  #fragments = 0;
  /** True while a message is incomplete. */
  #isOpen = false;
  #isFragmented = false;

  /** @param calls the addon's helpers; null to use only JavaScript */
  constructor(limits: FrameLimits, calls: FrameCalls | null = null) {
    this.#limits = limits;
    this.#calls = calls;
  }

  /** True in the middle of a fragmented message. */
  get isAmidFragments(): boolean {
    return this.#isOpen && this.#isFragmented;
  }

  /** @throws FrameError; {@link start} and {@link end} then delimit the valid data before the error */
  read(bytes: Buffer, start: number, end: number): void {
    this.start = start;
    this.end = start;
    this.complete = start;
    this.endsMessage = false;
    let at = start;
    let calls = this.#calls;
    while (at < end && this.close === null) {
      if (this.#left < 0) {
        // Fast path: most clients send unfragmented messages, and under load many arrive in one read.
        if (calls !== null && end - at > addonThresholdBytes && this.#headBytes === 0 && !this.#isOpen) {
          const next = this.#readWhole(calls, bytes, at, end);
          if (next === at) calls = null;
          at = next;
        }
        at = this.#readHead(bytes, at, end);
        if (this.#left < 0) continue;
      }
      const size = Math.min(this.#left, end - at);
      if ((this.#first & 0x08) !== 0) this.#readControl(bytes, at, size);
      else this.end = this.#unmask(bytes, at, size, this.end);
      at += size;
      this.#left -= size;
      if (this.#left === 0) this.#endFrame();
    }
  }

  /** Reads complete, unfragmented messages. Returns the offset of the first other frame. */
  #readWhole({ readFrames, range }: FrameCalls, bytes: Buffer, at: number, end: number): number {
    range[0] = at;
    range[1] = end;
    range[2] = this.end;
    range[3] = this.#limits.messageBytesMax;
    readFrames(bytes, range);
    const next = range[0];
    if (next === at) return at;
    this.end = range[2];
    this.complete = this.end;
    this.endsMessage = true;
    return next;
  }

  /** Reads header bytes and returns the offset reached. {@link #left} stays -1 if the header is incomplete. */
  #readHead(bytes: Buffer, start: number, end: number): number {
    const head = this.#head;
    let at = start;
    while (at < end) {
      head[this.#headBytes++] = bytes[at++] as number;
      if (this.#headBytes >= 2 && this.#headBytes === headSize(head)) {
        this.#headBytes = 0;
        this.#beginFrame();
        break;
      }
    }
    return at;
  }

  #beginFrame(): void {
    const head = this.#head;
    const first = head[0] as number;
    const size = headSize(head);
    const length = lengthOf(head);
    const opcode = first & 0x0f;
    if ((first & 0x70) !== 0) throw protocolError("a reserved bit is set");
    if (((head[1] as number) & 0x80) === 0) throw protocolError("a frame without a mask");
    this.#first = first;
    this.#mask = head.readUInt32BE(size - 4);
    if (opcode >= Opcode.close) {
      if (opcode > Opcode.pong) throw protocolError(`an unknown opcode, ${opcode}`);
      if (first < 0x80 || length > controlBytesMax) throw protocolError("a fragmented or oversized control frame");
      this.#control = Buffer.allocUnsafe(length);
    } else {
      this.#beginData(opcode, length);
    }
    this.#left = length;
    if (length === 0) this.#endFrame();
  }

  #beginData(opcode: number, length: number): void {
    const { messageBytesMax, fragmentsMax } = this.#limits;
    // [MQTT-6.0.0-1]
    if (opcode === Opcode.text) throw new FrameError(CloseCode.unsupportedData, "a text frame");
    if (opcode > Opcode.binary) throw protocolError(`an unknown opcode, ${opcode}`);
    if ((opcode === Opcode.continuation) !== this.#isOpen)
      throw protocolError("an unexpected or missing continuation frame");
    if (!this.#isOpen) this.#messageBytes = this.#fragments = 0;
    this.#isOpen = true;
    this.#isFragmented = this.#first < 0x80 || opcode === Opcode.continuation;
    this.#messageBytes += length;
    if (this.#messageBytes > messageBytesMax) throw new FrameError(CloseCode.tooBig, "a message that is too large");
    if (++this.#fragments > fragmentsMax) throw new FrameError(CloseCode.policyViolation, "too many fragments");
  }

  #endFrame(): void {
    const control = this.#control;
    const opcode = this.#first & 0x0f;
    this.#left = -1;
    this.#control = null;
    if (control === null) {
      this.#isOpen = this.#first < 0x80;
      if (this.#isOpen) return;
      this.complete = this.end;
      this.endsMessage = true;
    } else if (opcode === Opcode.ping) {
      this.ping = control;
    } else if (opcode === Opcode.close) {
      this.close = control;
    }
  }

  #readControl(bytes: Buffer, start: number, size: number): void {
    const control = this.#control as Buffer;
    const at = control.length - this.#left;
    this.#unmask(bytes, start, size, start);
    bytes.copy(control, at, start, start + size);
  }

  /** Unmasks `size` bytes while moving them from `from` to `to`, where `to <= from`. Returns the end offset. */
  #unmask(bytes: Buffer, from: number, size: number, to: number): number {
    const mask = this.#mask;
    const rest = size & 3;
    // Rotate the mask, because the next piece of the frame starts in the middle of it.
    if (rest > 0) this.#mask = (mask << (rest * 8)) | (mask >>> (32 - rest * 8));
    if (this.#calls !== null && size > addonThresholdBytes) {
      const { unmask, range } = this.#calls;
      range[0] = from;
      range[1] = from + size;
      range[2] = to;
      range[3] = mask;
      unmask(bytes, range);
      return to + size;
    }
    const [a, b, c, d] = [mask >>> 24, (mask >>> 16) & 0xff, (mask >>> 8) & 0xff, mask & 0xff];
    const whole = size - rest;
    for (let index = 0; index < whole; index += 4) {
      bytes[to + index] = (bytes[from + index] as number) ^ a;
      bytes[to + index + 1] = (bytes[from + index + 1] as number) ^ b;
      bytes[to + index + 2] = (bytes[from + index + 2] as number) ^ c;
      bytes[to + index + 3] = (bytes[from + index + 3] as number) ^ d;
    }
    if (rest > 0) bytes[to + whole] = (bytes[from + whole] as number) ^ a;
    if (rest > 1) bytes[to + whole + 1] = (bytes[from + whole + 1] as number) ^ b;
    if (rest > 2) bytes[to + whole + 2] = (bytes[from + whole + 2] as number) ^ c;
    return to + size;
  }
}

function headSize(head: Buffer): number {
  const length = (head[1] as number) & 0x7f;
  const lengthBytes = length < 126 ? 1 : length === 126 ? 3 : 9;
  return 1 + lengthBytes + 4;
}

function lengthOf(head: Buffer): number {
  const length = (head[1] as number) & 0x7f;
  if (length < 126) return length;
  if (length === 126) return head.readUInt16BE(2);
  return head.readUInt32BE(2) * 0x1_0000_0000 + head.readUInt32BE(6);
}

function protocolError(what: string): FrameError {
  return new FrameError(CloseCode.protocolError, what);
}

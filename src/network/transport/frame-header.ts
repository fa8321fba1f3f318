/** RFC 6455 section 5.2: the FIN bit and the binary opcode. */
const wholeBinary = 0x82;

/** Returns the header size of a WebSocket frame with `length` payload bytes. */
export function frameHeaderSize(length: number): number {
  if (length < 126) return 2;
  return length < 0x10000 ? 4 : 10;
}

/** Writes a frame header. Returns the end offset. */
export function writeFrameHeader(frames: Buffer, at: number, length: number): number {
  frames[at] = wholeBinary;
  const size = frameHeaderSize(length);
  if (size === 2) {
    frames[at + 1] = length;
  } else if (size === 4) {
    frames[at + 1] = 126;
    frames.writeUInt16BE(length, at + 2);
  } else {
    frames[at + 1] = 127;
    frames.writeUInt32BE(0, at + 2);
    frames.writeUInt32BE(length, at + 6);
  }
  return at + size;
}

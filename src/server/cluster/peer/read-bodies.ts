import type { Duplex } from "node:stream";

/** Header size: the body length (4) and one more byte, which precedes the length in gRPC and follows it in a frame. */
export const headBytes = 5;

/** The framing of a stream. */
export interface BodyLayout {
  /** Offset of the length field in the header. */
  readonly lengthAt: 0 | 1;
  /** Returns the size limit of the next body. A larger body destroys the stream. */
  readonly bytesMax: () => number;
}

/**
 * Reads length-prefixed bodies. Each body gets its own buffer, so that it can be transferred to another thread.
 * @param onBody called for each body. The header buffer is reused.
 */
export function readBodies(
  stream: Duplex,
  { lengthAt, bytesMax }: BodyLayout,
  onBody: (body: Buffer<ArrayBuffer>, head: Buffer) => void,
): void {
  const head = Buffer.alloc(headBytes);
  let headUsed = 0;
  let body: Buffer<ArrayBuffer> | null = null;
  let bodyUsed = 0;
  stream.on("data", (chunk: Buffer) => {
    let at = 0;
    while (at < chunk.length || body?.length === bodyUsed) {
      if (body === null) {
        const copied = chunk.copy(head, headUsed, at);
        headUsed += copied;
        at += copied;
        if (headUsed < headBytes) return;
        const length = head.readUInt32BE(lengthAt);
        if (length > bytesMax()) return void stream.destroy();
        body = Buffer.allocUnsafeSlow(length);
        bodyUsed = 0;
      }
      const copied = chunk.copy(body, bodyUsed, at);
      bodyUsed += copied;
      at += copied;
      if (bodyUsed < body.length) return;
      const whole = body;
      body = null;
      headUsed = 0;
      onBody(whole, head);
    }
  });
}

/** What a byte stream consists of: MQTT packets, or a server's WebSocket frames after its HTTP response. */
export type Framing = "mqtt" | "websocket";

/**
 * Finds where the packets of an outgoing stream end, however the stream is divided into writes. TLS needs the
 * boundaries for two kinds of clients:
 *
 * - Paho Python in an external event loop, as in Home Assistant, reads one packet each time its socket is readable.
 *   Further packets in the same record are no longer in the socket. So the last packet of a write gets its own record,
 *   which keeps the socket readable until the client has read all earlier packets.
 * - A small device must buffer a whole record. So packets share a record only up to a small size.
 */
export class PacketBoundaries {
  /** The size of the current packet with its header; while the header is incomplete, the bytes seen so far. */
  packetBytes = 0;
  readonly #isMqtt: boolean;
  /** Length bytes that may still follow in the current header; 0 after the header. */
  #lengthBytes = 0;
  /** Bytes of the current packet's body that have not been seen yet. */
  #bodyBytes = 0;

  constructor(framing: Framing) {
    this.#isMqtt = framing === "mqtt";
  }

  /** Consumes `bytes[start..end)` (not empty) up to the end of the current packet. Returns where it stopped. */
  next(bytes: Buffer, start: number, end: number): number {
    let at = start;
    if (this.#lengthBytes === 0 && this.#bodyBytes === 0) {
      // Each of the broker's frames has the FIN bit, which the text of an HTTP response lacks.
      if (!this.#isMqtt && (bytes[at] as number) < 0x80) return end;
      at++;
      this.packetBytes = 1;
      this.#lengthBytes = 4;
    }
    while (this.#lengthBytes > 0) {
      if (at === end) return end;
      if (this.#isMqtt) this.#readRemainingLength(bytes[at++] as number);
      else this.#readFrameLength(bytes[at++] as number);
      this.packetBytes += this.#lengthBytes === 0 ? 1 + this.#bodyBytes : 1;
    }
    const taken = Math.min(this.#bodyBytes, end - at);
    this.#bodyBytes -= taken;
    return at + taken;
  }

  /** MQTT 5.0 section 1.5.5. */
  #readRemainingLength(byte: number): void {
    this.#bodyBytes |= (byte & 0x7f) << (7 * (this.packetBytes - 1));
    this.#lengthBytes = byte < 0x80 ? 0 : this.#lengthBytes - 1;
  }

  /** RFC 6455 section 5.2. */
  #readFrameLength(byte: number): void {
    if (this.packetBytes > 1) {
      this.#bodyBytes = this.#bodyBytes * 256 + byte;
      this.#lengthBytes--;
    } else if (byte < 126) {
      this.#bodyBytes = byte;
      this.#lengthBytes = 0;
    } else {
      this.#lengthBytes = byte === 126 ? 2 : 8;
    }
  }
}

import type { Socket } from "node:net";
import type { FrameEncoding, Protocol } from "../lifecycle/protocol.ts";
import { Frame, frameHead } from "./frame.ts";

/** One TCP connection of a `NodeLink`, with the wire versions that its two ends have announced. */
export class LinkConnection {
  readonly socket: Socket;
  readonly #protocol: Protocol;
  /** Null before the first versioned frame. */
  #outgoing: { readonly version: number; readonly encoding: FrameEncoding } | null = null;
  #incoming: FrameEncoding | null = null;

  constructor(socket: Socket, protocol: Protocol) {
    this.socket = socket;
    this.#protocol = protocol;
  }

  write(head: Buffer, body: Uint8Array | null): void {
    const { socket } = this;
    socket.cork();
    if (head[4] === Frame.taken) socket.write(head);
    else this.#encoding().write(head, body, socket);
    process.nextTick(() => socket.uncork());
  }

  /** Returns the newest form of a received body. Returns null for a version frame, and for an unsupported version. */
  read(kind: Frame, body: Buffer<ArrayBuffer>): Buffer<ArrayBuffer> | null {
    if (kind === Frame.version) this.#incoming = this.#protocol.frameEncoding(body.readUInt16BE(0));
    if (this.#incoming !== null) return kind === Frame.version ? null : this.#incoming.read(kind, body);
    // Never guess at an unsupported version. One of the two nodes is about to notice that it cannot be a member.
    this.socket.destroy();
    return null;
  }

  /** Returns the encoding of the cluster's wire version, and announces the version if it is new on this connection. */
  #encoding(): FrameEncoding {
    const { wire: version } = this.#protocol.versions;
    if (this.#outgoing?.version !== version) {
      this.#outgoing = { version, encoding: this.#protocol.frameEncoding(version) as FrameEncoding };
      const announcement = frameHead(Frame.version, 2, 0);
      announcement.writeUInt16BE(version, announcement.length - 2);
      this.socket.write(announcement);
    }
    return this.#outgoing.encoding;
  }
}

import { Duplex } from "node:stream";
import { type Channel, type ChannelOwner, copyOf } from "../transport/mod.ts";
import type { PendingHandshake } from "./pending-handshakes.ts";

/** Adapts a channel to a Duplex stream while a Node.js server handles the handshake. */
export class ChannelStream extends Duplex implements ChannelOwner {
  readonly #channel: Channel;
  readonly #handshake: PendingHandshake;
  #hasLeft = false;

  constructor(channel: Channel, handshake: PendingHandshake) {
    super();
    this.#channel = channel;
    this.#handshake = handshake;
  }

  /** Detaches from the channel so that it can get a new owner. Returns the unread input. */
  leave(): Buffer[] {
    this.#hasLeft = true;
    this.removeAllListeners();
    this.pause();
    const unread: Buffer[] = [];
    for (let bytes = this.read() as Buffer | null; bytes !== null; bytes = this.read() as Buffer | null) {
      unread.push(bytes);
    }
    this.#channel.resume();
    return unread;
  }

  override _read(): void {
    if (!this.#hasLeft) this.#channel.resume();
  }

  override _write(bytes: Buffer, _encoding: BufferEncoding, done: () => void): void {
    this.#channel.write(bytes);
    done();
  }

  override _final(done: () => void): void {
    if (!this.#hasLeft) this.#channel.end();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    if (!this.#hasLeft) this.#channel.destroy();
    done(error);
  }

  onBytes(bytes: Buffer, start: number, end: number): void {
    if (this.destroyed || this.writableEnded) return;
    if (!this.push(copyOf(bytes.subarray(start, end)))) this.#channel.pause();
  }

  onDrained(): void {}

  onEnded(): void {
    this.push(null);
  }

  onClosed(): void {
    this.#handshake.over();
    this.destroy();
  }
}

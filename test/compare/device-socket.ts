import { Socket } from "node:net";
import { sleep } from "../soak/wait.ts";

/** The connection of a device, which may be slow in the direction of the device. */
export class DeviceSocket extends Socket {
  readonly #bytesPerSecond: number;
  readonly #onPart: () => void;
  #delivered: Promise<void> = Promise.resolve();

  /** @param onPart called when a part of a long transfer has crossed a slow link */
  constructor(bytesPerSecond: number, onPart: () => void) {
    super();
    this.#bytesPerSecond = bytesPerSecond;
    this.#onPart = onPart;
  }

  /**
   * MQTT.js writes each field separately, and a turn of the event loop sends only about 1,000 pieces. All clients share
   * one event loop, so on a busy machine a fast publisher would fall behind its own pings.
   */
  override _writev(pieces: { chunk: Buffer | string }[], done: (error?: Error | null) => void): void {
    this._write(Buffer.concat(pieces.map(({ chunk }) => Buffer.from(chunk))), "buffer" as BufferEncoding, done);
  }

  /** Takes no more bytes from the kernel until the earlier bytes have crossed the link. */
  override _read(size: number): void {
    void this.#delivered.then(() => super._read(size));
  }

  override push(chunk: Buffer | null): boolean {
    if (this.#bytesPerSecond === Infinity) return super.push(chunk);
    this.#delivered = this.#delivered.then(() => (chunk === null ? void super.push(null) : this.#trickle(chunk)));
    return false;
  }

  async #trickle(chunk: Buffer): Promise<void> {
    for (let at = 0; at < chunk.length && !this.destroyed; at += this.#bytesPerSecond) {
      const part = chunk.subarray(at, at + this.#bytesPerSecond);
      await sleep(part.length / this.#bytesPerSecond);
      if (at > 0) this.#onPart();
      super.push(part);
    }
  }
}

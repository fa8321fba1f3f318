// MQTT over a duplex stream of the embedding application.

import { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { TLSSocket } from "node:tls";
import { errorSummary, type Peer, runImmediately, type UpgradeRequest } from "../../foundation/base/mod.ts";
import { type Accept, Channel, copyOf, endpointOf, type Turn } from "../transport/mod.ts";
import { readCertificate } from "./certificate.ts";

/** The request that a stream has come from. Its socket, if any, has the client's address. */
export type StreamRequest = UpgradeRequest & { readonly socket?: unknown };

/**
 * Unlike a socket, a stream may keep the buffers that it gets, and may run the application's code during any call. So
 * the channel copies its output, and uses the stream only outside the broker's own work.
 */
export class StreamChannel extends Channel {
  readonly #stream: Duplex;
  readonly #socket: unknown;
  readonly #turn: Turn;
  #unsentBytes = 0;
  #input: "open" | "ended" | "reported" = "open";
  #isPaused = false;
  #isClosed = false;

  constructor(stream: Duplex, request: StreamRequest | undefined, turn: Turn) {
    super();
    this.#stream = stream;
    this.#socket = request?.socket ?? stream;
    this.#turn = turn;
    this.upgrade = request ?? null;
  }

  /** Passes the channel to `accept`, and destroys the stream if it is rejected. */
  open(accept: Accept): void {
    const stream = this.#stream;
    // A closed socket no longer has an address.
    this.setPeer(this.describePeer());
    const owner = stream.destroyed ? null : accept(this);
    if (owner === null) return void stream.destroy();
    this.owner = owner;
    if (stream instanceof Socket) stream.setNoDelay();
    stream.on("readable", () => this.#later(() => this.#read()));
    stream.on("end", () => {
      this.#input = "ended";
      this.#later(() => this.#read());
    });
    stream.on("error", (error) => this.#close(errorSummary(error)));
    stream.on("close", () => this.#close(null));
    this.#later(() => this.#read());
  }

  get waitingBytes(): number {
    return this.#unsentBytes + this.largeBytes;
  }

  protected describePeer(): Peer {
    const socket = this.#socket;
    const endpoint = socket instanceof Socket ? endpointOf(socket, false) : { address: "unknown", port: 0 };
    const plain = { ...endpoint, proxy: null, tls: null, certificate: null, identity: null };
    if (!(socket instanceof TLSSocket)) return plain;
    const serverName = typeof socket.servername === "string" ? socket.servername : null;
    const verified = socket.authorized ? socket.getPeerX509Certificate() : undefined;
    const certificate = verified === undefined ? null : readCertificate(verified);
    return { ...plain, tls: { version: socket.getProtocol(), serverName }, certificate };
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    runImmediately(() => this.#later(() => this.#read()));
  }

  end(): void {
    if (this.ending) return;
    this.ending = true;
    this.resume();
    if (this.outFirst < 0) this.#turn.visit(this);
  }

  destroy(): void {
    this.#close(null);
  }

  write(bytes: Buffer): boolean {
    const copy = copyOf(bytes);
    const { length } = copy;
    this.#unsentBytes += length;
    this.#later(() => {
      if (this.#stream.writable) this.#stream.write(copy, () => this.#later(() => this.#sent(length)));
    });
    return true;
  }

  afterTurn(): void {
    if (this.ending) this.#later(() => this.#stream.end());
  }

  #sent(length: number): void {
    this.#unsentBytes -= length;
    if (this.#unsentBytes === 0) this.notifyDrained();
  }

  #read(): void {
    while (!this.#isPaused) {
      const chunk: unknown = this.#stream.read();
      if (chunk === null) break;
      if (!ArrayBuffer.isView(chunk)) return this.#close("the stream must deliver bytes, without an encoding");
      if (this.ending) continue;
      this.owner.onBytes(Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength), 0, chunk.byteLength);
      this.#turn.inputDone();
    }
    if (this.#isPaused || this.#input !== "ended") return;
    this.#input = "reported";
    this.owner.onEnded();
  }

  #later(step: () => void): void {
    Promise.resolve()
      .then(() => (this.#isClosed ? undefined : step()))
      .catch((error: unknown) => this.#close(errorSummary(error)));
  }

  /** Does not wait for the stream's `close` event, which is optional. */
  #close(cause: string | null): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.ending = true;
    runImmediately(() => {
      this.#stream.destroy();
      this.large = null;
      this.owner.onClosed(cause);
    });
  }
}

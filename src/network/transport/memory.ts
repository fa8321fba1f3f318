import { type Peer, runImmediately } from "../../foundation/base/mod.ts";
import type { Accept, ListeningSocket } from "./listening-socket.ts";
import { Channel, type ChannelOwner, drainReportedAbove } from "./channel.ts";
import type { Turn } from "./turn.ts";

/** The client's end of an in-memory stream. */
export interface MemoryPeer {
  /** Called once for each write by the server. Set it before the first turn ends. */
  onBytes: (bytes: Buffer) => void;
  /** The server has closed its direction, or destroyed the stream. */
  onClosed: () => void;
  /** Called when the server has read the bytes of one `send`. */
  onRead?: () => void;
  /** Sends bytes to the server. They are always delivered asynchronously. */
  send(bytes: Uint8Array): void;
  /** While true, the server's output is buffered, as if the peer were not reading. */
  stalled: boolean;
  /** Clears `stalled` and delivers the buffered output. */
  drain(): void;
  /** Closes the peer's direction (FIN). */
  end(): void;
  /** Breaks the stream (RST). */
  destroy(): void;
}

/** An in-memory listener for embedding and tests. {@link connect} returns the client's end. */
export class MemoryListener implements ListeningSocket {
  readonly address = "memory";
  readonly port = 0;
  readonly #turn: Turn;
  readonly #accept: Accept;
  #count = 0;
  #open = true;

  constructor(turn: Turn, accept: Accept) {
    this.#turn = turn;
    this.#accept = accept;
  }

  /** Opens a stream to the server. Returns null if the server rejects it. */
  connect(address = "memory"): MemoryPeer | null {
    if (!this.#open) return null;
    const channel = new MemoryChannel(++this.#count, this.#turn, address);
    const owner = this.#accept(channel);
    if (owner === null) return null;
    channel.owner = owner;
    return channel.client;
  }

  close(): Promise<void> {
    this.#open = false;
    return Promise.resolve();
  }
}

class MemoryChannel extends Channel {
  readonly client: MemoryPeer;
  readonly #number: number;
  readonly #address: string;
  readonly #turn: Turn;
  readonly #toServer: Buffer[] = [];
  #toPeer: Buffer[] = [];
  #waitingBytes = 0;
  #congested = false;
  #drains = 0;
  #paused = false;
  #peerEnded = false;
  #endReported = false;
  /** True once the peer has been notified of the end of the stream. */
  #finished = false;
  #destroyed = false;
  #closed = false;

  constructor(number: number, turn: Turn, address: string) {
    super();
    this.#address = address;
    this.#number = number;
    this.#turn = turn;
    this.client = {
      onBytes: () => {},
      onClosed: () => {},
      stalled: false,
      send: (bytes) => {
        this.#toServer.push(Buffer.from(bytes));
        this.#later(() => this.#deliver());
      },
      drain: () => this.#drain(),
      end: () => {
        this.#peerEnded = true;
        this.#later(() => this.#deliver());
      },
      destroy: () => this.#later(() => this.#close("ECONNRESET")),
    };
  }

  get waitingBytes(): number {
    return this.#waitingBytes + this.largeBytes;
  }

  protected describePeer(): Peer {
    const nothing = { proxy: null, tls: null, certificate: null, identity: null };
    return { address: this.#address, port: this.#number, ...nothing };
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    this.#later(() => this.#deliver());
  }

  end(): void {
    if (this.ending) return;
    this.ending = true;
    this.resume();
    if (this.outFirst < 0) this.#turn.visit(this);
  }

  destroy(): void {
    this.ending = true;
    this.#destroyed = true;
    this.#later(() => this.#close(null));
  }

  write(bytes: Buffer): boolean {
    if (this.#destroyed || this.#closed) return true;
    const copy = Buffer.from(bytes);
    if (this.client.stalled || this.#toPeer.length > 0) {
      this.#toPeer.push(copy);
      this.#waitingBytes += copy.length;
      if (this.#waitingBytes > drainReportedAbove) this.#congested = true;
    } else {
      this.#later(() => this.client.onBytes(copy));
    }
    return true;
  }

  afterTurn(): void {
    if (!this.ending || this.#destroyed || this.waitingBytes > 0 || this.outFirst >= 0) return;
    // Deferred, so that the tasks that deliver earlier writes run first.
    this.#later(() => {
      this.#finish();
      if (this.#peerEnded && this.#toServer.length === 0) this.#close(null);
    });
  }

  #drain(): void {
    this.client.stalled = false;
    const drain = ++this.#drains;
    // Only the last drain runs. An earlier drain would overtake writes that are already scheduled.
    this.#later(() => {
      if (drain === this.#drains && !this.client.stalled && !this.#closed) this.#handOver();
    });
  }

  #handOver(): void {
    const waiting = this.#toPeer;
    this.#toPeer = [];
    this.#waitingBytes = 0;
    for (const bytes of waiting) this.client.onBytes(bytes);
    this.afterTurn();
    if (!this.#congested) return;
    this.#congested = false;
    this.notifyDrained();
  }

  #deliver(): void {
    while (!this.#paused && !this.#closed && this.#toServer.length > 0) {
      const bytes = this.#toServer.shift() as Buffer;
      if (!this.ending) this.owner.onBytes(bytes, 0, bytes.length);
      this.client.onRead?.();
    }
    // Like a socket, a paused channel does not see the end of the stream.
    if (!this.#peerEnded || this.#paused || this.#toServer.length > 0 || this.#closed) return;
    if (this.ending) {
      // Close only after all output has been sent.
      if (this.#finished) this.#close(null);
    } else if (!this.#endReported) {
      this.#endReported = true;
      this.owner.onEnded();
    }
  }

  #close(cause: string | null): void {
    if (this.#closed) return;
    this.#closed = true;
    this.ending = true;
    this.large = null;
    const owner: ChannelOwner = this.owner;
    owner.onClosed(cause);
    this.#finish();
  }

  #finish(): void {
    if (this.#finished) return;
    this.#finished = true;
    this.client.onClosed();
  }

  /** Defers a callback, so that neither side is ever called re-entrantly. */
  #later(run: () => void): void {
    runImmediately(run);
  }
}

import type { Socket } from "node:net";

/**
 * Reserves `more` bytes for an unauthenticated client, or releases them if negative. `all` is the client's total
 * including `more`. Returns false if a limit is exceeded.
 */
export type ReserveConnectBytes = (more: number, all: number) => boolean;

/**
 * Accounts for the bytes from an unauthenticated client that `ws` has buffered. The library keeps a message's
 * fragments, and the chunks that contain them, until the message is complete.
 */
export class PendingConnectBytes {
  readonly #socket: Socket;
  readonly #reserve: ReserveConnectBytes;
  readonly #refuse: () => void;
  #bytes = 0;

  constructor(socket: Socket, reserve: ReserveConnectBytes, refuse: () => void) {
    this.#socket = socket;
    this.#reserve = reserve;
    this.#refuse = refuse;
    // Run before `ws`, which may emit the message synchronously.
    socket.prependListener("data", this.#received);
  }

  readonly #received = (chunk: Buffer): void => {
    this.#bytes += chunk.length;
    if (!this.#reserve(chunk.length, this.#bytes)) this.#refuse();
  };

  /** Releases bytes that were passed on. Their new owner accounts for them. */
  leave(bytes: number): void {
    const known = Math.min(bytes, this.#bytes);
    this.#bytes -= known;
    this.#reserve(-known, this.#bytes);
  }

  /** Stops accounting, because the client has been accepted or has disconnected. */
  end(): void {
    this.#socket.off("data", this.#received);
    this.leave(this.#bytes);
  }
}

import type { ConnectionSettings } from "../settings.ts";

/** A client with an output backlog. */
interface Borrower {
  /** Bytes that wait to be sent to it. */
  readonly outputBytes: number;
}

/** Options of {@link OutputReserve}. */
export interface ReserveOptions {
  /** Read on each use, because the settings can change at run time. */
  readonly settings: Pick<ConnectionSettings, "outputBytesMax" | "outputBurstBytesMax">;
  /** Monotonic milliseconds of this turn. */
  readonly now: () => number;
}

/**
 * A shared memory pool for bursts of QoS 0 messages. A client may use as much as remains free (dynamic thresholds,
 * Choudhury and Hahne 1998). A single client gets half of the pool, and a thousand stalled clients get about a
 * thousandth each.
 */
export class OutputReserve {
  readonly #options: ReserveOptions;
  readonly #lent = new Map<Borrower, number>();
  #sum = 0;
  #refreshedAt = -1;

  constructor(options: ReserveOptions) {
    this.#options = options;
  }

  /** The bytes that all clients have borrowed and not sent yet. */
  get lentBytes(): number {
    const now = this.#options.now();
    // Clients may have drained their backlogs since their usage was last updated.
    if (now !== this.#refreshedAt) for (const borrower of this.#lent.keys()) this.#updateUsage(borrower);
    this.#refreshedAt = now;
    return this.#sum;
  }

  /** Returns the bytes that a client has borrowed. */
  lentTo(client: Borrower): number {
    return this.#lent.get(client) ?? 0;
  }

  /** Returns true if a client whose own output buffer is full may buffer one more message. */
  lend(client: Borrower): boolean {
    this.#updateUsage(client);
    const sumMax = this.#options.settings.outputBurstBytesMax - this.lentTo(client);
    return this.#sum <= sumMax || this.lentBytes <= sumMax;
  }

  /** Releases the share of a disconnected client. */
  forget(client: Borrower): void {
    this.#sum -= this.lentTo(client);
    this.#lent.delete(client);
  }

  #updateUsage(client: Borrower): void {
    const bytes = Math.max(0, client.outputBytes - this.#options.settings.outputBytesMax);
    this.#sum += bytes - this.lentTo(client);
    if (bytes > 0) this.#lent.set(client, bytes);
    else this.#lent.delete(client);
  }
}

/** The unsettled wills of one client. */
interface Unsettled {
  count: number;
  /** Null while no PUBLISH waits. */
  waiting: PromiseWithResolvers<void> | null;
}

/** Counts the unsettled wills of each client, on any shard. The client's later connections publish after them. */
export class WillGate {
  readonly #clients = new Map<string, Unsettled>();

  isClosed(clientId: string): boolean {
    return this.#clients.size > 0 && this.#clients.has(clientId);
  }

  /** Adds an unsettled will. */
  close(clientId: string): void {
    const known = this.#clients.get(clientId);
    if (known === undefined) this.#clients.set(clientId, { count: 1, waiting: null });
    else known.count++;
  }

  /** Removes a will that has settled or was discarded. */
  open(clientId: string): void {
    const known = this.#clients.get(clientId);
    if (known === undefined || --known.count > 0) return;
    this.#clients.delete(clientId);
    known.waiting?.resolve();
  }

  /** Resolves when the caller should check the gate again. Returns null if the gate is open. */
  changed(clientId: string): Promise<void> | null {
    const known = this.#clients.get(clientId);
    return known === undefined ? null : (known.waiting ??= Promise.withResolvers<void>()).promise;
  }

  /** Resolves all promises of {@link changed}. */
  wake(): void {
    for (const known of this.#clients.values()) {
      known.waiting?.resolve();
      known.waiting = null;
    }
  }
}

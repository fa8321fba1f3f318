/** If no application asks, the counts start again at this many topics. */
const topicsMax = 1024;

/** Counts the copies of the server's messages that subscribers have lost, for a `publish` call that cannot see them. */
export class ServerLosses {
  readonly #counts = new Map<string, number>();

  note(topic: string): void {
    if (this.#counts.size === topicsMax && !this.#counts.has(topic)) this.#counts.clear();
    this.#counts.set(topic, (this.#counts.get(topic) ?? 0) + 1);
  }

  /** Returns the losses since the last call for this topic. */
  take(topic: string): number {
    const count = this.#counts.get(topic) ?? 0;
    this.#counts.delete(topic);
    return count;
  }
}

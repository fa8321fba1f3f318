/** A broker's state: `stopping` after `stop` is called, `stopped` after it has resolved. */
export type BrokerState = "running" | "stopping" | "stopped";

/** Runs a graceful shutdown once and tracks its state. */
export class Lifetime {
  readonly #end: () => Promise<void>;
  #state: BrokerState = "running";
  #ending: Promise<void> | null = null;

  constructor(end: () => Promise<void>) {
    this.#end = end;
  }

  get state(): BrokerState {
    return this.#state;
  }

  /** A second call waits for the first. */
  end(): Promise<void> {
    return (this.#ending ??= this.#stop());
  }

  async #stop(): Promise<void> {
    this.#state = "stopping";
    await this.#end();
    this.#state = "stopped";
  }
}

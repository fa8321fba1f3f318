/** Waits for what becomes true by something that happens and is told. */
export class Changes {
  readonly #looks = new Set<() => void>();
  readonly #patienceSeconds: number;

  /** @param patienceSeconds that anything may take, beside whatever else this machine does */
  constructor(patienceSeconds: number) {
    this.#patienceSeconds = patienceSeconds;
  }

  /** Something has happened. */
  tell(): void {
    for (const look of this.#looks) look();
  }

  /**
   * Resolves when it is so.
   * @param what is waited for, for the error where it does not come
   */
  async until(isSo: () => boolean, what: () => string): Promise<void> {
    if (isSo()) return;
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const look = (): void => {
      if (isSo()) resolve();
    };
    const late = setTimeout(() => {
      reject(this.#late(what));
    }, this.#patienceSeconds * 1000);
    this.#looks.add(look);
    try {
      await promise;
    } finally {
      clearTimeout(late);
      this.#looks.delete(look);
    }
  }

  /**
   * Tries something until it answers other than null.
   * @param what is tried, for the error where it never does
   */
  async attempts<T>(attempt: () => Promise<T | null>, what: () => string): Promise<T> {
    for (const since = performance.now(); ;) {
      const found = await attempt();
      if (found !== null) return found;
      if (performance.now() - since > this.#patienceSeconds * 1000) throw this.#late(what);
      await pause();
    }
  }

  #late(what: () => string): Error {
    return new Error(`${what()}: not within ${this.#patienceSeconds} s`);
  }
}

/** Milliseconds between two attempts. */
const againMilliseconds = 100;

function pause(): Promise<void> {
  return new Promise((resolve) => void setTimeout(resolve, againMilliseconds));
}

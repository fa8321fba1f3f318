/** Work that its owner awaits when it stops, although the caller that started it may have gone. */
export class RunningWork {
  readonly #promises = new Set<Promise<unknown>>();

  /** Returns `work`. Its caller still has to handle a rejection. */
  track<Result>(work: Promise<Result>): Promise<Result> {
    const forget = (): void => void this.#promises.delete(work);
    this.#promises.add(work);
    work.then(forget, forget);
    return work;
  }

  /** Resolves when the work that is running now has succeeded or failed. */
  async ended(): Promise<void> {
    await Promise.allSettled(this.#promises);
  }
}

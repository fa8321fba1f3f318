/** Reads files in order, prefetching the next file while the caller processes the current one. */
export class ReadAhead<Content> {
  readonly #paths: readonly string[];
  readonly #read: (path: string) => Promise<Content>;
  #index = 0;
  #ahead: Promise<Content> | null = null;

  constructor(paths: readonly string[], read: (path: string) => Promise<Content>) {
    this.#paths = paths;
    this.#read = read;
  }

  /** Returns the next file, or null at the end. Rejects if the file cannot be read. */
  async next(): Promise<{ readonly path: string; readonly content: Content } | null> {
    const [path, following] = [this.#paths[this.#index], this.#paths[++this.#index]];
    if (path === undefined) return null;
    const reading = this.#ahead ?? this.#read(path);
    this.#ahead = following === undefined ? null : this.#read(following);
    void this.#ahead?.catch(() => {
      // The next call reports the error, if there is a next call.
    });
    return { path, content: await reading };
  }
}

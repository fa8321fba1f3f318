/** Gives the contents of files in their order, and reads the next one while the caller works on the last. */
export class ReadAhead<Content> {
  readonly #paths: readonly string[];
  readonly #read: (path: string) => Promise<Content>;
  #index = 0;
  #ahead: Promise<Content> | null = null;

  constructor(paths: readonly string[], read: (path: string) => Promise<Content>) {
    this.#paths = paths;
    this.#read = read;
  }

  /** The next file; null: there are no more. Rejects if this one cannot be read. */
  async next(): Promise<{ readonly path: string; readonly content: Content } | null> {
    const [path, following] = [this.#paths[this.#index], this.#paths[++this.#index]];
    if (path === undefined) return null;
    const reading = this.#ahead ?? this.#read(path);
    this.#ahead = following === undefined ? null : this.#read(following);
    void this.#ahead?.catch(() => {
      // Who asks for that file hears of it, and perhaps nobody does.
    });
    return { path, content: await reading };
  }
}

/** A text that all nodes read, and replace by compare-and-swap. */
export interface SharedDocument {
  /** Returns null for the text if the document does not exist. */
  read(): Promise<{ readonly text: string | null; readonly version: string }>;
  /** Returns false, and changes nothing, if the document no longer has that version. */
  replace(version: string, text: string): Promise<boolean>;
  /** The names of the other running nodes. */
  peers(): readonly string[];
}

/** The document of a standalone broker. */
export class MemoryDocument implements SharedDocument {
  #text: string | null = null;
  #version = 0;

  read(): ReturnType<SharedDocument["read"]> {
    return Promise.resolve({ text: this.#text, version: String(this.#version) });
  }

  replace(version: string, text: string): Promise<boolean> {
    if (version !== String(this.#version)) return Promise.resolve(false);
    this.#text = text;
    this.#version++;
    return Promise.resolve(true);
  }

  peers(): readonly string[] {
    return [];
  }
}

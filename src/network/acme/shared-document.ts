import type { SharedText } from "../../foundation/base/mod.ts";

/** The state of a certificate, which all nodes share. */
export interface SharedDocument extends SharedText {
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

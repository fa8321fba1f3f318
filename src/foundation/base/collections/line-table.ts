import { bytesOf, lineAt, type LinedText, type TextLine } from "../files/text-file.ts";

/** An entry is the line's offset, its line number, and the offset of its heading. */
const entryLength = 3;
const firstEntries = 64;
const none = 0xffff_ffff;

/**
 * An index of lines in a text, which are decoded again on demand. Like `HashedNumbers`, it has no per-entry objects.
 */
export class LineTable {
  readonly #text: Buffer;
  #entries = new Uint32Array(firstEntries * entryLength);
  #used = 0;

  constructor(text: LinedText) {
    this.#text = bytesOf(text);
  }

  get size(): number {
    return this.#used / entryLength;
  }

  /**
   * Adds a line of the text and returns its index.
   *
   * @param heading an earlier line that applies to this line
   */
  add(line: TextLine, heading: TextLine | null = null): number {
    if (this.#used === this.#entries.length) {
      const entries = new Uint32Array(this.#entries.length * 2);
      entries.set(this.#entries);
      this.#entries = entries;
    }
    const index = this.size;
    this.#entries[this.#used] = line.start;
    this.#entries[this.#used + 1] = line.number;
    this.#entries[this.#used + 2] = heading?.start ?? none;
    this.#used += entryLength;
    return index;
  }

  /** Returns the trimmed line. */
  textOf(index: number): string {
    return lineAt(this.#text, this.#entries[index * entryLength] as number);
  }

  /** Returns the 1-based line number. */
  numberOf(index: number): number {
    return this.#entries[index * entryLength + 1] as number;
  }

  /** Returns the trimmed heading of the line, or null if it has none. */
  headingOf(index: number): string | null {
    const start = this.#entries[index * entryLength + 2] as number;
    return start === none ? null : lineAt(this.#text, start);
  }
}

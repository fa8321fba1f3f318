import { digestOf } from "./recent-ids.ts";

const sampleMax = 2048;

/** Counts distinct keys in bounded memory, from the keys whose hashes are below a threshold. */
export class KeyEstimate {
  readonly #sample = new Set<number>();
  #threshold = 1;

  get count(): number {
    return this.#sample.size / this.#threshold;
  }

  add(key: string): void {
    const fraction = Buffer.from(digestOf(key), "base64url").readUInt32BE() / 2 ** 32;
    if (fraction >= this.#threshold || this.#sample.add(fraction).size <= sampleMax) return;
    this.#threshold /= 2;
    for (const other of this.#sample) if (other >= this.#threshold) this.#sample.delete(other);
  }
}

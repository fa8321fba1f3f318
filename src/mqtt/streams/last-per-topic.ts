import type { TopicFilter } from "../../foundation/protocol/mod.ts";
import type { StreamAccess } from "./stream-access.ts";

/** The offsets that a reader from `last-per-topic` gets: each topic's last message before an offset, and all later. */
export class LastPerTopic {
  readonly before: number;
  readonly #stream: { readonly id: number; readonly filter: TopicFilter | null };
  /** The wanted offsets before `#to` that the reader has not passed. */
  #offsets: Float64Array = new Float64Array(0);
  #to = 0;

  constructor(id: number, filter: TopicFilter | null, before: number) {
    this.#stream = { id, filter };
    this.before = before;
  }

  /** Returns true if {@link load} must be called before the reader continues at an offset. */
  lacks(offset: number): boolean {
    return offset >= this.#to && offset < this.before;
  }

  /** Skips the unwanted offsets from an offset on, as far as they are known. The arguments must not decrease. */
  skip(offset: number): number {
    if (offset >= this.#to) return offset;
    const index = this.#offsets.findIndex((each) => each >= offset);
    this.#offsets = index < 0 ? new Float64Array(0) : this.#offsets.subarray(index);
    return this.#offsets[0] ?? this.#to;
  }

  async load({ read }: StreamAccess, from: number): Promise<void> {
    const found = await read({ kind: "lastPerTopic", ...this.#stream, from, before: this.before, consistency: "all" });
    this.#offsets = found?.offsets ?? new Float64Array(0);
    this.#to = found === null || found.to <= from ? this.before : found.to;
  }
}

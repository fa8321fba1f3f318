import type { BatchWriter } from "./batch-writer.ts";
import type { Link } from "./link.ts";

/**
 * Writes one record to several links, and encodes it only once. The links to the shards of one other node share a
 * single copy. Allocates nothing. No batch may be sent between {@link reset} and the record's last link.
 *
 * For each link, the caller begins a batch and calls {@link repeat}. If that returns false, the caller writes the
 * record between {@link begin} and {@link end}. The record must not refer to an earlier message.
 */
export class FanOut {
  /** The writer that holds the encoded record; null before the first link. */
  #source: BatchWriter | null = null;
  #start = 0;
  #end = 0;
  #serial = 0;

  /** Starts the next record. */
  reset(): void {
    this.#source = null;
    this.#serial++;
  }

  /** Returns the writer for encoding the record. */
  begin({ bundle, writer }: Link): BatchWriter {
    const source = bundle !== null && bundle.isInUse ? bundle.writer : writer;
    this.#source = source;
    this.#start = source.at;
    return source;
  }

  /** Call when the record has been encoded. */
  end(link: Link): void {
    const { bundle } = link;
    const source = this.#source as BatchWriter;
    this.#end = source.at;
    if (bundle === null || source !== bundle.writer) return;
    bundle.recordSerial = this.#serial;
    bundle.recordStart = this.#start;
    link.insert(this.#start, this.#end);
  }

  /** Appends the record to a further link. Returns false if the record has not been encoded yet. */
  repeat(link: Link): boolean {
    const source = this.#source;
    if (source === null) return false;
    const { bundle, writer } = link;
    if (bundle === null || !bundle.isInUse) {
      writer.copy(source.bytes, this.#start, this.#end);
      writer.topic = null;
      return true;
    }
    if (bundle.recordSerial !== this.#serial) {
      bundle.recordSerial = this.#serial;
      bundle.recordStart = bundle.writer.at;
      bundle.writer.copy(source.bytes, this.#start, this.#end);
    }
    link.insert(bundle.recordStart, bundle.recordStart + this.#end - this.#start);
    return true;
  }
}

/** Views shorter than this are cached. */
const smallBytes = 1024;

/** An output buffer shared by many channels. Short views of it are cached to avoid allocations. */
export class SharedOutput {
  readonly bytes: Buffer;
  /** Cached results of {@link first}, by length. */
  readonly #small: Buffer[] = [];

  constructor(size: number) {
    this.bytes = Buffer.allocUnsafeSlow(size);
  }

  /** Returns a view of the first `length` bytes. */
  first(length: number): Buffer {
    return length < smallBytes
      ? (this.#small[length] ??= this.bytes.subarray(0, length))
      : this.bytes.subarray(0, length);
  }
}

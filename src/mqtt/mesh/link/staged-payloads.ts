import { assert } from "../../../foundation/base/mod.ts";

/** The payloads that one other shard has sent ahead of their messages; see `Pacing`. */
export class StagedPayloads {
  readonly #payloads = new Map<number, { readonly bytes: Buffer; filled: number }>();

  /** Appends the next part of a payload of `size` bytes. */
  addPart(id: number, size: number, part: Buffer): void {
    const payload = this.#payloads.get(id) ?? { bytes: Buffer.allocUnsafeSlow(size), filled: 0 };
    this.#payloads.set(id, payload);
    payload.filled += part.copy(payload.bytes, payload.filled);
  }

  get(id: number): Buffer {
    const payload = this.#payloads.get(id);
    assert(payload !== undefined && payload.filled === payload.bytes.length, "a message follows its whole payload");
    return payload.bytes;
  }

  release(id: number): void {
    this.#payloads.delete(id);
  }
}

// What only a rolling upgrade from Akasa 0.4.0 needs. Remove it when `oldestPeer` is raised.
import { assert } from "../../../foundation/base/mod.ts";
import type { PublishFrame } from "../../../foundation/codec/mod.ts";

/** The records that later releases do not send to each other. */
export const LegacyRecord = {
  /** `Claimant`, timestamp(8): the user of the claim that follows directly. */
  claimant: 43,
  /** U+0000, 0(8): the first record on a link. Without it, Akasa 0.4.0 treats the sender as a node of 0.3.0. */
  greeting: 60,
  /** payload ID(8), size of the payload(4), data: the next part of a staged payload. Only received. */
  payloadPart: 63,
  /** payload ID(8): no further message refers to the payload. Only received. */
  payloadEnd: 64,
} as const;

/** The payloads that a shard of Akasa 0.4.0 has sent ahead of their messages. */
export class StagedPayloads {
  readonly #payloads = new Map<number, { readonly bytes: Buffer; filled: number }>();

  /** Appends the next part of a payload of `size` bytes. */
  addPart(id: number, size: number, part: Buffer): void {
    const payload = this.#payloads.get(id) ?? { bytes: Buffer.allocUnsafeSlow(size), filled: 0 };
    this.#payloads.set(id, payload);
    payload.filled += part.copy(payload.bytes, payload.filled);
  }

  /** Points a frame at a payload, which has to share a buffer with the properties. */
  attach(id: number, frame: PublishFrame): void {
    const payload = this.#payloads.get(id);
    assert(payload !== undefined && payload.filled === payload.bytes.length, "a message follows its whole payload");
    const properties = frame.bytes.subarray(frame.propertiesStart, frame.propertiesEnd);
    frame.bytes = properties.length === 0 ? payload.bytes : Buffer.concat([properties, payload.bytes]);
    frame.propertiesStart = 0;
    frame.propertiesEnd = properties.length;
    frame.payloadStart = properties.length;
    frame.payloadEnd = frame.bytes.length;
  }

  release(id: number): void {
    this.#payloads.delete(id);
  }
}

// The encodings of a pretended next release, which no node of this release can read: every byte of a frame body or a
// record is inverted, and a marker is added.
import type { Encodings, FrameEncoding, RecordEncoding } from "../../src/server/cluster/mod.ts";

const marker = 0xa5;

function inverted(bytes: Uint8Array): Buffer<ArrayBuffer> {
  return Buffer.from(Uint8Array.from(bytes, (byte) => ~byte).buffer);
}

/** Size of a frame's length and type. */
const headerBytes = 5;

const framesAfter = (frames: FrameEncoding): FrameEncoding => ({
  write(head, body, output) {
    const whole = Buffer.concat([head.subarray(headerBytes), ...(body === null ? [] : [body])]);
    const header = Buffer.concat([head.subarray(0, headerBytes), Buffer.of(marker)]);
    header.writeUInt32BE(whole.length + 1);
    frames.write(header, inverted(whole), output);
  },
  read(_, body) {
    if (body[0] !== marker) throw new Error("a frame does not have the announced wire version");
    return inverted(body.subarray(1));
  },
});

const recordsAfter = (log: number, records: RecordEncoding): RecordEncoding => ({
  write: (record) => Buffer.concat([Buffer.of(log + 1), inverted(records.write(record))]),
  read: (bytes) => records.read(inverted(bytes.subarray(1))),
});

/** `next` adds a wire version and a log version. `later` has also dropped this release's wire version. */
export type Release = "current" | "next" | "later";

/** The encodings of each release, given the current encodings. */
export function releasesFrom(encodings: Encodings): Readonly<Record<Release, Encodings>> {
  const [wire, frames] = [...encodings.wire].at(-1) as [number, FrameEncoding];
  const [log, records] = [...encodings.log].at(-1) as [number, RecordEncoding];
  const [nextFrames, nextRecords] = [framesAfter(frames), recordsAfter(log, records)];
  return {
    current: { wire: new Map(encodings.wire), log: new Map(encodings.log) },
    next: {
      wire: new Map([...encodings.wire, [wire + 1, nextFrames]]),
      log: new Map([...encodings.log, [log + 1, nextRecords]]),
    },
    later: { wire: new Map([[wire + 1, nextFrames]]), log: new Map([...encodings.log, [log + 1, nextRecords]]) },
  };
}

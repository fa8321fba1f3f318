// The encodings of a pretended next release, which no node of this release can read: every byte of a frame body or a
// record is inverted, and a marker is added.
import { type Encodings, encodings, type FrameEncoding, type RecordEncoding } from "../../src/server/cluster/mod.ts";

const marker = 0xa5;

function inverted(bytes: Uint8Array): Buffer<ArrayBuffer> {
  return Buffer.from(Uint8Array.from(bytes, (byte) => ~byte).buffer);
}

const [wire, frames] = [...encodings.wire].at(-1) as [number, FrameEncoding];
const [log, records] = [...encodings.log].at(-1) as [number, RecordEncoding];

/** Size of a frame's length and type. */
const headerBytes = 5;

const nextFrames: FrameEncoding = {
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
};

const nextRecords: RecordEncoding = {
  write: (record) => Buffer.concat([Buffer.of(log + 1), inverted(records.write(record))]),
  read: (bytes) => records.read(inverted(bytes.subarray(1))),
};

/** `next` adds a wire version and a log version. `later` has also dropped this release's wire version. */
export const releases: Readonly<Record<"current" | "next" | "later", Encodings>> = {
  current: { wire: new Map(encodings.wire), log: new Map(encodings.log) },
  next: {
    wire: new Map([...encodings.wire, [wire + 1, nextFrames]]),
    log: new Map([...encodings.log, [log + 1, nextRecords]]),
  },
  later: { wire: new Map([[wire + 1, nextFrames]]), log: new Map([...encodings.log, [log + 1, nextRecords]]) },
};

/** The name of a release. */
export type Release = keyof typeof releases;

// With `--import`, TEST_RELEASE turns a node into that release.
const wanted = process.env["TEST_RELEASE"];
if (wanted !== undefined) Object.assign(encodings, releases[wanted as Release]);

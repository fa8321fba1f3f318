import assert from "node:assert/strict";
import fc from "fast-check";
import { fuzz, type FuzzBudget, fuzzFromCommandLine } from "../../../test/kit/fuzz-run.ts";
import { arbitraryPackets, arbitraryStream } from "./arbitrary-stream.ts";
import { type FrameLog, LoggingTarget } from "../../fixtures/codec/frame-log.ts";

/** Longer inputs are not split at every offset, because the cost is quadratic. */
const everyOffsetMax = 300;

interface Case {
  readonly bytes: Buffer;
  /** Split positions, in thousandths of the length. */
  readonly cuts: readonly number[];
  /** Numbers of the packets at which the receiver pauses. */
  readonly parksAt: readonly number[];
}

const arbitraryCase: fc.Arbitrary<Case> = fc.record({
  bytes: fc.oneof(arbitraryPackets, arbitraryStream).map((stream) => stream.bytes),
  cuts: fc.array(fc.nat(999), { maxLength: 12 }),
  parksAt: fc.array(fc.integer({ min: 1, max: 6 }), { maxLength: 4 }),
});

function whole(bytes: Buffer): FrameLog {
  const target = new LoggingTarget();
  target.receive(bytes);
  return target.log;
}

/** Feeds each piece from its own buffer, which is overwritten afterwards. */
function inPieces(target: LoggingTarget, bytes: Buffer, offsets: readonly number[]): FrameLog {
  let start = 0;
  for (const [index, end] of [...offsets, bytes.length].entries()) {
    const piece = Buffer.from(bytes.subarray(start, end));
    target.receive(piece);
    piece.fill(0xee);
    // Sometimes resume only after more data has arrived.
    if (index % 3 === 0) target.unpark();
    start = end;
  }
  target.unpark();
  return target.log;
}

function checkSplits({ bytes, cuts, parksAt }: Case): void {
  const expected = whole(bytes);
  const offsets = cuts.map((cut) => Math.floor((cut * bytes.length) / 1000)).toSorted((a, b) => a - b);
  assert.deepEqual(inPieces(new LoggingTarget(), bytes, offsets), expected);
  assert.deepEqual(inPieces(new LoggingTarget(parksAt), bytes, offsets), expected);
  if (bytes.length > everyOffsetMax) return;
  for (let offset = 0; offset <= bytes.length; offset++) {
    assert.deepEqual(inPieces(new LoggingTarget(), bytes, [offset]), expected, `split at ${offset}`);
  }
  const eachByte = Array.from(bytes.keys());
  assert.deepEqual(inPieces(new LoggingTarget(parksAt), bytes, eachByte), expected, "byte by byte");
}

/** Checks that the same bytes yield the same packets, however they are split and whenever the receiver pauses. */
export function run(budget: FuzzBudget): number {
  return fuzz(fc.property(arbitraryCase, checkSplits), budget);
}

if (import.meta.main) fuzzFromCommandLine("codec/any-split", run);

import assert from "node:assert/strict";
import fc from "fast-check";
import { fuzz, type FuzzBudget, fuzzFromCommandLine } from "../../../test/kit/fuzz-run.ts";
import { decodePacket, encodePacket, packetSize, writePacket } from "../../../src/foundation/codec/packet.ts";
import { type FrameTarget, parseFrames } from "../../../src/foundation/codec/frame.ts";
import type { Packet } from "../../../src/foundation/protocol/mod.ts";
import { arbitrarySentPacket, type SentPacket } from "./arbitrary-packet.ts";

const guard = 0xaa;
const before = 3;
const after = 5;

/** Decodes all packets in the bytes. */
function readAll(bytes: Buffer, { version, sender }: SentPacket): Packet[] {
  const packets: Packet[] = [];
  const target: FrameTarget = {
    partial: null,
    packetSizeMax: bytes.length,
    spare: null,
    onFrame(first, body, start, end) {
      packets.push(decodePacket(first, body, start, end, version, sender));
      return true;
    },
  };
  parseFrames(target, bytes, 0, bytes.length);
  return packets;
}

function checkRoundTrip(sent: SentPacket): void {
  const { packet, version } = sent;
  const bytes = encodePacket(packet, version);
  assert.deepEqual(readAll(bytes, sent), [packet]);
  // Encoding into the middle of a buffer must produce the same bytes and leave the rest untouched.
  const size = packetSize(packet, version);
  const arena = Buffer.alloc(before + size + after, guard);
  assert.equal(writePacket(arena, before, packet, version), before + size);
  const expected = Buffer.concat([Buffer.alloc(before, guard), bytes, Buffer.alloc(after, guard)]);
  assert.ok(arena.equals(expected), "encoding at an offset produced different bytes");
}

/** Checks that every encoded packet decodes to the same value, in every version and direction. */
export function run(budget: FuzzBudget): number {
  return fuzz(fc.property(arbitrarySentPacket, checkRoundTrip), budget);
}

if (import.meta.main) fuzzFromCommandLine("codec/round-trip", run);

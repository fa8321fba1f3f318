import assert from "node:assert/strict";
import fc from "fast-check";
import { fuzz, type FuzzBudget, fuzzFromCommandLine } from "../../../test/kit/fuzz-run.ts";
import { PacketType, ProtocolError } from "../../../src/foundation/protocol/mod.ts";
import { decodePacket, encodePacket } from "../../../src/foundation/codec/packet.ts";
import { decodePublish, PublishFrame } from "../../../src/foundation/codec/publish.ts";
import { type FrameTarget, parseFrames } from "../../../src/foundation/codec/frame.ts";
import { sniffVersion } from "../../../src/foundation/codec/connect.ts";
import { decodeProperties } from "../../../src/foundation/codec/properties.ts";
import { decodePublishStart } from "../../../src/foundation/codec/publish.ts";
import { Reader } from "../../../src/foundation/codec/reader.ts";
import { arbitraryStream, type Stream } from "./arbitrary-stream.ts";

/** Returns the reason code of the ProtocolError that `step` throws, or 0. Other errors propagate. */
function refusal(step: () => void): number {
  try {
    step();
    return 0;
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    assert.ok(error.reasonCode >= 0x80 && error.rule !== "" && error.message !== "");
    return error.reasonCode;
  }
}

/** Checks that a decoded packet survives a round trip. */
function checkSame(frame: { first: number; body: Buffer }, { version, sender }: Stream): void {
  const packet = decodePacket(frame.first, frame.body, 0, frame.body.length, version, sender);
  const again = encodePacket(packet, version);
  const target: FrameTarget = {
    partial: null,
    packetSizeMax: again.length,
    spare: null,
    onFrame(first, bytes, start, end) {
      assert.deepEqual(decodePacket(first, bytes, start, end, version, sender), packet);
      return true;
    },
  };
  parseFrames(target, again, 0, again.length);
  assert.equal(target.partial, null);
}

/** Checks that the hand-written PUBLISH decoder and the table-driven decoder agree. */
function checkBothWays(first: number, body: Buffer): void {
  const frame = new PublishFrame();
  const byHand = refusal(() => decodePublish(frame, first, body, 0, body.length, 5));
  const byTable = refusal(() => {
    const start = decodePublishStart(new PublishFrame(), first, body, 0, body.length, 5);
    const reader = new Reader(body, start, body.length);
    const properties = decodeProperties(reader, "clientPublish");
    if (byHand !== 0) return;
    assert.equal(frame.payloadStart, reader.at);
    assert.equal(frame.topicAlias, properties.topicAlias ?? 0);
    assert.equal(frame.messageExpiryInterval, properties.messageExpiryInterval ?? -1);
    assert.equal(frame.payloadIsText, properties.payloadFormatIndicator === 1);
  });
  assert.equal(byHand, byTable);
}

function survive(stream: Stream): void {
  const { bytes, version, sender } = stream;
  let frames = 0;
  const target: FrameTarget = {
    partial: null,
    packetSizeMax: 1_000_000,
    spare: null,
    onFrame(first, received, start, end) {
      frames++;
      const body = Buffer.from(received.subarray(start, end));
      sniffVersion(received, start, end);
      if (refusal(() => decodePacket(first, received, start, end, version, sender)) === 0) {
        checkSame({ first, body }, stream);
      }
      if (first >> 4 === PacketType.publish && version === 5 && sender === "client") checkBothWays(first, body);
      return true;
    },
  };
  refusal(() => parseFrames(target, bytes, 0, bytes.length));
  assert.ok(frames * 2 <= bytes.length, "more packets came out than bytes went in");
}

/** Checks that any input is either decoded to a re-encodable packet or rejected with a ProtocolError. */
export function run(budget: FuzzBudget): number {
  return fuzz(fc.property(arbitraryStream, survive), budget);
}

if (import.meta.main) fuzzFromCommandLine("codec/any-bytes", run);

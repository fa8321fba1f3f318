import assert from "node:assert/strict";
import { test } from "node:test";
import { packets } from "../../../test/kit/mod.ts";
import { frameHeaderSize, writeFrameHeader } from "./frame-header.ts";
import { PacketBoundaries } from "./packet-boundaries.ts";

const encoders = {
  mqtt: (size: number): Buffer =>
    size === 0 ? packets.pingreq() : packets.publish({ version: 4, topic: "t", payload: Buffer.alloc(size, 0xff) }),
  websocket(size: number): Buffer {
    const frame = Buffer.alloc(frameHeaderSize(size) + size, 0x7e);
    writeFrameHeader(frame, 0, size);
    return frame;
  },
};

for (const framing of ["mqtt", "websocket"] as const) {
  test(`${framing} boundaries are found wherever a write ends in a header or a body`, () => {
    const boundaries = new PacketBoundaries(framing);
    for (const size of [0, 1, 124, 125, 126, 16_380, 16_381, 65_535, 65_536, 2_100_000]) {
      const packet = encoders[framing](size);
      const two = Buffer.concat([packet, packet]);
      for (let cut = 1; cut < Math.min(packet.length, 13); cut++) {
        assert.equal(boundaries.next(two, 0, cut), cut);
        assert.equal(boundaries.next(two, cut, two.length), packet.length);
        assert.equal(boundaries.packetBytes, packet.length);
      }
    }
  });
}

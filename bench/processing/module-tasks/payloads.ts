import { createHash } from "node:crypto";

import { crcOf } from "./hook.ts";

function noise(seed: number, outputLength: number): Buffer {
  return createHash("shake128", { outputLength }).update(String(seed)).digest();
}

/** For each task, a function that returns its numbered input. Inputs differ, so that the CPU cannot learn branches. */
export const payloads: Readonly<Record<string, (index: number) => Buffer>> = {
  spectrum: (index) => noise(index, 2048),
  frame(index) {
    const frame = noise(index, 72);
    frame.writeUInt16LE(crcOf(frame.subarray(0, 70)), 70);
    return frame;
  },
  json(index) {
    const [celsius, ...samples] = Array.from(noise(index, 9), (byte) => byte / 10);
    const site = { plant: "north", line: index % 7 };
    return Buffer.from(JSON.stringify({ machine: `press-${index}`, site, celsius, status: "OK", samples }));
  },
};

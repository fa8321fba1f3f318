import assert from "node:assert/strict";
import { it } from "node:test";
import { formatDuration, formatRate, formatSize } from "./units.ts";

it("formats a duration with its two largest units", () => {
  const cases = [
    [0, "0 s"],
    [0.25, "250 ms"],
    [45, "45 s"],
    [59.7, "1 min"],
    [90, "1 min 30 s"],
    [3599, "59 min 59 s"],
    [3599.7, "1 h"],
    [5400, "1 h 30 min"],
    [85_200, "23 h 40 min"],
    [86_399, "1 d"],
    [97_200, "1 d 3 h"],
    [2_590_878, "30 d"],
  ] as const;
  for (const [seconds, text] of cases) assert.equal(formatDuration(seconds), text);
});

it("formats a size with binary units", () => {
  const cases = [
    [0, "0 B"],
    [1023, "1023 B"],
    [1024, "1 KiB"],
    [1_048_575, "1 MiB"],
    [1_258_291, "1.2 MiB"],
    [2 ** 40, "1 TiB"],
  ] as const;
  for (const [bytes, text] of cases) assert.equal(formatSize(bytes), text);
});

it("formats only low rates with a decimal", () => {
  assert.deepEqual([0, 0.24, 1250.4].map(formatRate), ["0/s", "0.2/s", "1250/s"]);
});

import assert from "node:assert/strict";
import { it } from "node:test";
import { payloadText } from "./payload-text.ts";

it("marks a binary payload and shows its first bytes", () => {
  const payload = Buffer.alloc(60_000, 0xff).toString("base64");
  assert.equal(payloadText({ payload, encoding: "base64" }), `[binary, 58.6 KiB] ${"ff ".repeat(16)}...`);
  assert.equal(payloadText({ payload: "\0\x01", encoding: "text" }), "[binary, 2 B] 00 01");
});

it("states that a text was truncated, here or by the broker", () => {
  assert.equal(payloadText({ payload: "a".repeat(5000) }), `${"a".repeat(1000)}... [truncated, 4.9 KiB]`);
  assert.equal(payloadText({ payload: "ab", payloadBytes: 9 }), "ab... [truncated, 9 B]");
});

it("prints a short text with its control characters escaped", () => {
  assert.equal(payloadText({ payload: "21.5 °C\n", encoding: "text" }), "21.5 °C\\u000a");
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { tableLines } from "./safe-text.ts";

test("columns stay aligned after Chinese names, whose characters are double-width", () => {
  const lines = tableLines([
    ["CLIENT", "STATE"],
    ["线上客户端", "offline"],
    ["meter-17", "connected"],
  ]);
  assert.deepEqual(lines, ["CLIENT      STATE", "线上客户端  offline", "meter-17    connected"]);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { finishNow } from "../../foundation/base/mod.ts";
import { parseRevokedText } from "./revoked-file.ts";

const serialsIn = (text: string): string[] => [...finishNow(parseRevokedText(text, "revoked"))];

test("a serial number may be written as openssl prints it", () => {
  assert.deepEqual(serialsIn("# none\r\n  00:4A:ff\tpump\r\n\r\n0B"), ["4aff", "b"]);
});

test("an empty file and a line without a serial number are refused", () => {
  assert.throws(() => serialsIn(""), /is empty/);
  assert.throws(() => serialsIn("0b\ndevice-7\n"), /line 2: expected a serial number/);
});

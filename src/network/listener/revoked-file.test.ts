import assert from "node:assert/strict";
import { test } from "node:test";
import { finishNow } from "../../foundation/base/mod.ts";
import { shortDigestOf } from "./certificate-mark.ts";
import { parseRevokedText } from "./revoked-file.ts";

const serialsIn = (text: string): string[] => [...finishNow(parseRevokedText(text, "revoked"))];

test("a serial number may be written as openssl prints it", () => {
  assert.deepEqual(serialsIn("# none\r\n  00:4A:ff\tpump\r\n\r\n0B"), ["4aff", "b"]);
});

test("an empty file and a line without a serial number are refused", () => {
  assert.throws(() => serialsIn(""), /is empty/);
  assert.throws(() => serialsIn("0b\ndevice-7\n"), /line 2: expected a serial number/);
});

test("each revocation of a name covers the certificates before it, even if the clock goes back", () => {
  const revoked = finishNow(parseRevokedText("# none\n", "revoked"));
  const issuer = shortDigestOf("key");
  const serials = ["4f"];
  for (const now of [5000, 5000, 0]) {
    revoked.add(revoked.lineForName("pump 7", issuer, now));
    serials.push(revoked.serialAfterRevocation("pump 7", issuer) ?? "");
    assert.deepEqual(
      serials.filter((serial) => !revoked.has(serial, shortDigestOf("pump 7"), () => issuer)),
      serials.slice(-1),
    );
  }
});

import assert from "node:assert/strict";
import { hash, pbkdf2Sync } from "node:crypto";
import { it } from "node:test";
import { formatEmqxHash } from "./emqx-hash.ts";
import { matchesNow } from "./password-hash.ts";
import { parseFileEntry } from "./password-line.ts";

it("a hash of EMQX accepts only its password, wherever the salt is", () => {
  for (const [digest, iterations, salt, stored] of [
    ["sha256", 0, "salt", hash("sha256", "saltsecret")],
    ["sha512", 0, "salt", hash("sha512", "secretsalt").toUpperCase()],
    ["md5", 0, "", hash("md5", "secret")],
    ["sha1", 10, "salt", pbkdf2Sync("secret", "salt", 10, 32, "sha1").toString("hex")],
  ] as const) {
    const parsed = parseFileEntry(formatEmqxHash(digest, iterations, Buffer.from(salt), stored));
    assert.ok("entry" in parsed);
    assert.deepEqual(
      ["secret", "", stored].filter((text) => matchesNow(Buffer.from(text), parsed.entry)),
      ["secret"],
    );
  }
});

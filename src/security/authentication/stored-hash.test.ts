import assert from "node:assert/strict";
import { pbkdf2Sync } from "node:crypto";
import { it } from "node:test";
import { ManualClock } from "../../foundation/base/mod.ts";
import { HashThreads } from "./checks/hash-threads.ts";
import { parseStoredHash } from "./stored-hash.ts";

const password = Buffer.from("pä");
const hashOf = (salt: Buffer, bytes: number, digest: string): string =>
  pbkdf2Sync(password, salt, 10, bytes, digest).toString("base64");

it("reads the PBKDF2 variants of mosquitto-go-auth", async (context) => {
  const threads = new HashThreads(new ManualClock());
  context.after(() => threads.close());
  const [salt, raw] = [Buffer.from("salt"), Buffer.from([0xff, 0xfe, 0x20, 0x80])];
  const binary = [Buffer.from("PBKDF2$sha512$10$"), raw, Buffer.from(`$${hashOf(raw, 32, "sha512")}`)];
  for (const [value, encoding] of [
    [`PBKDF2$sha256$10$c2FsdA==$${hashOf(salt, 24, "sha256")}  `, "base64"],
    [`PBKDF2$sha512$10$c2FsdA==$${hashOf(Buffer.from("c2FsdA=="), 64, "sha512")}`, "utf-8"],
    [`$pbkdf2-sha512$i=10,l=64$c2FsdA$${hashOf(salt, 64, "sha512").replaceAll("=", "")}`, "base64"],
    [Buffer.concat(binary), "utf-8"],
  ] as const) {
    const stored = parseStoredHash(value, encoding);
    if (typeof stored === "string") assert.fail(stored);
    assert.equal(await threads.matches(password, stored), true);
    assert.equal(await threads.matches(Buffer.from("other"), stored), false);
  }
});

it("rejects hashes that are truncated, unknown or too costly", () => {
  const hash = "A".repeat(43);
  for (const value of [
    "",
    "secret",
    7,
    "PBKDF2$sha512$10$c2FsdA==$",
    "PBKDF2$sha512$10$c2FsdA==$AA==",
    `PBKDF2$sha512$6000000$c2FsdA==$${hash}=`,
    `$2a$16$${"a".repeat(53)}`,
    `$argon2id$v=19$m=1048576,t=1,p=1$${hash}$${hash}`,
    `$argon2id$v=19$m=262144,t=100,p=1$${hash}$${hash}`,
    `$argon2id$v=19$m=64,t=1,p=1$c2FsdA$${hash}`,
  ]) {
    assert.equal(typeof parseStoredHash(value, "base64"), "string", String(value));
  }
});

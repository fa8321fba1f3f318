import assert from "node:assert/strict";
import { it } from "node:test";
import { importedHash } from "./imported-hash.ts";
import { formatEntry, hashBytes, type PasswordHashing } from "./password-entry.ts";

const hashings: readonly PasswordHashing[] = [
  { kind: "generated" },
  { kind: "digest", digest: "sha256" },
  { kind: "digest", digest: "sha512" },
  { kind: "pbkdf2", digest: "sha256", iterations: 1000 },
  { kind: "pbkdf2", digest: "sha512", iterations: 1000 },
  { kind: "scrypt", cost: 16_384, blockSize: 8, parallelization: 5 },
  { kind: "argon2id", kibibytes: 7168, passes: 5, parallelization: 1 },
];
const hashes = hashings.map((hashing) =>
  formatEntry({ hashing, salt: Buffer.alloc(16, 1), hash: Buffer.alloc(hashBytes(hashing), 2) }),
);

it("every hash that Akasa writes is imported unchanged", () => {
  for (const passwordHash of hashes) assert.deepEqual(importedHash(passwordHash), { passwordHash });
});

it("a truncated hash of Akasa is an error, not a password", () => {
  for (const hash of hashes) assert.ok("wrong" in (importedHash(hash.slice(0, -4)) ?? {}), hash);
});

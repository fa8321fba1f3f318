import assert from "node:assert/strict";
import { test } from "node:test";

import type { PasswordEntry } from "./password-entry.ts";
import { formatLine, parseLine } from "./password-line.ts";
import { withUser } from "./password-text.ts";

const entry: PasswordEntry = {
  hashing: { kind: "digest", digest: "sha256" },
  salt: Buffer.alloc(16, 1),
  hash: Buffer.alloc(32, 2),
};

test("a line of a password file keeps the user's tenant, whatever the spacing", () => {
  for (const attribute of [" tenant=acme", "\t tenant = acme \r"]) {
    const parsed = parseLine(formatLine("a:b", entry) + attribute);
    assert.deepEqual(parsed, { kind: "user", userName: "a:b", entry: { ...entry, tenant: "acme" } });
  }
});

test("an invalid tenant attribute makes the line malformed", () => {
  for (const attribute of ["tenant=", "tenant=a/b", "tenant=a tenant=b", "tenant=+", "tenat=a", "tenant=a:b"]) {
    assert.equal(parseLine(`${formatLine("ann", entry)} ${attribute}`).kind, "malformed", attribute);
  }
});

test("a user keeps its tenant when its password changes", () => {
  const text = withUser("", "ann", { ...entry, tenant: "acme" });
  assert.match(withUser(text, "ann", { ...entry, hash: Buffer.alloc(32, 3) }), / tenant=acme\n$/);
  assert.match(withUser(text, "ann", { ...entry, tenant: "zeta" }), / tenant=zeta\n$/);
});

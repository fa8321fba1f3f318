import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";

import { temporaryFolder } from "../../../test/kit/mod.ts";
import { ManualClock, silentLogger } from "../../foundation/base/mod.ts";
import type { PasswordEntry } from "./password-entry.ts";
import { formatLine, parseLine } from "./password-line.ts";
import { PasswordFileAuthenticator } from "./password-file-authenticator.ts";
import { insertUser, listUsers, removeUser } from "./password-file.ts";
import { hashPassword } from "./password-hash.ts";
import { userKey } from "./password-users.ts";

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

function fileOf(...users: (readonly [tenant: string, password: string])[]): string {
  const path = join(temporaryFolder("users"), "passwords");
  for (const [tenant, password] of users) {
    const hashed = hashPassword(Buffer.from(password), { kind: "digest", digest: "sha256" });
    insertUser(path, { userName: "ann", entry: { ...hashed, tenant }, mode: "create" });
  }
  return path;
}

test("a user keeps its tenant when its password changes", () => {
  const path = fileOf(["acme", "a"]);
  insertUser(path, { userName: "ann", entry, mode: "change" });
  assert.deepEqual(listUsers(path), [{ userName: "ann", tenant: "acme" }]);
});

test("a change to a name that two tenants have needs the tenant, and affects only that tenant", () => {
  const path = fileOf(["acme", "a"], ["zeta", "z"]);
  assert.throws(() => removeUser(path, "ann"), /several tenants/);
  assert.throws(() => insertUser(path, { userName: "ann", entry, mode: "change" }), /several tenants/);
  assert.deepEqual(listUsers(path, { after: userKey("ann", "acme") }), [{ userName: "ann", tenant: "zeta" }]);
  assert.equal(removeUser(path, "ann", "acme"), true);
  assert.deepEqual(listUsers(path), [{ userName: "ann", tenant: "zeta" }]);
});

test("the listener's tenant or else the password selects one of several users of a name", async (context) => {
  const path = fileOf(["acme", "a"], ["beta", "same"], ["zeta", "same"]);
  const limits = { concurrentMax: 1, waitingMax: 10 };
  const file = await PasswordFileAuthenticator.open(path, { clock: new ManualClock(), logger: silentLogger, limits });
  context.after(() => file.close());
  const peer = { address: "127.0.0.1", port: 0, proxy: null, tls: null, certificate: null, identity: null };
  const tenantFor = async (password: string, tenant?: string): Promise<string | undefined> => {
    const request = { clientId: "c", userName: "ann", password: Buffer.from(password), peer, listener: "", tenant };
    const verdict = await file.authenticate(request);
    return verdict.kind === "accepted" ? verdict.tenant : verdict.kind;
  };
  assert.equal(await tenantFor("a"), "acme");
  assert.equal(await tenantFor("same", "zeta"), "zeta");
  assert.equal(await tenantFor("a", "zeta"), "refused");
  assert.equal(await tenantFor("same"), "refused");
});

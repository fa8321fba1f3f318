import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import { TestAuthority } from "../../test/kit/test-certificates.ts";
import { finishNow, systemClock } from "../base/mod.ts";
import { LeafRevocations } from "./leaf-revocations.ts";

const authority = new TestAuthority("Issuing");
const namesake = new TestAuthority("Issuing");
const other = new TestAuthority("Other");
after(() => {
  for (const one of [authority, namesake, other]) one[Symbol.dispose]();
});

const dayMilliseconds = 86_400_000;
const valid = authority.issue("valid", { subject: "/CN=valid" });
const revoked = authority.issue("revoked", { subject: "/CN=revoked" });
const list = readFileSync(authority.revoke("list", revoked), "utf8");

function problemOf(pem: string, { certFile } = valid, days = 1): string | null {
  const lists = finishNow(LeafRevocations.read("crl.pem", [pem], [new X509Certificate(authority.caPem)]));
  return lists.problemOf(new X509Certificate(readFileSync(certFile)), systemClock.wallTime() + days * dayMilliseconds);
}

test("only a listed certificate is revoked", () => {
  assert.deepEqual([problemOf(list), problemOf(list, revoked)], [null, "CERT_REVOKED"]);
});

test("a CRL outside its validity refuses every certificate", () => {
  assert.deepEqual([problemOf(list, valid, 31), problemOf(list, valid, -1)], ["CRL_HAS_EXPIRED", "CRL_NOT_YET_VALID"]);
});

test("the CRL of another CA does not count, even if that CA has the same name", () => {
  for (const signer of [other, namesake]) {
    assert.equal(problemOf(readFileSync(signer.revoke("list"), "utf8")), "UNABLE_TO_GET_CRL");
  }
});

test("a truncated CRL is rejected", () => {
  assert.throws(() => problemOf(list.replace(/\n.*\n(?=-----END)/, "\n")), { code: "file_malformed" });
});

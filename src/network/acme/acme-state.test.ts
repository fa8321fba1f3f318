import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { needsOpenssl, TestAuthority } from "../../../test/kit/mod.ts";
import { issuedCertificateOf } from "./acme-state.ts";

test(
  "a certificate with a damaged chain is refused, so that it cannot replace a usable certificate",
  needsOpenssl,
  () => {
    using authority = new TestAuthority();
    const { keyFile, certFile } = authority.server();
    const pair = readFileSync(keyFile, "utf8") + readFileSync(certFile, "utf8");
    assert.doesNotThrow(() => issuedCertificateOf(pair + authority.caPem, ["localhost"]));
    for (const issuer of [
      authority.caPem.slice(0, 200),
      "-----BEGIN CERTIFICATE-----\n\n-----END CERTIFICATE-----\n",
    ]) {
      assert.throws(() => issuedCertificateOf(pair + issuer, ["localhost"]), /chain cannot be read/);
    }
  },
);

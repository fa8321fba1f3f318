import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { needsOpenssl, TestAuthority, type TestCertificate } from "../../../../test/kit/test-certificates.ts";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { type Logger, readPemFile, silentLogger, systemClock } from "../../../foundation/base/mod.ts";
import { CertificateRenewal } from "./certificate-renewal.ts";

function pairOf({ certFile, keyFile }: TestCertificate): { cert: string; key: string } {
  return { cert: readPemFile(certFile), key: readPemFile(keyFile) };
}

function nodeWith(authority: TestAuthority, certificate: TestCertificate) {
  const tls = { ca: authority.caPem, ...pairOf(certificate) };
  const files = { ...tls };
  const warnings: string[] = [];
  const logger: Logger = { ...silentLogger, warn: (message) => void warnings.push(message) };
  const memberFolder = `${temporaryFolder("member")}/`;
  const options = { tls, read: () => files, host: "127.0.0.1", memberFolder, clock: systemClock, logger };
  const ofEtcd = (): string => readFileSync(`${memberFolder}.key.pem`, "utf8");
  return { tls, files, warnings, ofEtcd, renewal: new CertificateRenewal(options) };
}

test(
  "a node and its etcd member keep their certificate until the files have a pair that peers accept",
  needsOpenssl,
  async () => {
    using authority = new TestAuthority();
    using other = new TestAuthority("Other");
    const { tls, files, warnings, ofEtcd, renewal } = nodeWith(authority, authority.server());
    const before = { ...tls };
    const renewed = pairOf(authority.server("renewed"));
    for (const invalid of [
      { cert: renewed.cert },
      { ...renewed, cert: renewed.cert.slice(0, 200) },
      { cert: "", key: "" },
      pairOf(authority.expired("expired", "127.0.0.1")),
      pairOf(authority.issue("elsewhere", { subject: "/CN=other", names: "IP:127.0.0.2" })),
      { ...pairOf(other.server()), ca: other.caPem },
    ]) {
      Object.assign(files, before, invalid);
      await renewal.check();
      assert.deepEqual(tls, before);
      assert.ok(ofEtcd().startsWith(before.cert));
    }
    assert.match(warnings.join(), /keeping the previous certificate.*CA file has changed/);
    Object.assign(files, before, renewed);
    await renewal.check();
    assert.deepEqual(tls, files);
    assert.ok(ofEtcd().startsWith(renewed.cert));
  },
);

test("a cluster certificate that expires soon is logged once", needsOpenssl, async () => {
  using authority = new TestAuthority();
  const { warnings, renewal } = nodeWith(authority, authority.issue("node", { subject: "/CN=node", days: 3 }));
  await renewal.check();
  await renewal.check();
  assert.deepEqual(warnings, ["the cluster certificate expires soon"]);
});

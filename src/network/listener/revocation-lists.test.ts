// Compares the verdicts on unusual CRLs with `openssl verify -crl_check`.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";
import { finishNow, systemClock } from "../../foundation/base/mod.ts";
import { ClientAuthorities } from "./client-authorities.ts";
import { RevocationLists } from "./revocation-lists.ts";

const folder = temporaryFolder("crl");
const read = (file: string): string => readFileSync(join(folder, file), "utf8");
const write = (file: string, text: string): void => writeFileSync(join(folder, file), text);
const certificateOf = (name: string): X509Certificate => new X509Certificate(read(`${name}.pem`));

function openssl(line: string): string {
  const { status, stdout, stderr } = spawnSync("openssl", line.trim().split(/ +/), { cwd: folder, encoding: "utf8" });
  assert.ok(status === 0 || line.startsWith("verify"), stderr);
  return stdout;
}

const curve = (name: string): string => `-newkey ec -pkeyopt ec_paramgen_curve:${name}`;

function create(name: string, options: string): void {
  openssl(`req -x509 -nodes -keyout ${name}.key -out ${name}.pem ${options}`);
}

/** Creates a CA with the devices `NAME-good` and `NAME-bad`. */
function authority(name: string, options = curve("P-256")): string {
  create(name, `-subj /CN=Issuing ${options}`);
  const extensions = "-addext basicConstraints=CA:FALSE -addext crlDistributionPoints=URI:http://a.test/own";
  const signed = `${curve("P-256")} -subj /CN=device -CA ${name}.pem -CAkey ${name}.key ${extensions}`;
  create(`${name}-good`, `${signed} -set_serial 7`);
  create(`${name}-bad`, `${signed} -set_serial 0x80`);
  return name;
}

function list(ca: string, { flags = "", extensions = "", reason = "", serials = ["80"] } = {}): string {
  write("index", serials.map((hex) => `R\t491231235959Z\t240101000000Z${reason}\t${hex}\tunknown\t/CN=a\n`).join(""));
  write("cnf", `[ca]\ndefault_ca=d\n[d]\ndatabase=index\ndefault_md=default\ncrl_extensions=e\n[e]\n${extensions}\n`);
  return openssl(`ca -gencrl -config cnf -crldays 9 -cert ${ca}.pem -keyfile ${ca}.key ${flags}`);
}

/** For the good and the bad device: whether it is admitted, and whether it stays connected. */
function verdicts(ca: string, pems: readonly string[], root = ca): { admitted: boolean[]; kept: boolean[] } {
  const trusted = [certificateOf(root)];
  const lists = finishNow(RevocationLists.read("crl.pem", pems, trusted));
  const clients = new ClientAuthorities(trusted, lists, { checksChain: false });
  const devices = [certificateOf(`${ca}-good`), certificateOf(`${ca}-bad`)];
  const sent = (): X509Certificate[] => [certificateOf(ca)];
  const now = systemClock.wallTime();
  return {
    admitted: devices.map((leaf) => clients.refusalOf(leaf, sent, now) === null),
    kept: devices.map((leaf) => clients.problemOf(clients.describe(leaf, sent), now) === null),
  };
}

const skip = spawnSync("openssl", ["version"]).status !== 0 && "openssl is not installed";

describe("certificate revocation lists", { skip }, () => {
  const [ec, rsa] = [authority("ec"), authority("rsa", "-newkey rsa:2048")];
  create("root", `-subj /CN=Root ${curve("P-256")}`);
  const sub = authority("sub", `${curve("P-256")} -CA root.pem -CAkey root.key`);
  create("capitals", "-subj /CN=ISSUING -key ec.key");
  const scoped = (scope: string): string => list(ec, { extensions: `issuingDistributionPoint=critical,${scope}` });
  const pss = "-sigopt rsa_padding_mode:pss";
  const earlier = "-crl_lastupdate 20200101000000Z";
  const delta = "2.5.29.27=critical,ASN1:INTEGER:1";
  const withKeyId = { extensions: "authorityKeyIdentifier=keyid:always" };

  const cases: Readonly<Record<string, readonly [ca: string, lists: () => string[], revokes: boolean]>> = {
    "an ordinary list": [ec, () => [list(ec, { ...withKeyId, reason: ",keyCompromise" })], true],
    "an empty list": [ec, () => [list(ec, { serials: [] })], false],
    "RSA with SHA-512": [rsa, () => [list(rsa, { flags: "-md sha512" })], true],
    "RSA-PSS": [rsa, () => [list(rsa, { flags: `${pss} -md sha384` })], true],
    Ed25519: ["ed", () => [list(authority("ed", "-newkey ed25519"))], true],
    "a Brainpool curve": ["bp", () => [list(authority("bp", curve("brainpoolP256r1")))], true],
    "the certificate's distribution point": [ec, () => [scoped("fullname:URI:http://a.test/own")], true],
    "another distribution point": [ec, () => [scoped("fullname:URI:http://a.test/other")], true],
    "a list for users": [ec, () => [scoped("onlyuser:TRUE")], true],
    "a list for CAs": [ec, () => [scoped("onlyCA:TRUE")], true],
    "a list for attribute certificates": [ec, () => [scoped("onlyAA:TRUE")], true],
    "a list for some reasons": [ec, () => [scoped("onlysomereasons:superseded")], true],
    "an indirect list": [ec, () => [scoped("indirectCRL:TRUE")], true],
    "an unknown critical extension": [ec, () => [list(ec, { extensions: "1.2.3=critical,ASN1:NULL" })], true],
    "an unknown optional extension": [ec, () => [list(ec, { extensions: "1.2.3=ASN1:NULL" })], true],
    "an expired list": [ec, () => [list(ec, { flags: `${earlier} -crl_nextupdate 20200102000000Z` })], true],
    "a future list": [ec, () => [list(ec, { flags: "-crl_lastupdate 20990101000000Z" })], true],
    "the reason removeFromCRL": [ec, () => [list(ec, { reason: ",removeFromCRL" })], false],
    "a hold that a later list lifts": [ec, () => [list(ec, { flags: earlier }), list(ec, { serials: [] })], false],
    "an issuer in capital letters": [ec, () => [list("capitals")], true],
    "another CA": [ec, () => [list("root")], false],
    "another CA with the same name": [ec, () => [list(sub)], false],
    "two CAs with the same name": [ec, () => [list(sub, withKeyId), list(ec, { flags: earlier, serials: [] })], false],
    "a CA that the client sends": [sub, () => [list(sub)], true],
    "a wrong signature for a CA that the client sends": [sub, () => [list(ec)], false],
    "a CA without cRLSign": [
      "no",
      () => [list(authority("no", `${curve("P-256")} -addext keyUsage=keyCertSign`))],
      true,
    ],
    "5,000 entries": [
      ec,
      () => [list(ec, { serials: [...Array.from({ length: 5000 }, (_, n) => `${1000 + n}`), "80"] })],
      true,
    ],
  };

  for (const [name, [ca, lists, revokes]] of Object.entries(cases)) {
    test(`revocation agrees with openssl verify: ${name}`, () => {
      const [pems, root] = [lists(), ca === sub ? "root" : ca];
      write("crl", pems.join(""));
      const files = [`${ca}-good.pem`, `${ca}-bad.pem`];
      const said = openssl(
        `verify -crl_check -CRLfile crl -trusted ${root}.pem -untrusted ${ca}.pem ${files.join(" ")}`,
      );
      const admitted = files.map((file) => said.includes(`${file}: OK`));
      assert.deepEqual(verdicts(ca, pems, root), { admitted, kept: [true, !revokes] });
    });
  }

  test("a list whose signature cannot be verified admits no client, and still revokes", () => {
    const pem = list(rsa, { flags: `${pss} -sigopt rsa_mgf1_md:sha512` });
    assert.deepEqual(verdicts(rsa, [pem]), { admitted: [false, false], kept: [true, false] });
  });

  test("a delta list adds to the complete list, and never replaces it", () => {
    const pems = [list(ec, { flags: earlier }), list(ec, { extensions: delta, serials: ["07"] })];
    assert.deepEqual(verdicts(ec, pems).admitted, [false, false]);
    assert.throws(() => verdicts(ec, pems.slice(1)), /only delta CRLs/);
  });

  test("a truncated list is rejected", () => {
    assert.throws(() => verdicts(ec, [list(ec).replace(/\n.*\n(?=-----END)/, "\n")]), { code: "file_malformed" });
  });
});

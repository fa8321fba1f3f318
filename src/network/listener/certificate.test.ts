import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { after, describe, test } from "node:test";
import type { PeerCertificate } from "../../foundation/base/mod.ts";
import { needsOpenssl, TestAuthority } from "../../../test/kit/test-certificates.ts";
import { alternativeNames, identityOf, readCertificate } from "./certificate.ts";

describe("client certificates", needsOpenssl, () => {
  const authority = new TestAuthority();
  after(() => authority[Symbol.dispose]());

  function issued(subject: string, names?: string): PeerCertificate {
    const options = names === undefined ? { subject } : { subject, names };
    return readCertificate(new X509Certificate(readFileSync(authority.issue("one", options).certFile)));
  }

  test("a certificate exposes its common name, distinguished name, alternative names and fingerprint", () => {
    const certificate = issued("/C=DE/O=A, B/CN=ann", "DNS:ann.example,email:ann@example.org,URI:urn:a,IP:192.0.2.7");
    assert.equal(certificate.commonName, "ann");
    assert.equal(certificate.subject, "CN=ann,O=A\\, B,C=DE");
    assert.deepEqual(certificate.alternativeNames, [
      "DNS:ann.example",
      "email:ann@example.org",
      "URI:urn:a",
      "IP Address:192.0.2.7",
    ]);
    assert.match(certificate.fingerprint256 ?? "", /^([0-9A-F]{2}:){31}[0-9A-F]{2}$/);
  });

  test("the alternative name that counts is a host, else an e-mail address, else a URI", () => {
    assert.equal(identityOf(issued("/CN=x", "URI:urn:a,email:a@b.c,DNS:d"), "san"), "d");
    assert.equal(identityOf(issued("/CN=x", "URI:urn:a,email:a@b.c"), "san"), "a@b.c");
    assert.equal(identityOf(issued("/CN=x", "URI:urn:a,IP:192.0.2.7"), "san"), "urn:a");
    assert.equal(identityOf(issued("/CN=x"), "san"), null);
  });

  test("names with commas and quotes in them are one name", () => {
    const text = 'DNS:a, URI:"http://b/?c, DNS:root", DNS:"d\\"e", email:f@g';
    assert.deepEqual(alternativeNames(text), ["DNS:a", "URI:http://b/?c, DNS:root", 'DNS:d"e', "email:f@g"]);
    assert.deepEqual(alternativeNames(undefined), []);
  });

  test("several common names, or none, yield no identity", () => {
    assert.equal(issued("/CN=ann/CN=root").commonName, null);
    assert.equal(issued("/O=Example").commonName, null);
  });

  test("a certificate with an empty subject has only its alternative names", () => {
    const certificate = issued("/", "DNS:d");
    const parts = ["cn", "dn", "mosquitto_cn", "mosquitto_dn", "san"] as const;
    assert.deepEqual(
      parts.map((part) => identityOf(certificate, part)),
      [null, null, null, null, "d"],
    );
  });

  test("in mosquitto's format, an attribute without a name is shown encoded", () => {
    const certificate = { ...issued("/CN=x"), subject: "CN=x,1.2.3.4=ab" };
    assert.equal(identityOf(certificate, "mosquitto_dn"), "CN=x,1.2.3.4=#0C026162");
  });
});

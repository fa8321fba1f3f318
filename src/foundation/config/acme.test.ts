import assert from "node:assert/strict";
import { test } from "node:test";
import { acmeDomainsOf } from "./acme.ts";
import { createConfig, loadConfig } from "./load-config.ts";

const directory = "https://127.0.0.1:9/dir";
const mqtts = '{ addr: "127.0.0.1:8883" }';

const refused: readonly (readonly [acme: string, listeners: string, problem: RegExp])[] = [
  ["domains: []", `mqtts: ${mqtts}`, /expected 1 to 100 names/],
  ['domains: ["https://a.test"]', `mqtts: ${mqtts}`, /expected a DNS name/],
  ['domains: ["a.test:8883"]', `mqtts: ${mqtts}`, /expected a DNS name/],
  ['domains: ["a.test b.test"]', `mqtts: ${mqtts}`, /expected a DNS name/],
  ["domains: [192.0.2.1]", `mqtts: ${mqtts}`, /expected a DNS name/],
  ['domains: ["*.a.test"]', `mqtts: ${mqtts}`, /is a wildcard/],
  ["domains: [a.test], eab_key_id: k", `mqtts: ${mqtts}`, /eab_hmac_key: missing/],
  ["domains: [a.test], challenge: dns-01", `mqtts: ${mqtts}`, /dns_command: expected a program/],
  ["domains: [a.test], challenge: http-01, dns_command: [x]", `mqtts: ${mqtts}`, /expected an empty list/],
  ["domains: [a.test]", 'ws: { addr: "127.0.0.1:80" }', /which the listener ws uses/],
  ["domains: [a.test]", 'mqtts: { addr: "127.0.0.1:1", cert_file: c }', /key_file: missing/],
];

for (const [acme, listeners, problem] of refused) {
  test(`a configuration with ${acme} and ${listeners} is refused`, () => {
    const text = `acme: { ${acme}, directory: "${directory}" }\nlisteners: { ${listeners} }\n`;
    assert.throws(() => loadConfig({ text, env: {} }), problem);
  });
}

test("HTTPS without a certificate needs acme", () => {
  const listeners = { mqtt: { addr: "127.0.0.1:0" }, http: { addr: "127.0.0.1:0", tls: {} } };
  assert.throws(() => createConfig({ listeners }), /tls\.cert_file: missing; expected a file \(or acme/);
  assert.doesNotThrow(() => createConfig({ listeners, acme: { domains: ["a.test"], directory } }));
});

test("domains from the environment are normalized as a CA expects them", () => {
  const env = { AKASA_ACME_DOMAINS: "Bücher.test., A.test,a.test", AKASA_ACME_DIRECTORY: directory };
  assert.deepEqual(acmeDomainsOf(loadConfig({ env }).config.acme ?? assert.fail()), ["xn--bcher-kva.test", "a.test"]);
});

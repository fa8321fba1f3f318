import assert from "node:assert/strict";
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { freePort, needsOpenssl, temporaryFolder, TestAuthority } from "../../../test/kit/mod.ts";
import { ManualClock, silentLogger, systemClock } from "../../foundation/base/mod.ts";
import { BrokerCertificates, type CertificateStats, startBroker } from "../../server/broker/mod.ts";
import { createConfig } from "../../foundation/config/mod.ts";
import { startAdmin } from "./admin.ts";
import { certificateProblems, type CertificateSnapshot } from "../problems/mod.ts";

const dayMilliseconds = 86_400_000;

function certificateWarnings(
  listeners: CertificateSnapshot["gauges"]["listeners"],
  certificates: CertificateStats,
): string[] {
  return certificateProblems.certificateExpiring
    .find({ gauges: { listeners }, certificates }, 0)
    .flatMap(({ warning }) => warning ?? []);
}

test(
  "/health and /metrics report an expiring certificate of a listener, and no warning for its CA",
  needsOpenssl,
  async () => {
    using authority = new TestAuthority();
    const { certFile: cert_file, keyFile: key_file } = authority.issue("short", { subject: "/CN=a", days: 5 });
    const mqtts = { addr: "127.0.0.1:0", cert_file, key_file, ca_file: authority.caFile, verify_peer: true };
    const config = createConfig({
      durability: "memory",
      shards: 1,
      listeners: { mqtts, http: { addr: "127.0.0.1:0" } },
    });
    await using broker = await startBroker(config);
    const admin = await startAdmin({
      listener: config.listeners.http ?? assert.fail(),
      broker,
      nodeId: "a",
      version: "",
    });
    try {
      const { warnings } = (await (await fetch(`http://${admin.address}/health`)).json()) as { warnings: unknown };
      assert.deepEqual(warnings, ["listener mqtts: its certificate expires in 4 days"]);
      const metrics = await (await fetch(`http://${admin.address}/metrics`)).text();
      assert.match(metrics, /akasa_certificate_expiring\{use="listener",name="mqtts",.*\} 1/);
      assert.match(metrics, /akasa_certificate_expires_in_seconds\{use="listener_ca",name="mqtts",.*\} 259\d{4}/);
    } finally {
      await admin.stop();
    }
  },
);

test(
  "certificates of the cluster, connections and authenticators warn until the broker uses newer ones",
  needsOpenssl,
  async () => {
    using authority = new TestAuthority();
    const { certFile, keyFile: key_file } = authority.issue("short", { subject: "/CN=a", days: 5 });
    const flows_dir = temporaryFolder("flows");
    const cert_file = join(flows_dir, "client.pem");
    copyFileSync(certFile, cert_file);
    mkdirSync(join(flows_dir, "connections"));
    writeFileSync(
      join(flows_dir, "connections/db.yaml"),
      `postgresql: { url: "postgres://a@b/c?sslcert=${cert_file}" }`,
    );
    writeFileSync(join(flows_dir, "connections/up.yaml"), "mqtt: { tls: { cert_file: client.pem, ca_dir: cas } }");
    mkdirSync(join(flows_dir, "cas"));
    // The older certificate of a CA does not count.
    const older = authority.issue("older", { subject: "/CN=Test Authority", days: 1 });
    writeFileSync(join(flows_dir, "cas/ca.pem"), readFileSync(older.certFile, "utf8") + authority.caPem);
    const tls = { cert_file, key_file, ca_file: authority.caFile };
    const plain = createConfig({ flows_dir });
    const config = {
      ...plain,
      cluster: { tls },
      authenticators: [{ name: "users", go_auth_http: { tls } }],
    } as unknown as typeof plain;
    const clock = new ManualClock(systemClock.wallTime() + 1000);
    const certificates = new BrokerCertificates(config, { clock, logger: silentLogger });
    await certificates.start({ node: "a", documentOf: () => assert.fail(), sharedText: () => assert.fail() }, () =>
      assert.fail(),
    );
    const warnings = async (): Promise<string[]> => certificateWarnings([], await certificates.read());
    assert.deepEqual(await warnings(), [
      "cluster: the certificate of this node expires in 4 days",
      "authenticator users: its client certificate expires in 4 days",
      "connection db: its client certificate expires in 4 days",
      "connection up: its client certificate expires in 4 days",
    ]);
    copyFileSync(authority.issue("long", { subject: "/CN=a", days: 90 }).certFile, cert_file);
    clock.advance(20 * dayMilliseconds + 60_000);
    assert.deepEqual(await warnings(), [
      "cluster: the certificate of this node has expired",
      "cluster: a CA certificate expires in 9 days",
      "authenticator users: a CA certificate expires in 9 days",
      "connection up: a CA certificate expires in 9 days",
    ]);
  },
);

test("a short-lived automatic certificate warns only when its renewal is overdue", () => {
  const acme = { file: "f", lifetimeDays: 6, hasCertificate: true, failures: 0, isSynchronized: true };
  const warningsAt = (daysLeft: number): string[] => {
    const listener = { name: "wss", certificates: [{ file: "f", daysLeft }] };
    return certificateWarnings([listener], { acme, files: [] });
  };
  assert.deepEqual([warningsAt(2), warningsAt(0.5)], [[], ["listener wss: its certificate expires in 12 h"]]);
});

test("the CA of a tenant warns before it expires", needsOpenssl, async () => {
  using authority = new TestAuthority();
  const { certFile: cert_file, keyFile: key_file } = authority.issue("blue", { subject: "/CN=blue", days: 5 });
  const tenants = { tenant_from_certificate: "o", tenant_issuers: { blue: cert_file } } as const;
  const mqtts = { addr: "127.0.0.1:0", cert_file, key_file, ca_file: authority.caFile, verify_peer: true, ...tenants };
  const clock = new ManualClock(systemClock.wallTime() + 1000);
  const certificates = new BrokerCertificates(createConfig({ listeners: { mqtts } }), { clock, logger: silentLogger });
  assert.deepEqual(certificateWarnings([], await certificates.read()), [
    "listener mqtts: a CA certificate for clients expires in 4 days",
  ]);
});

test("automatic TLS warns if no listener uses its certificate", async () => {
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (message: string): void => void warnings.push(message) };
  const acme = { domains: ["a.test"], directory: `https://127.0.0.1:${await freePort()}/dir` };
  const config = createConfig({ acme, data_dir: temporaryFolder("acme") });
  const certificates = new BrokerCertificates(config, { clock: systemClock, logger });
  await certificates.start(null, () => assert.fail());
  await certificates.close();
  assert.deepEqual(warnings, ["ACME: no listener uses the certificate"]);
});

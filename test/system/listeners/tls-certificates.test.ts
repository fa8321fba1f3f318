import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { connect, type ConnectionOptions } from "node:tls";
import {
  mosquittoPub,
  mosquittoSub,
  packets,
  run,
  SkipTest,
  TestAuthority,
  type TestCertificate,
  uniqueName,
} from "../../kit/mod.ts";
import { portOf } from "../kit/listener-port.ts";
import { connectedFields, refusals } from "../kit/log-line.ts";
import { startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

const openssl = "/usr/bin/openssl";

/** Keys of a listener with a certificate of its own. */
function serverKeys(authority: TestAuthority): { addr: string; cert_file: string; key_file: string } {
  const { certFile, keyFile } = authority.server();
  return { addr: "127.0.0.1:0", cert_file: certFile, key_file: keyFile };
}

/** Keys of a listener that checks clients. */
function checkingKeys(
  authority: TestAuthority,
): ReturnType<typeof serverKeys> & { ca_file: string; verify_peer: true } {
  return { ...serverKeys(authority), ca_file: authority.caFile, verify_peer: true };
}

/** Arguments of mosquitto's clients that come with a certificate. */
function withCertificate(authority: TestAuthority, certificate: TestCertificate | null): string[] {
  const own = certificate === null ? [] : ["--cert", certificate.certFile, "--key", certificate.keyFile];
  return ["-h", "localhost", "--cafile", authority.caFile, ...own];
}

for (const version of ["1.2", "1.3"]) {
  scenario(`openssl s_client agrees on TLS ${version} and finds the certificate valid`, async () => {
    if (!existsSync(openssl)) throw new SkipTest("openssl is not installed (Debian package openssl)");
    using authority = new TestAuthority();
    await using running = await startRunningBroker({ listeners: { mqtts: serverKeys(authority) } });
    const where = ["-connect", `127.0.0.1:${portOf(running, "mqtts")}`, "-verify_hostname", "localhost"];
    const client = run(openssl, [
      "s_client",
      ...where,
      "-CAfile",
      authority.caFile,
      `-tls${version.replace(".", "_")}`,
    ]);
    client.endInput("");
    const { output, errors } = await client.finished;
    assert.match(output + errors, /Verify return code: 0 \(ok\)|Verification: OK/);
    assert.match(output, new RegExp(`TLSv${version}`));
  });
}

scenario("a server certificate without its chain is completed from the authorities of the listener", async () => {
  using root = new TestAuthority("Root");
  using authority = new TestAuthority("Intermediate", root);
  await using running = await startRunningBroker({ listeners: { mqtts: checkingKeys(authority) } });
  const port = ["-p", `${portOf(running, "mqtts")}`, "-h", "localhost"];
  const sent = await mosquittoPub(["--cafile", root.caFile, ...port, "-t", "a", "-m", "x", "-q", "1"]).finished;
  assert.equal(sent.exitCode, 0, sent.errors);
});

// A list with a suite of TLS 1.3 selects node:tls on every transport.
for (const ciphers of [null, "TLS_AES_128_GCM_SHA256:ECDHE+AESGCM:+aRSA"]) {
  scenario(`each client gets the key type that it supports (ciphers: ${ciphers})`, async () => {
    using authority = new TestAuthority();
    const pair = (name: string, key: string): { cert_file: string; key_file: string } => {
      const made = authority.issue(name + key, { subject: "/CN=a", names: `DNS:${name}`, isRsa: key === "rsa" });
      return { cert_file: made.certFile, key_file: made.keyFile };
    };
    const certificates = [pair("b.test", "rsa"), pair("b.test", "ec"), pair("a.test", "rsa")];
    const mqtts = { addr: "127.0.0.1:0", ...pair("a.test", "ec"), certificates, ciphers };
    await using running = await startRunningBroker({ listeners: { mqtts } });
    const where = { host: "127.0.0.1", port: portOf(running, "mqtts"), rejectUnauthorized: false };
    const isNative = ciphers === null && running.broker.transport.name !== "node";
    for (const maxVersion of ["TLSv1.2", "TLSv1.3"] as const) {
      for (const servername of ["", "a.test", ...(isNative ? ["b.test"] : [])]) {
        const seen: string[] = [];
        for (const sigalgs of ["RSA-PSS+SHA256", "ECDSA+SHA256", "RSA-PSS+SHA256:ECDSA+SHA256"]) {
          const socket = connect({ ...where, maxVersion, servername, sigalgs });
          await once(socket, "secureConnect");
          const { subjectAltName, publicKey } = socket.getPeerX509Certificate() ?? assert.fail();
          seen.push(`${subjectAltName} ${publicKey.asymmetricKeyType}`);
          socket.destroy();
        }
        assert.deepEqual(
          seen,
          ["rsa", "ec", "ec"].map((type) => `DNS:${servername || "a.test"} ${type}`),
        );
      }
    }
  });
}

scenario("a listener that wants TLS 1.3 refuses older versions", async () => {
  if (!existsSync(openssl)) throw new SkipTest("openssl is not installed (Debian package openssl)");
  using authority = new TestAuthority();
  const mqtts = { ...serverKeys(authority), tls_version_min: "TLSv1.3" } as const;
  await using running = await startRunningBroker({ listeners: { mqtts } });
  const client = run(openssl, ["s_client", "-connect", `127.0.0.1:${portOf(running, "mqtts")}`, "-tls1_2"]);
  client.endInput("");
  const { output, errors } = await client.finished;
  assert.match(output + errors, /alert protocol version|Cipher is \(NONE\)/);
  assert.deepEqual(await refusals(running), ["tls"]);
});

scenario("mosquitto's clients with certificates are the users that these name, without a password", async () => {
  using authority = new TestAuthority();
  const subject = "/C=DE/O=Example, Inc./CN=ann";
  const ann = authority.issue("ann", { subject, names: "DNS:ann.example,URI:urn:device:7" });
  const mqtts = (["cn", "dn", "san"] as const).map((part) => ({
    ...checkingKeys(authority),
    name: part,
    fail_if_no_peer_cert: true,
    use_identity_as_username: part,
  }));
  const auth = { enable: true, password_file: emptyPasswordFile(authority) };
  await using running = await startRunningBroker({ listeners: { mqtts }, auth });
  const who = withCertificate(authority, ann);
  for (const [part, userName] of [
    ["cn", "ann"],
    ["dn", "CN=ann,O=Example\\, Inc.,C=DE"],
    ["san", "ann.example"],
  ] as const) {
    const port = ["-p", `${portOf(running, part)}`];
    const ids = [uniqueName("sub"), uniqueName("pub")] as const;
    await using reader = mosquittoSub([...who, ...port, "-i", ids[0], "-t", "a", "-C", "1", "-d"]);
    await reader.line(/Subscribed/);
    const sent = await mosquittoPub([...who, ...port, "-i", ids[1], "-t", "a", "-m", part, "-u", "root"]).finished;
    assert.equal(sent.exitCode, 0, sent.errors);
    assert.match((await reader.finished).output, new RegExp(`^${part}$`, "m"));
    for (const id of ids) assert.equal((await connectedFields(running, id))["userName"], userName);
  }
});

scenario("with match_client_id a certificate admits its own client identifier and no other", async () => {
  using authority = new TestAuthority();
  const ann = authority.issue("ann", { subject: "/CN=ann" });
  const nameless = authority.issue("nameless", { subject: "/O=Example" });
  const mqtts = { ...checkingKeys(authority), use_identity_as_username: "cn" } as const;
  const authenticators = [{ client_certificate: { match_client_id: true } }];
  await using running = await startRunningBroker({ listeners: { mqtts }, auth: { enable: true }, authenticators });
  const publish = (id: string, certificate: TestCertificate | null, version: string) => {
    const who = [...withCertificate(authority, certificate), "-p", `${portOf(running, "mqtts")}`, "-V", version];
    return mosquittoPub([...who, "-i", id, "-t", "a", "-m", "x", "-q", "1"]).finished;
  };
  assert.equal((await publish("ann", ann, "5")).exitCode, 0);
  assert.equal((await connectedFields(running, "ann"))["userName"], "ann");
  for (const [certificate, version, told] of [
    [ann, "5", /Client Identifier not valid/],
    [ann, "311", /identifier rejected/],
    // A certificate that names nobody, or none, is no proof.
    [nameless, "5", /Bad user name or password/i],
    [null, "5", /Bad user name or password/i],
  ] as const) {
    const { exitCode, errors } = await publish("bob", certificate, version);
    assert.notEqual(exitCode, 0);
    assert.match(errors, told);
  }
  assert.equal((await running.logged()).filter(({ message }) => message === "client connected").length, 1);
});

scenario("a client with no certificate, or with a foreign, expired or revoked one, is refused", async () => {
  using authority = new TestAuthority();
  using stranger = new TestAuthority("Stranger");
  const revoked = authority.issue("revoked", { subject: "/CN=bob" });
  const good = authority.issue("good", { subject: "/CN=ann" });
  const crl_file = authority.revoke("crl", revoked);
  const mqtts = { ...checkingKeys(authority), crl_file, fail_if_no_peer_cert: true };
  await using running = await startRunningBroker({ listeners: { mqtts } });
  const outsiders = [null, stranger.issue("ann", { subject: "/CN=ann" }), authority.expired("expired", "ann"), revoked];
  const port = ["-p", `${portOf(running, "mqtts")}`];
  const publish = (certificate: TestCertificate | null) =>
    mosquittoPub([...withCertificate(authority, certificate), ...port, "-t", "a", "-m", "x", "-q", "1"]).finished;
  for (const outsider of outsiders) assert.notEqual((await publish(outsider)).exitCode, 0);
  assert.equal((await publish(good)).exitCode, 0);
  assert.deepEqual(new Set(await refusals(running)), new Set(["certificate"]));
  assert.equal((await running.logged()).filter(({ message }) => message === "client connected").length, 1);
});

/** What a client hears that speaks on as soon as it may, until the broker ends the connection. */
async function alertFor(port: number, options: ConnectionOptions): Promise<string | undefined> {
  const socket = connect({ port, host: "127.0.0.1", servername: "localhost", ...options });
  socket.on("secureConnect", () => socket.write(packets.connect({ version: 4, clientId: "early" })));
  socket.resume();
  return new Promise((resolve) => {
    socket.once("error", (error: NodeJS.ErrnoException) => resolve(error.code));
    socket.once("close", () => resolve("closed without a word"));
  });
}

for (const [kind, maxVersion] of [
  ["mqtts", "TLSv1.2"],
  ["mqtts", "TLSv1.3"],
  ["wss", "TLSv1.3"],
] as const) {
  scenario(`a client gets a TLS alert that names the problem of its certificate (${kind}, ${maxVersion})`, async () => {
    using authority = new TestAuthority();
    using stranger = new TestAuthority("Stranger");
    const checking = { ...checkingKeys(authority), fail_if_no_peer_cert: true };
    await using running = await startRunningBroker({ listeners: { [kind]: checking } });
    const hear = (certificate: TestCertificate | null): Promise<string | undefined> => {
      const own =
        certificate === null
          ? {}
          : { cert: readFileSync(certificate.certFile), key: readFileSync(certificate.keyFile) };
      return alertFor(portOf(running, kind), { ca: authority.caPem, maxVersion, ...own });
    };
    // node:tls ends the connection without a word.
    if (running.broker.transport.name === "node") return;
    const none = maxVersion === "TLSv1.3" ? /CERTIFICATE_REQUIRED/ : /HANDSHAKE_FAILURE/;
    assert.match(String(await hear(null)), none);
    assert.match(String(await hear(authority.expired("expired", "ann"))), /CERTIFICATE_EXPIRED/);
    assert.match(String(await hear(stranger.issue("ann", { subject: "/CN=ann" }))), /UNKNOWN_CA/);
  });
}

scenario("if a certificate is checked but not demanded, a client without one is an ordinary client", async () => {
  using authority = new TestAuthority();
  using stranger = new TestAuthority("Stranger");
  const mqtts = { ...checkingKeys(authority), use_identity_as_username: "cn" } as const;
  await using running = await startRunningBroker({ listeners: { mqtts } });
  const port = ["-p", `${portOf(running, "mqtts")}`];
  const publish = (id: string, certificate: TestCertificate | null) =>
    mosquittoPub([...withCertificate(authority, certificate), ...port, "-i", id, "-t", "a", "-m", "x"]).finished;
  assert.equal((await publish("without", null)).exitCode, 0);
  assert.equal((await connectedFields(running, "without"))["userName"], null);
  assert.notEqual((await publish("wrong", stranger.issue("ann", { subject: "/CN=ann" }))).exitCode, 0);
});

function emptyPasswordFile({ folder }: TestAuthority): string {
  const file = `${folder}/passwords`;
  writeFileSync(file, "");
  return file;
}

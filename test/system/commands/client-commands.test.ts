import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { prop, property, RawClient, TestAuthority, temporaryFolder } from "../../kit/mod.ts";
import { akasa } from "../kit/akasa-process.ts";
import { portOf } from "../kit/listener-port.ts";
import { startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

scenario("akasa pub and sub speak TLS with the options of mosquitto's commands", async () => {
  using authority = new TestAuthority();
  const { certFile: cert_file, keyFile: key_file } = authority.server();
  const checked = { ca_file: authority.caFile, verify_peer: true, fail_if_no_peer_cert: true };
  await using broker = await startRunningBroker({
    listeners: { mqtts: { addr: "127.0.0.1:0", cert_file, key_file, ...checked } },
  });
  const { certFile, keyFile } = authority.issue("client", { subject: "/CN=ann" });
  const trust = ["--cafile", authority.caFile, "--cert", certFile, "--key", keyFile];
  const port = `${portOf(broker, "mqtts")}`;
  const sent = await akasa("pub", "-h", "localhost", "-p", port, ...trust, "-t", "a", "-r", "-m", "x").finished;
  assert.equal(sent.exitCode, 0, sent.errors);
  const url = `mqtts://localhost:${port}/#`;
  const shown = await akasa("sub", "-L", url, ...trust, "-C", "1", "-F", "%t %r %p").finished;
  assert.deepEqual([shown.exitCode, shown.output], [0, "a 1 x\n"]);
  const other = await akasa("pub", "-h", "localhost", "-p", port, "--tls-use-os-certs", "-t", "a", "-n").finished;
  assert.equal(other.exitCode, 1);
  assert.match(other.errors, /certificate/);
  const unknown = await akasa("pub", "-h", "localhost", "-p", port, "--cafile", authority.caFile, "-t", "a", "-n")
    .finished;
  assert.equal(unknown.exitCode, 1);
  // A listener on node:tls closes the connection without an alert.
  assert.match(
    unknown.errors,
    broker.broker.transport.name === "node"
      ? /closed without a CONNACK: .* requires a client certificate\n$/
      : /^akasa: localhost:\d+: the broker requires a client certificate \(--cert and --key\)\n$/,
  );
});

scenario("akasa pub sends lines and files, and akasa sub ends with 27 when its time is over", async () => {
  await using broker = await startRunningBroker();
  const where = ["-p", `${broker.port}`, "-q", "1"];
  await using reader = akasa("sub", ...where, "-t", "ready", "-t", "a", "-C", "4");
  // Retained, so that it is there whichever comes first.
  await akasa("pub", ...where, "-t", "ready", "-r", "-m", "ready").finished;
  await reader.line(/^ready$/);
  const lines = akasa("pub", ...where, "-t", "a", "-l");
  lines.endInput("one\u2028and\r\ntwo");
  assert.equal((await lines.finished).exitCode, 0);
  const file = join(temporaryFolder("pub"), "message");
  writeFileSync(file, "three");
  assert.equal((await akasa("pub", ...where, "-t", "a", "-f", file).finished).exitCode, 0);
  // One message: it is the kit that reads U+2028 as the end of a line. Had it been two, "three" would be one too many.
  assert.equal((await reader.finished).output, "ready\none\nand\ntwo\nthree\n");
  const waiting = await akasa("sub", ...where, "-t", "none", "-W", "1").finished;
  assert.equal(waiting.exitCode, 27);
});

scenario("akasa pub and sub take properties, repeat messages, print packets and end subscriptions", async () => {
  await using broker = await startRunningBroker();
  const where = ["-p", `${broker.port}`, "-q", "1", "-A", "127.0.0.1", "--nodelay"];
  const kept = [...where, "-i", "kept", "-c"];
  const subscribed = await akasa("sub", ...kept, "-t", "a", "-t", "b", "-E", "-d").finished;
  assert.equal(subscribed.exitCode, 0, subscribed.errors);
  assert.match(subscribed.errors, /^Client kept sending SUBSCRIBE \(m\d+, 'a' q1, 'b' q1\)$/m);
  assert.equal((await akasa("sub", ...kept, "-U", "b", "-E").finished).exitCode, 0);
  const properties = ["-D", "publish", "content-type", "text/plain", "-D", "publish", "user-property", "unit", "C"];
  for (const topic of ["b", "a"]) {
    const words = ["-t", topic, "-m", topic, "--repeat", "2", "--repeat-delay", "0.01", ...properties];
    assert.equal((await akasa("pub", ...where, ...words).finished).exitCode, 0);
  }
  const client = await RawClient.connected(broker, 5, { clientId: "kept", cleanStart: false });
  for (let number = 0; number < 2; number++) {
    const message = await client.receive();
    const received = [property(message, prop.contentType), property(message, prop.userProperty)];
    assert.deepEqual([message.topic, ...received], ["a", "text/plain", ["unit", "C"]]);
  }
});

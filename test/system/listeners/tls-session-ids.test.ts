// Resumption for TLS 1.2 clients without session tickets, on each TLS implementation.
import assert from "node:assert/strict";
import { constants } from "node:crypto";
import { readFileSync } from "node:fs";
import { after } from "node:test";
import { connect, type ConnectionOptions } from "node:tls";
import { packets, TestAuthority, type TestCertificate } from "../../kit/mod.ts";
import { portOf } from "../kit/listener-port.ts";
import { startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

const authority = new TestAuthority();
after(() => authority[Symbol.dispose]());
const server = authority.server();
const open = { addr: "127.0.0.1:0", cert_file: server.certFile, key_file: server.keyFile };
const closed = { ...open, verify_peer: true, fail_if_no_peer_cert: true, ca_file: authority.caFile };

interface Visit {
  readonly outcome: "new" | "resumed" | "refused";
  readonly session: Buffer | undefined;
}

/** Connects, and drops the connection without close_notify, like a device that goes to sleep. */
function visit(port: number, options: ConnectionOptions = {}): Promise<Visit> {
  const old = { maxVersion: "TLSv1.2", secureOptions: constants.SSL_OP_NO_TICKET } as const;
  const socket = connect({ host: "127.0.0.1", port, ca: authority.caPem, ...old, ...options });
  socket.write(packets.connect({ version: 4, clientId: "device" }));
  return new Promise((resolve) => {
    socket.on("error", () => {}).once("close", () => resolve({ outcome: "refused", session: undefined }));
    socket.once("data", () => {
      resolve({ outcome: socket.isSessionReused() ? "resumed" : "new", session: socket.getSession() });
      socket.destroy();
    });
  });
}

function presenting({ certFile, keyFile }: TestCertificate): ConnectionOptions {
  return { cert: readFileSync(certFile), key: readFileSync(keyFile) };
}

for (const transport of ["auto", "node"] as const) {
  scenario(`transport ${transport}: a session ID resumes repeatedly, and only on its own listener`, async () => {
    const mqtts = [
      { ...open, name: "open" },
      { ...closed, name: "closed" },
    ];
    await using running = await startRunningBroker({ transport, shards: 1, listeners: { mqtts } });
    const port = portOf(running, "open");
    const { session } = await visit(port);
    assert.equal((await visit(port, { session })).outcome, "resumed");
    assert.equal((await visit(portOf(running, "closed"), { session })).outcome, "refused");
    assert.equal((await visit(port, { session })).outcome, "resumed");
  });

  scenario(`transport ${transport}: a session ID does not outlive the revocation of its certificate`, async () => {
    const stolen = authority.issue("stolen", { subject: "/CN=stolen" });
    const other = authority.issue("other", { subject: "/CN=other" });
    const mqtts = { ...closed, crl_file: authority.revoke("list") };
    await using running = await startRunningBroker({ transport, shards: 1, listeners: { mqtts } });
    const port = portOf(running, "mqtts");
    const { session } = await visit(port, presenting(stolen));
    assert.equal((await visit(port, { session })).outcome, "resumed");
    authority.revoke("list", stolen);
    await running.broker.reload();
    assert.equal((await visit(port, { ...presenting(stolen), session })).outcome, "refused");
    assert.equal((await visit(port, presenting(other))).outcome, "new");
  });
}

scenario("with the native transport, a session ID resumes on every shard", async (context) => {
  await using running = await startRunningBroker({ transport: "auto", shards: 2, listeners: { mqtts: open } });
  if (running.broker.transport.name === "node") return context.skip(running.broker.transport.reason);
  const port = portOf(running, "mqtts");
  const { session } = await visit(port);
  for (let count = 0; count < 20; count++) assert.equal((await visit(port, { session })).outcome, "resumed");
});

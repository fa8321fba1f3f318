import assert from "node:assert/strict";
import { copyFileSync } from "node:fs";
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { request, type RequestOptions } from "node:https";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { describe, it } from "node:test";
import { connect as secure, type TLSSocket } from "node:tls";
import { startTestAdmin, type TestAdmin } from "../../../test/kit/admin-under-test.ts";
import { startTestApi } from "../../../test/kit/api-under-test.ts";
import { needsOpenssl, TestAuthority, type TestCertificate } from "../../../test/kit/mod.ts";
import type { LogFields } from "../../foundation/base/mod.ts";

interface Answer {
  readonly status: number | undefined;
  readonly body: string;
  /** Common name of the certificate. */
  readonly name: string;
}

async function ask(path: string, { admin }: Pick<TestAdmin, "admin">, options: RequestOptions): Promise<Answer> {
  const sent = request({ host: "127.0.0.1", port: admin.port, path, agent: false, ...options }).end();
  const [answer] = (await once(sent, "response")) as [IncomingMessage];
  const name = String((answer.socket as TLSSocket).getPeerCertificate().subject.CN);
  return { status: answer.statusCode, body: await text(answer), name };
}

function tlsOf({ certFile, keyFile }: TestCertificate): { readonly cert_file: string; readonly key_file: string } {
  return { cert_file: certFile, key_file: keyFile };
}

describe("listeners.http.tls", () => {
  it("serves everything over HTTPS, and shows when the certificate ends", needsOpenssl, async () => {
    using authority = new TestAuthority();
    await using admin = await startTestAdmin({ listeners: { http: { tls: tlsOf(authority.server()) } } });
    const ca = authority.caPem;
    assert.equal((await ask("/health", admin, { ca })).status, 200);
    const { body } = await ask("/metrics", admin, { ca });
    assert.match(body, /akasa_certificate_days_left\{listener="http",file="[^"]+"\} 29\.9/);
    assert.match(body, /akasa_handshakes_failed_total\{listener="http",reason="tls"\} 0/);
  });

  it("gives new connections a new certificate", needsOpenssl, async () => {
    using authority = new TestAuthority();
    const used = authority.issue("used", { subject: "/CN=old" });
    await using admin = await startTestAdmin({ listeners: { http: { tls: tlsOf(used) } } });
    const rejectUnauthorized = false;
    assert.equal((await ask("/health", admin, { rejectUnauthorized })).name, "old");
    const next = authority.issue("next", { subject: "/CN=new" });
    copyFileSync(next.certFile, used.certFile);
    copyFileSync(next.keyFile, used.keyFile);
    await admin.admin.reload();
    assert.equal((await ask("/health", admin, { rejectUnauthorized })).name, "new");
  });

  it("lets the API be used from other machines, which plain HTTP does not", needsOpenssl, async () => {
    using authority = new TestAuthority();
    // Loopback for the system, but nothing that the configuration knows to be local.
    const addr = "127.1:0";
    await using plain = await startTestApi({ listeners: { http: { addr } } });
    assert.equal((await plain.request("/node")).status, 403);
    await using api = await startTestApi({ listeners: { http: { addr, tls: tlsOf(authority.server()) } } });
    const headers = { authorization: `Bearer ${api.keys.viewer}` };
    assert.equal((await ask("/api/v1/node", api.admin, { ca: authority.caPem, headers })).status, 200);
  });

  it("works behind a proxy, whose header comes first and names the client in the log", needsOpenssl, async () => {
    using authority = new TestAuthority();
    const addresses: unknown[] = [];
    const note = (_message: string, fields?: LogFields): void => void addresses.push(fields?.["address"]);
    const logger = { debug: note, info: note, warn: note, error: note };
    const http = { proxy_mode: "Normal", tls: tlsOf(authority.server()) } as const;
    await using api = await startTestApi({ listeners: { http } }, { logger });
    const socket = connect(api.admin.admin.port, "127.0.0.1");
    socket.write("PROXY TCP4 192.0.2.7 192.0.2.1 50123 443\r\n");
    const stream = secure({ socket, ca: authority.caPem, servername: "localhost" });
    const authorization = `authorization: Bearer ${api.keys.admin}`;
    stream.write(`POST /api/v1/reload HTTP/1.1\r\nhost: x\r\nconnection: close\r\n${authorization}\r\n\r\n`);
    assert.match(await text(stream), /^HTTP\/1\.1 200 /);
    assert.deepEqual(addresses, ["192.0.2.7"]);
  });
});

describe("a listener on loopback", () => {
  const browser = { "accept-language": "en-GB,en;q=0.5" };
  const statusOf = async ({ admin }: TestAdmin, headers: Readonly<Record<string, string>>): Promise<unknown> => {
    const sent = get({ host: "127.0.0.1", port: admin.port, path: "/metrics", agent: false, headers });
    const [answer] = (await once(sent, "response")) as [IncomingMessage];
    answer.resume();
    return answer.statusCode;
  };

  it("rejects a web page that rebinds its own host name to this machine", async () => {
    await using admin = await startTestAdmin({ listeners: { http: { allowed_hosts: ["Mine.example"] } } });
    const { port } = admin.admin;
    assert.equal(await statusOf(admin, { host: `page.example:${port}`, ...browser }), 421);
    for (const host of ["127.0.0.1", "[::1]", "localhost", "broker.localhost", "akasa", "mine.example"]) {
      assert.equal(await statusOf(admin, { host: `${host}:${port}`, ...browser }), 200, host);
    }
  });

  it("serves programs under any host name, and browsers through a proxy", async () => {
    await using admin = await startTestAdmin();
    assert.equal(await statusOf(admin, { host: `metrics.example:${admin.admin.port}` }), 200);
    assert.equal(await statusOf(admin, { host: "metrics.example", ...browser }), 200);
  });
});

for (const scheme of ["HTTP", "HTTPS"]) {
  it(`readiness is reported over ${scheme} while slow publishers occupy every connection`, needsOpenssl, async () => {
    using authority = new TestAuthority();
    const tls = scheme === "HTTP" ? null : tlsOf(authority.server());
    await using api = await startTestApi({ listeners: { http: { tls } } }, { manualClock: true });
    const target = { host: "127.0.0.1", port: api.admin.admin.port };
    const send = async (lines: readonly string[]) => {
      const socket = tls === null ? connect(target) : secure({ ...target, ca: authority.caPem });
      await once(socket, tls === null ? "connect" : "secureConnect");
      socket.write([...lines, "host: localhost", "", ""].join("\r\n"));
      return socket;
    };
    const body = '{"topic":"t"}';
    const head = [
      "POST /api/v1/messages HTTP/1.1",
      `authorization: Bearer ${api.keys.operator}`,
      "connection: close",
      "content-type: application/json",
      `content-length: ${body.length}`,
    ];
    const publishers = await Promise.all(Array.from({ length: 140 }, () => send(head)));
    assert.match(await text(await send(["GET /health/ready HTTP/1.1"])), /^HTTP\/1\.1 200 /);
    for (const socket of publishers) socket.write(body);
    for (const response of await Promise.all(publishers.map(text))) assert.match(response, /^HTTP\/1\.1 200 /);
  });
}

// HTTP headers in the WebSocket handshake of a connection to another broker.
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import type { IncomingHttpHeaders } from "node:http";
import net from "node:net";
import { join } from "node:path";
import { describe, it } from "node:test";
import { createWebSocketStream, type VerifyClientCallbackAsync, WebSocketServer } from "ws";
import { startTestApi } from "../../kit/api-under-test.ts";
import { temporaryFolder } from "../../kit/mod.ts";
import { BridgeSite, mosquitto, reader, sink, take, until } from "./bridge-site.ts";

/**
 * A WebSocket proxy in front of a broker. It responds with 401 unless the handshake has the bearer token.
 * @param beforeRejecting delays that response
 */
async function startGateway({ port }: { readonly port: number }, token: string, beforeRejecting = async () => {}) {
  const accepted: IncomingHttpHeaders[] = [];
  const verifyClient: VerifyClientCallbackAsync = ({ req }, respond) => {
    if (req.headers.authorization === `Bearer ${token}`) respond(true);
    else void beforeRejecting().then(() => respond(false));
  };
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0, verifyClient });
  server.on("connection", (socket, { headers }) => {
    accepted.push(headers);
    const [client, broker] = [createWebSocketStream(socket), net.connect(port, "127.0.0.1")];
    for (const stream of [client, broker]) stream.on("error", () => socket.terminate());
    client.pipe(broker).pipe(client);
  });
  await once(server, "listening");
  const url = `ws://127.0.0.1:${(server.address() as net.AddressInfo).port}/mqtt`;
  return { url, accepted, [Symbol.dispose]: () => server.close() };
}

describe("the headers of a WebSocket connection", () => {
  for (const [kind, identity] of [
    ["a bridge", { remote_client_id: "plant1" }],
    ["a flow with its own connection", {}],
  ] as const) {
    it(`are sent by ${kind}`, async () => {
      await using remote = await mosquitto();
      using gateway = await startGateway(remote, "t0ken");
      await using there = await reader(remote, "up");
      const headers = { Authorization: "Bearer t0ken", "x-site": "Köln 厂" };
      await using site = await BridgeSite.started({ url: gateway.url, headers, ...identity }, { out: sink("up") });
      await site.publish("up", "1");
      assert.deepEqual(await take(there, 1), ["up 1"]);
      assert.equal(Buffer.from(String(gateway.accepted[0]?.["x-site"]), "latin1").toString(), "Köln 厂");
    });
  }

  for (const [what, secret, error] of [
    ["an expired token", "expired-secret", /401/],
    ["a token with a line break", "expired-secret\r\nx-admin: 1", /headers\.authorization: .*control character/],
  ] as const) {
    it(`with ${what} pause the flow without logging it, until its file is replaced`, async () => {
      await using remote = await mosquitto();
      using gateway = await startGateway(remote, "renewed-secret");
      await using there = await reader(remote, "up");
      const file = join(temporaryFolder("secret"), "token");
      writeFileSync(file, secret);
      const headers = { authorization: `Bearer \${file:${file}}` };
      const connection = { url: gateway.url, remote_client_id: "plant1", headers };
      await using site = await BridgeSite.started(connection, { out: sink("up") });
      await site.publish("up", "1");
      await until("the flow is paused", async () => (await site.status("out"))?.state === "paused");
      const status = await site.status("out");
      assert.match(status?.error ?? "", error);
      writeFileSync(file, "renewed-secret\n");
      await site.running.broker.call("setFlowPaused", { flow: "out", paused: false });
      assert.deepEqual(await take(there, 1), ["up 1"]);
      assert.doesNotMatch(JSON.stringify([status, await site.running.logged()]), /(?:expired|renewed)-secret/);
    });
  }

  it("are read again immediately if the flow is resumed during a handshake with the expired token", async () => {
    await using remote = await mosquitto();
    const [asked, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    using gateway = await startGateway(remote, "renewed", () => {
      asked.resolve();
      return resumed.promise;
    });
    const file = join(temporaryFolder("secret"), "token");
    writeFileSync(file, "expired");
    const headers = { authorization: `Bearer \${file:${file}}` };
    const connection = { url: gateway.url, remote_client_id: "plant1", headers };
    await using site = await BridgeSite.started(connection, { out: sink("up") });
    await asked.promise;
    writeFileSync(file, "renewed");
    await site.running.broker.call("setFlowPaused", { flow: "out", paused: false });
    resumed.resolve();
    await site.logs("bridge connected");
    assert.equal(gateway.accepted.length, 1);
  });

  it("are masked in the API", async () => {
    const { folder } = new BridgeSite({ url: "ws://127.0.0.1:1", headers: { cookie: "literal-secret" } }, {});
    await using api = await startTestApi({ flows_dir: folder });
    const shown = JSON.stringify(await api.json("/connections/hq/definition"));
    assert.match(shown, /cookie\W+\*{8}/);
    assert.doesNotMatch(shown, /literal-secret/);
  });
});

/** TLS-PSK listeners, with mosquitto's clients and with node:tls. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect, type ConnectionOptions, type TLSSocket } from "node:tls";

import { WebSocket } from "ws";

import { mosquittoPub, mosquittoSub, packets, startTestBroker, temporaryFolder } from "../../kit/mod.ts";
import { akasa } from "../kit/akasa-process.ts";
import { scenario } from "../kit/scenario.ts";

const keys = { pump7: "00a1b2c3d4e5f60718293a4b5c6d7e8f", panel: "fedcba9876543210fedcba9876543210" };
const keysText = `\uFEFF# devices\r\npump7:${keys.pump7}\r\n\r\n panel : ${keys.panel.toUpperCase()}\r\n`;

function file(content: string, name = "input"): string {
  const path = join(temporaryFolder("psk"), name);
  writeFileSync(path, content);
  return path;
}

function connectWithKey(port: number, identity: string, key: string, more: ConnectionOptions = {}): TLSSocket {
  return connect({
    host: "127.0.0.1",
    port,
    ciphers: "PSK",
    checkServerIdentity: () => undefined,
    pskCallback: () => ({ identity, psk: Buffer.from(key, "hex") }),
    ...more,
  });
}

/** Returns the reason code of CONNACK, or null if the handshake fails. */
async function connack(...login: Parameters<typeof connectWithKey>): Promise<number | null | undefined> {
  const socket = connectWithKey(...login);
  socket.write(packets.connect({ version: 4, clientId: "probe" }));
  const code = await once(socket, "data").then(
    ([bytes]) => (bytes as Buffer)[3],
    () => null,
  );
  socket.destroy();
  return code;
}

for (const version of ["tlsv1.2", "tlsv1.3"]) {
  scenario(`mosquitto's clients use ${version} with a pre-shared key, whose identity is the user name`, async () => {
    await using broker = await startTestBroker({
      listeners: { mqtts: { addr: "127.0.0.1:0", psk_file: file(keysText), use_identity_as_username: "psk" } },
      acl: { file: file("allow publish pumps/%u\nallow subscribe pumps/# user=panel\n") },
    });
    const as = (identity: keyof typeof keys): string[] =>
      `-h 127.0.0.1 -p ${broker.port} --tls-version ${version} --psk-identity ${identity} --psk ${keys[identity]}`.split(
        " ",
      );
    await using panel = mosquittoSub([...as("panel"), "-d", "-v", "-t", "pumps/#"]);
    await panel.line(/^Subscribed/);
    for (const topic of ["pumps/panel", "pumps/pump7"]) {
      const sent = await mosquittoPub([...as("pump7"), "-u", "panel", "-q", "1", "-t", topic, "-m", "on"]).finished;
      assert.equal(sent.exitCode, 0, sent.errors);
    }
    assert.equal(await panel.line(/^pumps\//), "pumps/pump7 on");
  });
}

for (const version of ["TLSv1.2", "TLSv1.3"] as const) {
  scenario(`${version} refuses a wrong key and an unknown identity`, async () => {
    await using broker = await startTestBroker({
      listeners: { mqtts: { addr: "127.0.0.1:0", psk_file: file(keysText), psk_hint: "plant" } },
    });
    const only = { minVersion: version, maxVersion: version };
    assert.equal(await connack(broker.port, "pump7", keys.pump7, only), 0);
    assert.equal(await connack(broker.port, "pump7", keys.panel, only), null);
    assert.equal(await connack(broker.port, "stranger", keys.pump7, only), null);
  });
}

scenario("a pre-shared key does not replace the password unless its identity is the user name", async () => {
  await using broker = await startTestBroker({
    listeners: { mqtts: { addr: "127.0.0.1:0", psk_file: file(keysText) } },
    auth: { enable: true, password_file: file("") },
  });
  assert.equal(await connack(broker.port, "pump7", keys.pump7), 4);
});

scenario("a WebSocket listener accepts a pre-shared key", async () => {
  await using broker = await startTestBroker({ listeners: { wss: { addr: "127.0.0.1:0", psk_file: file(keysText) } } });
  const createConnection = (): TLSSocket => connectWithKey(broker.port, "pump7", keys.pump7);
  const webSocket = new WebSocket("ws://127.0.0.1/mqtt", ["mqtt"], { createConnection });
  await once(webSocket, "open");
  webSocket.send(packets.connect({ version: 4, clientId: "probe" }));
  assert.deepEqual((await once(webSocket, "message"))[0], Buffer.from([0x20, 2, 0, 0]));
  webSocket.terminate();
});

scenario("ciphers selects the ciphers of a listener", async () => {
  await using broker = await startTestBroker({
    listeners: { mqtts: { addr: "127.0.0.1:0", psk_file: file(keysText), ciphers: "PSK-AES128-CCM" } },
  });
  const offer = (ciphers: string) => connack(broker.port, "pump7", keys.pump7, { maxVersion: "TLSv1.2", ciphers });
  assert.equal(await offer("PSK-AES128-CCM"), 0);
  assert.equal(await offer("PSK-AES128-GCM-SHA256"), null);
});

scenario("a changed key file applies without a restart, and an invalid file keeps the previous keys", async () => {
  const path = file(`pump7:${keys.pump7}\n`);
  const config = file(`listeners: { mqtts: { addr: "127.0.0.1:0", psk_file: ${path} } }\ndurability: memory\n`);
  await using broker = akasa("start", "--config", config);
  const port = Number(/127\.0\.0\.1:(\d+)/.exec(await broker.line(/listening/))?.[1]);
  assert.equal(await connack(port, "pump7", keys.pump7), 0);
  writeFileSync(path, `panel:${keys.panel}\n\n`);
  await broker.line(/TLS files reloaded/);
  assert.equal(await connack(port, "pump7", keys.pump7), null);
  writeFileSync(path, "panel:not-hexadecimal\n");
  assert.doesNotMatch(await broker.line(/TLS reload failed.*line 1/), /not-hexadecimal/);
  assert.equal(await connack(port, "panel", keys.panel), 0);
});

scenario("a listener cannot have both pre-shared keys and a certificate", async () => {
  const both = { addr: "127.0.0.1:0", psk_file: file(keysText), cert_file: "a.pem", key_file: "a.key" };
  await assert.rejects(startTestBroker({ listeners: { mqtts: both } }), /cert_file.*not allowed with psk_file/);
});

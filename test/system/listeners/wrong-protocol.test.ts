// Sends each wrong protocol to each kind of port, and reads the log of the real command.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { get } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import mqtt from "mqtt";
import { freePorts } from "../../kit/free-ports.ts";
import { TestAuthority } from "../../kit/test-certificates.ts";
import { scenario } from "../kit/scenario.ts";
import { UserFolder } from "../kit/user-folder.ts";

const host = "127.0.0.1";
const headers: Readonly<Record<string, Buffer>> = {
  proxy1: Buffer.from("PROXY TCP4 127.0.0.1 127.0.0.1 5000 1883\r\n"),
  proxy2: Buffer.from("0d0a0d0a000d0a515549540a2111000c7f0000017f0000011388075b", "hex"),
};

/** Resolves when the broker has ended the attempt. */
function attempt(protocol: string, port: number, ca: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const header = headers[protocol];
    const done = (): void => resolve();
    if (header !== undefined)
      return void connect(port, host).on("error", done).on("close", done).resume().write(header);
    if (protocol === "http") return void get({ host, port, agent: false }).on("error", done).on("close", done);
    const client = mqtt.connect(`${protocol}://${host}:${port}`, { reconnectPeriod: 0, ca });
    client.on("connect", () => reject(new Error(`${protocol} was accepted`))).on("error", done);
    client.on("close", () => client.end(true, done));
  });
}

/** By listener: the client's protocol, its name in the log, and the listener that the log recommends. */
const cases: Readonly<Record<string, readonly (readonly [string, string, string?])[]>> = {
  mqtt: [
    ["mqtts", "TLS", "mqtts"],
    ["ws", "WebSocket", "ws"],
    ["http", "HTTP", "http"],
    ["proxy1", "a PROXY header", "proxied"],
  ],
  mqtts: [
    ["mqtt", "plain MQTT", "mqtt"],
    ["ws", "plain WebSocket", "ws"],
    ["wss", "WebSocket", "wss"],
    ["http", "plain HTTP", "http"],
    ["proxy2", "a PROXY header"],
  ],
  ws: [
    ["mqtt", "MQTT", "mqtt"],
    ["wss", "TLS", "wss"],
    ["http", "HTTP", "http"],
    ["proxy2", "a PROXY header"],
  ],
  wss: [
    ["mqtt", "plain MQTT", "mqtt"],
    ["mqtts", "MQTT", "mqtts"],
    ["ws", "plain WebSocket", "ws"],
    ["http", "plain HTTP", "http"],
    ["proxy1", "a PROXY header"],
  ],
  proxied: [
    ["mqtt", "MQTT", "mqtt"],
    ["mqtts", "TLS", "mqtts"],
    ["ws", "WebSocket", "ws"],
    ["http", "HTTP", "http"],
  ],
  http: [
    ["mqtt", "MQTT", "mqtt"],
    ["mqtts", "TLS"],
    ["ws", "WebSocket", "ws"],
    ["proxy1", "a PROXY header"],
  ],
};

for (const settings of [
  { transport: "auto", shards: 2 },
  { transport: "node", shards: 1 },
]) {
  scenario(`the log names a wrong protocol and the right port, with transport ${settings.transport}`, async () => {
    using folder = new UserFolder();
    using authority = new TestAuthority();
    const { certFile: cert_file, keyFile: key_file } = authority.server();
    const addr = `${host}:0`;
    const listeners = {
      mqtt: [{ addr }, { addr, name: "proxied", proxy_mode: "Normal" }],
      mqtts: { addr, cert_file, key_file },
      ws: { addr },
      wss: { addr, cert_file, key_file },
      http: { addr: `${host}:${(await freePorts(1))[0]}` },
    };
    // Entries beyond the rate limit have the level debug.
    const config = { ...settings, listeners, durability: "memory", log_level: "debug" };
    writeFileSync(join(folder.path, "akasa.yaml"), JSON.stringify(config));
    await using broker = await folder.start(["--config", "akasa.yaml"], []);
    const url = `mqtts://${host}:${await broker.portOf("mqtts")}`;
    const bystander = await mqtt.connectAsync(url, { reconnectPeriod: 0, ca: authority.caPem });
    for (const [listener, attempts] of Object.entries(cases)) {
      for (const [protocol, name, right] of attempts) {
        await attempt(protocol, await broker.portOf(listener), authority.caPem);
        const line = await broker.program.line(new RegExp(`listener=${listener} .*wrong protocol: received ${name},`));
        const port = right === undefined ? undefined : String(await broker.portOf(right));
        assert.equal(/use port (\d+)/.exec(line)?.[1], port, line);
        if (listener === "mqtt") assert.match(line, / INFO /);
      }
    }
    await bystander.publishAsync("still/here", "", { qos: 1 });
    await bystander.endAsync();
  });
}

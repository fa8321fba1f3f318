// The options of a bridge: identity, transports, addresses, retained messages and the state topic.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import net from "node:net";
import { join } from "node:path";
import { describe, it } from "node:test";
import type { TLSSocket } from "node:tls";
import { createWebSocketStream, WebSocketServer } from "ws";
import { freePort, temporaryFolder, TestAuthority } from "../../kit/mod.ts";
import { startAkasaProcess } from "../kit/akasa-process.ts";
import { BridgeSite, mosquitto, numbers, Proxy, reader, sink, source, take, to, until } from "./bridge-site.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { startRunningBroker } from "../kit/running-broker.ts";

const both = { in: source("x/", ["down"]), out: sink("up") };

/** Sends one message in each direction. */
async function exchange(site: BridgeSite, remote: { readonly host: string; readonly port: number }): Promise<void> {
  await using there = await reader(remote, "up");
  await using here = await reader(site.running, "x/down");
  await site.publish("up", "1");
  await there.client.publishAsync("down", "2", { qos: 1 });
  assert.deepEqual([...(await take(there, 1)), ...(await take(here, 1))], ["up 1", "x/down 2"]);
}

/** Makes the proxy respond to each CONNECT that `codeOf` rejects with that 3.1.1 return code. */
function rejectConnects(proxy: Proxy, codeOf: (connect: Buffer) => number): void {
  proxy.onRequest = (bytes, client) => {
    const code = bytes[0] === 0x10 ? codeOf(bytes) : 0;
    if (code !== 0) client.write(Buffer.of(0x20, 2, 0, code));
    return code === 0;
  };
}

describe("a bridge", () => {
  it("works with a service that accepts one connection with one exact identifier", async () => {
    await using remote = await mosquitto();
    using proxy = await Proxy.to(remote);
    rejectConnects(proxy, (bytes) =>
      proxy.connects.length === 1 && bytes.toString().endsWith("\0\x06plant1") ? 0 : 2,
    );
    const flows = { ...both, in2: source("y/", ["other"]), out2: sink("other") };
    await using site = await BridgeSite.started(to(remote, 4, { url: `${proxy.url}?clientId=other` }), flows);
    assert.equal(await site.running.broker.call("testConnection", { connection: "hq" }), "");
    await exchange(site, remote);
    assert.equal(proxy.connects.length, 1);
  });

  it("sends its Keep Alive, clean session flag and session expiry", async () => {
    await using remote = await mosquitto();
    using proxy = await Proxy.to(remote);
    const { url } = proxy;
    await using site = await BridgeSite.started(to(remote, 5, { url, keep_alive: 25, session_expiry: 3600 }), both);
    site.write("connections/hq", { mqtt: to(remote, 5, { url, clean_session: true }) });
    await site.logs("bridge connected", 2);
    const [first, second] = proxy.connects.map((bytes) => bytes.subarray(9).toString("hex"));
    assert.match(first ?? "", /^000019.*1100000e10/);
    assert.match(second ?? "", /^02003c/);
  });

  it("uses a rotated password at its next connect", async () => {
    await using remote = await mosquitto();
    using proxy = await Proxy.to(remote);
    const file = join(temporaryFolder("secret"), "password");
    writeFileSync(file, "first-password");
    const connection = to(remote, 4, { url: proxy.url, user: "ann", password: `\${file:${file}}` });
    await using site = await BridgeSite.started(connection, both);
    writeFileSync(file, "second-password");
    proxy.cut();
    await site.subscribed("in", 2);
    assert.match(proxy.connects.at(-1)?.toString() ?? "", /second-password$/);
  });

  for (const how of ["return code 1", "a disconnect"]) {
    it(`connects without try_private to a broker that rejects it with ${how}`, async () => {
      await using remote = await mosquitto();
      using proxy = await Proxy.to(remote);
      if (how === "a disconnect") proxy.onRequest = (bytes) => bytes[0] !== 0x10 || bytes[8] === 4;
      else rejectConnects(proxy, (bytes) => (bytes[8] === 4 ? 0 : 1));
      await using site = await BridgeSite.started(to(remote, 4, { url: proxy.url }), both);
      await site.logs("bridge connected without try_private, which the broker rejects");
      await exchange(site, remote);
    });
  }

  it("keeps try_private if an outage of the broker ends after two attempts", async () => {
    await using remote = await startRunningBroker();
    using proxy = await Proxy.to(remote);
    let closed = 0;
    proxy.onRequest = (bytes) => bytes[0] !== 0x10 || ++closed > 2;
    await using site = await BridgeSite.started(to(remote, 4, { url: proxy.url }), both);
    await exchange(site, remote);
    assert.equal(proxy.connects.at(-1)?.[8], 0x84);
  });

  for (const how of ["a SUBACK", "a disconnect"]) {
    it(`reports a filter that the broker rejects with ${how}, and serves the other flows`, async () => {
      await using remote = await mosquitto();
      using proxy = await Proxy.to(remote);
      proxy.onRequest = (bytes, client) => {
        const at = bytes.indexOf("\0\x01#");
        if (at < 4) return true;
        // The broker gets a SUBSCRIBE for another filter, and its SUBACK comes second.
        if (how === "a SUBACK") client.write(Buffer.of(0x90, 3, bytes[at - 2] ?? 0, bytes[at - 1] ?? 0, 0x80));
        bytes.write("_", at + 2);
        return how === "a SUBACK";
      };
      await using site = new BridgeSite(to(remote, 4, { url: proxy.url }), { ...both, all: source("y/", ["#"]) });
      await site.start();
      await site.subscribed("in");
      assert.match((await site.status("all"))?.error ?? "", /rejected the subscription to # /);
      await exchange(site, remote);
    });
  }

  it("fails over to the next address, and returns to the primary", async () => {
    await using primary = await mosquitto();
    await using fallback = await mosquitto();
    const port = await freePort();
    const url = [port, fallback.port].map((one) => `mqtt://127.0.0.1:${one}`);
    await using site = await BridgeSite.started(to(primary, 4, { url }), both);
    await exchange(site, fallback);
    using _ = await Proxy.to(primary, port);
    await site.subscribed("in", 2);
    await exchange(site, primary);
  });

  it("moves to the next address after each disconnect with round_robin", async () => {
    await using remote = await mosquitto();
    using first = await Proxy.to(remote);
    using second = await Proxy.to(remote);
    await using site = await BridgeSite.started(
      to(remote, 5, { url: [first.url, second.url], round_robin: true }),
      both,
    );
    first.cut();
    await site.subscribed("in", 2);
    assert.deepEqual([first.connects.length, second.connects.length], [1, 1]);
  });

  it("sends the local retained messages at each connect, except those that it received", async () => {
    await using remote = await mosquitto();
    using proxy = await Proxy.to(remote);
    await using there = await reader(remote, "line/#");
    await there.client.publishAsync("line/theirs", "0", { qos: 1, retain: true });
    const incoming = { source: { connection: "hq", topics: ["line/#"] }, to: {} };
    await using site = await BridgeSite.started(to(remote, 4, { url: proxy.url, send_retained: true }), { incoming });
    await site.publish("line/ours", "1", true);
    site.write("out", { from: ["line/#", "line/+"], to: { connection: "hq", max_hops: 9 } });
    assert.deepEqual(await take(there, 2), ["line/theirs 0", "line/ours 1"]);
    await until("it is written", async () => (await site.status("out"))?.written === 1);
    proxy.cut();
    const { topic, packet } = await there.next();
    assert.deepEqual([topic, packet.retain], ["line/ours", true]);
    await site.publish("line/end", "");
    assert.deepEqual(await take(there, 1), ["line/end "]);
  });

  it("retains its connection state on both brokers", async () => {
    const topic = "$SYS/broker/connection/plant1/state";
    await using remote = await mosquitto();
    using proxy = await Proxy.to(remote);
    await using there = await reader(remote, topic);
    await using site = await BridgeSite.started(to(remote, 4, { url: proxy.url, notifications: true }), both);
    await using here = await reader(site.running, topic);
    const states = async (client: MqttJs, count: number): Promise<string> =>
      (await take(client, count)).map((message) => message.at(-1)).join("");
    while ((await states(here, 1)) !== "1");
    assert.equal(await states(there, 1), "1");
    proxy.cut();
    assert.deepEqual([await states(here, 2), await states(there, 2)], ["01", "01"]);
    await site.stop();
    assert.equal(await states(there, 1), "0");
    await using later = await reader(remote, topic);
    assert.equal(await states(later, 1), "0");
  });

  it("publishes its connection state only locally if asked", async () => {
    await using remote = await startRunningBroker({ shards: 1 });
    await using there = await reader(remote, "state/#");
    const options = { notifications: true, notifications_local_only: true, notification_topic: "state/hq" };
    await using site = await BridgeSite.started(to(remote, 5, options), { out: sink("state/#") });
    await using here = await reader(site.running, "state/hq");
    while ((await here.next()).text !== "1");
    await site.publish("state/end", "");
    assert.deepEqual(await take(there, 1), ["state/end "]);
  });

  it("loses no received message when its broker is killed", async () => {
    await using remote = await mosquitto();
    const { folder } = new BridgeSite(to(remote, 4), { ...both, in: source("x/", ["down"], { paused: true }) });
    const config = `flows_dir: ${folder}\n`;
    // The test runner sets this variable to memory, which would override the file.
    const wrapper = ["env", "AKASA_DURABILITY=local", `AKASA_DATA_DIR=${temporaryFolder("data")}`];
    await using there = await reader(remote, "up");
    {
      const akasa = await startAkasaProcess(config, wrapper);
      await using here = await MqttJs.connected(akasa, 5);
      // The bridge sends only after it has subscribed.
      await here.client.publishAsync("up", "", { qos: 1 });
      await there.next();
      await Promise.all(numbers(500).map((number) => there.client.publishAsync("down", number, { qos: 1 })));
      akasa.signal("SIGKILL");
      await akasa.stop();
    }
    await using akasa = await startAkasaProcess(config, wrapper);
    await using here = await reader(akasa, "x/down");
    writeFileSync(join(folder, "in.yaml"), JSON.stringify(both.in));
    const received = new Set<string>();
    while (!received.has("499")) received.add((await here.next()).text);
    assert.deepEqual([...received], numbers(500));
  });
});

describe("an MQTT connection over a secure WebSocket", () => {
  const secrets = { password: "canary-password-4711", query: "canary-query-0815" };

  /** Forwards to a broker if the query has the right token. */
  async function gateway(authority: TestAuthority, broker: { readonly port: number }) {
    const { certFile, keyFile } = authority.issue("gateway", { subject: "/CN=gateway", names: "DNS:gateway.test" });
    const server = createServer({ cert: readFileSync(certFile), key: readFileSync(keyFile) });
    const requests = new Set<string>();
    const verifyClient = ({ req }: { req: { url?: string | undefined; socket: net.Socket } }): boolean => {
      requests.add(`${(req.socket as TLSSocket).servername} ${req.url}`);
      return req.url?.endsWith(secrets.query) === true;
    };
    new WebSocketServer({ server, verifyClient }).on("connection", (socket) => {
      const stream = createWebSocketStream(socket).on("error", () => {});
      stream.pipe(net.connect(broker.port, "127.0.0.1").on("error", () => {})).pipe(stream);
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const { port } = server.address() as net.AddressInfo;
    const url = `wss://127.0.0.1:${port}/$iothub/websocket?token=${secrets.query}`;
    const tls = { ca_file: authority.caFile, server_name: "gateway.test" };
    return { url, tls, requests, [Symbol.dispose]: () => void server.close() };
  }

  for (const id of ["plant1", null]) {
    it(`sends its path and query, with remote_client_id: ${id}`, async () => {
      using authority = new TestAuthority();
      await using remote = await mosquitto();
      using front = await gateway(authority, remote);
      await using site = await BridgeSite.started({ url: front.url, tls: front.tls, remote_client_id: id }, both);
      await exchange(site, remote);
      assert.deepEqual([...front.requests], [`gateway.test /$iothub/websocket?token=${secrets.query}`]);
    });
  }

  it("never shows its password or its query", async () => {
    using authority = new TestAuthority();
    await using remote = await mosquitto(["allow_anonymous false"]);
    using front = await gateway(authority, remote);
    const { url, tls } = front;
    const login = { user: "ann", password: secrets.password };
    const closed = `127.0.0.1:${await freePort()}/?token=${secrets.query}`;
    const failing = {
      password: { url, tls, ...login },
      upgrade: { url: `${url}x`, tls, ...login },
      certificate: { url, ...login },
      port: { url: `ws://ann:${secrets.password}@${closed}` },
      malformed: { url: `ws://ann:${secrets.password}@127.0.0.1:99999/?token=${secrets.query}` },
      scheme: { url: `wx://${closed}` },
    };
    const connections = Object.entries(failing).flatMap(([name, mqtt]) => [
      [`own-${name}`, mqtt] as const,
      [`shared-${name}`, { ...mqtt, url: [mqtt.url], remote_client_id: name }] as const,
    ]);
    await using site = new BridgeSite({ url }, {});
    for (const [name, mqtt] of connections) {
      site.write(`connections/${name}`, { mqtt });
      site.write(name, { from: ["up"], to: { connection: name } });
    }
    await site.start();
    await site.publish("up", "1");
    const { broker } = site.running;
    await until("all flows fail", async () => (await broker.call("flows", null)).every(({ error }) => error !== ""));
    const tests = await Promise.all(connections.map(([connection]) => broker.call("testConnection", { connection })));
    assert.ok(!tests.includes(""));
    const shown = JSON.stringify([tests, await broker.call("flows", null), await site.running.logged()]);
    assert.doesNotMatch(shown, /canary/);
    assert.match(shown, /Unexpected server response: 401/);
  });
});

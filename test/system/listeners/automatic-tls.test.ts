// Automatic TLS against pebble, a real ACME CA on loopback.
import assert from "node:assert/strict";
import { generateKeyPairSync, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { after } from "node:test";
import {
  AutomaticCertificate,
  type AutomaticCertificateOptions,
  MemoryDocument,
  type SharedDocument,
} from "../../../src/network/acme/mod.ts";
import {
  type Clock,
  type LogFields,
  SeededRandom,
  silentLogger,
  systemClock,
} from "../../../src/foundation/base/mod.ts";
import { startBroker } from "../../../src/server/broker/mod.ts";
import { acmeFilesOf, createConfig } from "../../../src/foundation/config/mod.ts";
import { sendHttpRequest } from "../../../src/foundation/async/mod.ts";
import { sharedPorts, ThreadedBroker } from "../../../src/server/threads/mod.ts";
import {
  type ConfigOverrides,
  freePort,
  freePorts,
  TestAuthority,
  Pebble,
  temporaryFolder,
  transportUnderTest,
} from "../../kit/mod.ts";
import { akasa } from "../kit/akasa-process.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { nextCertificate, presentedCertificate } from "./presented-certificate.ts";
import { startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

const servername = "mqtt.example.test";
const host = "127.0.0.1";
const dayMilliseconds = 86_400_000;
const patient = { within: 120_000 };

let shared: Promise<Pebble> | undefined;
const sharedPebble = (): Promise<Pebble> => (shared ??= Pebble.start());
after(async () => (await shared?.catch(() => null))?.[Symbol.asyncDispose]());

/** The system clock, whose time a test can move without firing timers. */
class MovableClock implements Clock {
  aheadMilliseconds = 0;
  /** Grows with every poll. */
  timers = 0;
  readonly now = (): number => systemClock.now() + this.aheadMilliseconds;
  readonly wallTime = (): number => systemClock.wallTime() + this.aheadMilliseconds;
  readonly after: Clock["after"] = (milliseconds, run) => {
    this.timers++;
    // Polls and heartbeats are faster. Timeouts keep their length.
    return systemClock.after(milliseconds <= 5000 ? milliseconds / 20 : milliseconds, run);
  };

  /** Waits for several polls. */
  async polled(): Promise<void> {
    const wanted = this.timers + 5;
    await eventually(() => assert.ok(this.timers >= wanted));
  }
}

function withAcme(acme: NonNullable<ConfigOverrides["acme"]>, port = 0): ConfigOverrides {
  const listeners = { mqtts: { addr: `${host}:${port}` } };
  return { acme, listeners, durability: "memory", data_dir: temporaryFolder("acme") };
}

scenario(
  "one setting secures MQTT, WebSocket and the dashboard, and a restart needs no new order",
  async () => {
    const pebble = await sharedPebble();
    const [mqtts = 0, wss = 0, https = 0] = await freePorts(3);
    const folder = temporaryFolder("acme");
    const file = join(folder, "akasa.yaml");
    const listeners = {
      mqtts: { addr: `${host}:${mqtts}` },
      wss: { addr: `${host}:${wss}` },
      http: { addr: `${host}:${https}`, tls: {} },
    };
    const acme = { ...pebble.settings("MQTT.example.test."), email: "ops@example.test" };
    writeFileSync(file, JSON.stringify({ acme, listeners, data_dir: join(folder, "data") }));
    const trust = { servername, ca: pebble.rootPem };
    const first = akasa("start", "--config", file);
    let serial: string;
    try {
      await first.line(/certificate obtained/);
      for (const port of [wss, https]) await nextCertificate({ port, ...trust });
      serial = (await nextCertificate({ port: mqtts, ...trust })).serialNumber;
      await using page = await MqttJs.connected({ host, port: wss }, 5, {
        protocol: "wss",
        path: "/mqtt",
        wsOptions: trust,
      });
      await using device = await MqttJs.connected({ host, port: mqtts }, 5, { protocol: "mqtts", ...trust });
      await page.client.subscribeAsync("t");
      await device.client.publishAsync("t", "secure");
      assert.equal((await page.next()).text, "secure");
      const url = new URL(`https://${host}:${https}/health`);
      const { body } = await sendHttpRequest({ url, connection: { ...trust, agent: false } });
      assert.doesNotMatch(body.toString(), /certificate|acme/i);
      await assert.rejects(fetch(`http://${acme.addr}/`), "the port of the challenge is closed after the order");
    } finally {
      await first.stop();
    }
    for (const name of ["certificate.pem", "state.json"]) {
      assert.equal(statSync(join(folder, "data", "acme", name)).mode & 0o777, 0o600);
    }
    const second = akasa("start", "--config", file);
    try {
      await second.line(/listening.*http/);
      assert.equal((await presentedCertificate({ port: mqtts, ...trust }))?.serialNumber, serial);
    } finally {
      await second.stop();
    }
    const { output, errors } = await second.finished;
    assert.doesNotMatch(output + errors, /ordering/);
  },
  patient,
);

scenario(
  "tls-alpn-01 works on a port of its own, with an RSA key",
  async () => {
    const pebble = await sharedPebble();
    const acme = { ...pebble.settings(servername), addr: `${host}:${pebble.ports.tls}` };
    await using running = await startRunningBroker(withAcme({ ...acme, challenge: "tls-alpn-01", key_type: "rsa" }));
    const certificate = await nextCertificate({ port: running.port, servername, ca: pebble.rootPem });
    assert.equal(certificate.publicKey.asymmetricKeyType, "rsa");
  },
  patient,
);

scenario(
  "tls-alpn-01 obtains and renews on the port of a listener, which also serves clients that use ALPN",
  async () => {
    const pebble = await sharedPebble();
    const { tls: port } = pebble.ports;
    const acme = { ...pebble.settings(servername, "second.example.test"), addr: `${host}:${port}` };
    const clock = new MovableClock();
    const config = createConfig({ ...withAcme({ ...acme, challenge: "tls-alpn-01" }, port), shards: 1 });
    const wallTimeOnly = { ...systemClock, wallTime: clock.wallTime };
    await using _broker = await startBroker(config, { clock: wallTimeOnly });
    const trust = { servername: "second.example.test", ca: pebble.rootPem };
    const first = await nextCertificate({ port, ...trust });
    await using device = await MqttJs.connected({ host, port }, 5, {
      protocol: "mqtts",
      ...trust,
      ALPNProtocols: ["mqtt"],
    });
    clock.aheadMilliseconds = 61 * dayMilliseconds;
    await nextCertificate({ port, ...trust }, first);
    await device.client.publishAsync("t", "still connected", { qos: 1 });
  },
  patient,
);

scenario(
  "dns-01 obtains a wildcard through a command that no shell interprets",
  async () => {
    const pebble = await sharedPebble();
    const folder = temporaryFolder("dns");
    const [program, calls] = [join(folder, "dns.mjs"), join(folder, "calls")];
    writeFileSync(
      program,
      `import { appendFileSync } from "node:fs";
       const [given, action, host, value] = process.argv.slice(2);
       appendFileSync(${JSON.stringify(calls)}, [given, action, host].join("|") + "\\n");
       const path = action === "present" ? "set-txt" : "clear-txt";
       await fetch("http://${host}:${pebble.ports.dnsManagement}/" + path, { method: "POST", body: JSON.stringify({ host, value }) });`,
    );
    const literal = `$HOME; touch ${join(folder, "shell")}`;
    const dns = { dns_command: [process.execPath, program, literal], dns_wait_seconds: 0 };
    const domains = ["example.test", "*.example.test"];
    await using running = await startRunningBroker(withAcme({ ...pebble.ca, domains, ...dns }));
    await nextCertificate({ port: running.port, servername, ca: pebble.rootPem });
    assert.deepEqual(
      readFileSync(calls, "utf8").trimEnd().split("\n"),
      ["present", "present", "cleanup", "cleanup"].map(
        (action) => `${literal}|${action}|_acme-challenge.example.test.`,
      ),
    );
    assert.equal(existsSync(join(folder, "shell")), false);
  },
  patient,
);

interface Orderer extends AsyncDisposable {
  readonly automatic: AutomaticCertificate;
  readonly certificateFile: string;
  /** The messages and reasons that it has logged. */
  readonly log: readonly string[];
}

/** Runs automatic TLS without a broker. */
async function startOrderer(
  settings: ConfigOverrides,
  clock: Clock,
  cluster: AutomaticCertificateOptions["cluster"] = null,
): Promise<Orderer> {
  const config = createConfig(settings);
  const files = acmeFilesOf(config) ?? assert.fail();
  const log: string[] = [];
  const note = (message: string, fields: LogFields = {}): void => void log.push(`${message} ${fields["reason"] ?? ""}`);
  const logger = { ...silentLogger, info: note, warn: note, error: note };
  const own = { config: config.acme ?? assert.fail(), files, listenerAddress: () => null };
  const automatic = await AutomaticCertificate.start({ ...own, clock, logger, random: new SeededRandom(1), cluster });
  return { automatic, certificateFile: files.certificateFile, log, [Symbol.asyncDispose]: () => automatic.close() };
}

/** Forces the next order to be validated: a new account has no authorization that the CA could reuse. */
function replaceAccount(settings: ConfigOverrides): void {
  const file = join(acmeFilesOf(createConfig(settings))?.folder ?? assert.fail(), "state.json");
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const accountKey = privateKey.export({ type: "pkcs8", format: "pem" });
  writeFileSync(file, JSON.stringify({ ...(JSON.parse(readFileSync(file, "utf8")) as object), accountKey }));
}

function ordersOf({ log }: Orderer): number {
  return log.filter((line) => line.includes("ordering")).length;
}

scenario(
  "a failed renewal keeps the old certificate, backs off across a restart, and recovers",
  async () => {
    const pebble = await sharedPebble();
    const name = "failing.example.test";
    const settings = withAcme(pebble.settings(name));
    const clock = new MovableClock();
    let before: string;
    {
      await using first = await startOrderer(settings, clock);
      before = await eventually(() => readFileSync(first.certificateFile, "utf8"));
    }
    replaceAccount(settings);
    {
      await using failing = await startOrderer(settings, clock);
      await pebble.changeDns("add-a", { host: name, addresses: ["127.0.0.9"] });
      clock.aheadMilliseconds = 61 * dayMilliseconds;
      await eventually(() => assert.equal(failing.automatic.status.failures, 1));
      assert.match(failing.log.join(), /order failed.*validation of failing\.example\.test failed/);
      await clock.polled();
      assert.equal(ordersOf(failing), 1);
    }
    await pebble.changeDns("clear-a", { host: name });
    await using second = await startOrderer(settings, clock);
    await clock.polled();
    assert.deepEqual([ordersOf(second), readFileSync(second.certificateFile, "utf8")], [0, before]);
    clock.aheadMilliseconds += 61_000;
    await eventually(() => assert.notEqual(readFileSync(second.certificateFile, "utf8"), before));
  },
  patient,
);

scenario(
  "a CA's rate limit delays the next order until its Retry-After",
  async () => {
    using authority = new TestAuthority();
    const { certFile, keyFile } = authority.server();
    await using ca = createServer({ cert: readFileSync(certFile), key: readFileSync(keyFile) }, (_, response) => {
      response.writeHead(429, { "retry-after": "7200" }).end('{"detail":"too many requests"}');
    });
    await once(ca.listen(0, host), "listening");
    const directory = `https://${host}:${(ca.address() as AddressInfo).port}/dir`;
    const acme = { domains: [servername], directory, ca_file: authority.caFile, addr: `${host}:${await freePort()}` };
    const clock = new MovableClock();
    await using orderer = await startOrderer(withAcme(acme), clock);
    await eventually(() => assert.equal(orderer.automatic.status.failures, 1));
    clock.aheadMilliseconds = 3_600_000;
    await clock.polled();
    assert.equal(ordersOf(orderer), 1);
    clock.aheadMilliseconds = 7_201_000;
    await eventually(() => assert.equal(ordersOf(orderer), 2));
  },
  patient,
);

scenario(
  "another node takes over the order of a node that has lost its cluster",
  async () => {
    const pebble = await sharedPebble();
    const document = new MemoryDocument();
    const cutOff: SharedDocument = {
      peers: () => [],
      async read() {
        const found = await document.read();
        if (found.text?.includes('"owner"') === true) throw new Error("no quorum");
        return found;
      },
      replace: (version, text) => document.replace(version, text),
    };
    const clock = new MovableClock();
    const settings = (): ConfigOverrides => withAcme(pebble.settings(servername));
    {
      await using lost = await startOrderer(settings(), clock, { node: "a", documentOf: () => cutOff });
      await eventually(() => assert.equal(ordersOf(lost), 1));
    }
    await using successor = await startOrderer(settings(), clock, { node: "b", documentOf: () => document });
    await clock.polled();
    assert.equal(ordersOf(successor), 0);
    clock.aheadMilliseconds = 61_000;
    await eventually(() => assert.ok(successor.automatic.status.hasCertificate));
  },
  patient,
);

scenario(
  "a renewal reaches every shard and disconnects no client",
  async () => {
    const pebble = await sharedPebble();
    const settings = withAcme(pebble.settings(servername));
    const config = createConfig({ ...settings, shards: 2, ...transportUnderTest() });
    // The shards of a broker cannot have a test's clock, so the order runs beside the broker, on the same files.
    const clock = new MovableClock();
    const threads = { config, count: 2, logger: silentLogger, clock: systemClock, listeners: sharedPorts };
    await using broker = await ThreadedBroker.start(threads);
    const target = { port: broker.listeners[0]?.port ?? 0, servername, ca: pebble.rootPem };
    assert.equal(await presentedCertificate(target), null, "no handshake succeeds before the first order");
    await using _orderer = await startOrderer(settings, clock);
    const before = await nextCertificate(target);
    await broker.reload();
    const options = { protocol: "mqtts", servername, ca: pebble.rootPem } as const;
    await using early = await MqttJs.connected({ host, port: target.port }, 5, options);
    await early.client.subscribeAsync("t");
    clock.aheadMilliseconds = 61 * dayMilliseconds;
    const { serialNumber } = await nextCertificate(target, before);
    // The kernel spreads the connections, so twenty in a row include both shards.
    for (let inRow = 0; inRow < 20;) {
      inRow = (await nextCertificate(target)).serialNumber === serialNumber ? inRow + 1 : 0;
    }
    await using late = await MqttJs.connected({ host, port: target.port }, 5, options);
    await late.client.publishAsync("t", "still connected");
    assert.equal((await early.next()).text, "still connected");
  },
  patient,
);

scenario(
  "a CA that requires external account binding issues only with the right key, and needs that key only once",
  async () => {
    const [right, wrong] = [Buffer.alloc(32, 0xfb).toString("base64url"), Buffer.alloc(32).toString("base64url")];
    await using pebble = await Pebble.start({ bindings: { customer: right } });
    const base = withAcme(pebble.settings(servername));
    for (const [domain, key, outcome] of [
      [servername, null, /order failed.*set acme\.eab_key_id/],
      [servername, wrong, /order failed/],
      [servername, right, /certificate obtained/],
      ["other.example.test", wrong, /certificate obtained/],
      [servername, null, /certificate obtained/],
    ] as const) {
      const acme = { ...pebble.settings(domain), eab_key_id: key && "customer", eab_hmac_key: key };
      await using orderer = await startOrderer({ ...base, acme }, new MovableClock());
      await eventually(() => assert.match(orderer.log.join("\n"), outcome));
    }
  },
  patient,
);

scenario(
  "reuse_key keeps the key across a renewal and a change of the names",
  async () => {
    const pebble = await sharedPebble();
    const base = withAcme(pebble.settings(servername));
    const keyAfterOrder = async (domain: string, aheadDays: number): Promise<string> => {
      const clock = new MovableClock();
      clock.aheadMilliseconds = aheadDays * dayMilliseconds;
      const acme = { ...pebble.settings(domain), reuse_key: true };
      await using orderer = await startOrderer({ ...base, acme }, clock);
      await eventually(() => assert.match(orderer.log.join("\n"), /certificate obtained/));
      await orderer.automatic.close();
      return new X509Certificate(readFileSync(orderer.certificateFile)).publicKey.export({
        type: "spki",
        format: "pem",
      });
    };
    const pinned = await keyAfterOrder(servername, 0);
    assert.equal(await keyAfterOrder(servername, 61), pinned);
    assert.equal(await keyAfterOrder("other.example.test", 0), pinned);
  },
  patient,
);

/** Compares mosquitto and the import on deployments: certificate layouts, names from certificates, and reloads. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { after } from "node:test";

import { startBroker } from "../../../src/server/broker/mod.ts";
import { loadConfig } from "../../../src/foundation/config/mod.ts";
import { freePort, temporaryFolder, TestAuthority, type TestCertificate } from "../../kit/mod.ts";
import { compare, importConf, inputFile, passwordLines, type Probe, type Setup } from "./mosquitto-comparison.ts";
import { type Entrance, everyPair, willsAndRetained } from "./mosquitto-probes.ts";
import { scenario } from "../kit/scenario.ts";

const root = new TestAuthority("Root");
const issuing = new TestAuthority("Issuing", root);
const second = new TestAuthority("Second Issuing", root);
after(() => {
  for (const one of [root, issuing, second]) one[Symbol.dispose]();
});

const textOf = (...files: readonly string[]): string => files.map((file) => readFileSync(file, "utf8")).join("");
const joined = (...files: readonly string[]): string => inputFile(textOf(...files));
const users = (...names: readonly string[]): string => `password_file ${inputFile(passwordLines(...names))}`;
const rules = (...lines: readonly string[]): string => `acl_file ${inputFile(`${lines.join("\n")}\n`)}`;
const listener = (index: number): string => `listener PORT${index} 127.0.0.1`;

/** A directory for `capath`. */
function hashed(file: string): string {
  const folder = dirname(inputFile(textOf(file), "ca.pem"));
  execFileSync("/usr/bin/openssl", ["rehash", folder]);
  return folder;
}

const server = issuing.server();
const leaf = `certfile ${server.certFile}\nkeyfile ${server.keyFile}`;
const fullChain = `certfile ${joined(server.certFile, issuing.caFile)}\nkeyfile ${server.keyFile}`;
const verifying = `${listener(0)}\n${fullChain}\nrequire_certificate true`;
const allAuthorities = `cafile ${joined(root.caFile, issuing.caFile, second.caFile)}`;

/** Clients trust only the root, so they need the server's intermediate certificate. */
const secure: Entrance = { only: ["anonymous", "ann"], tls: { ca: root.caPem } };

/** A device that sends its certificate, followed by the CA certificates in `chain`. */
function device({ certFile, keyFile }: TestCertificate, ...chain: readonly TestAuthority[]): Entrance {
  const cert = textOf(certFile, ...chain.map(({ caFile }) => caFile));
  return { port: 0, only: ["anonymous"], tls: { ca: root.caPem, cert, key: textOf(keyFile) } };
}

const ann = issuing.issue("ann", { subject: "/CN=ann" });
const eve = issuing.issue("eve", { subject: "/CN=eve" });
const bob = second.issue("bob", { subject: "/CN=bob" });
const named = (subject: string, index: number): Entrance => device(issuing.issue(`named-${index}`, { subject }));

/** Probes, replaces the contents of files, reloads and probes again. Afterwards the files are as before. */
function reloading(changes: Readonly<Record<string, string>>, probe: Probe): Probe {
  return async (ports, broker) => {
    const originals = Object.keys(changes).map((file) => [file, textOf(file)] as const);
    const before = await probe(ports, broker);
    for (const [file, text] of Object.entries(changes)) writeFileSync(file, text);
    await broker.reload();
    const later = await probe(ports, broker);
    for (const [file, text] of originals) writeFileSync(file, text);
    return [...before, ...later.map((outcome) => `then ${outcome}`)];
  };
}

const subjects: Readonly<Record<string, string>> = {
  "/C=DE/O=Example, Inc./CN=ann": "CN=ann,O=Example\\, Inc.,C=DE",
  "/O=Müller/CN=Tür 1": "CN=T\\C3\\BCr 1,O=M\\C3\\BCller",
  "/O=a/CN=pump+serialNumber=12345": "serialNumber=12345+CN=pump,O=a",
  "/CN=a \\+ b/emailAddress=a@example.org": "emailAddress=a@example.org,CN=a \\+ b",
};

const commonNames: Readonly<Record<string, string>> = {
  "/DC=example/CN=Sensors, east/CN=pump": "Sensors, east",
  "/O=Example/CN=My Client": "My Client",
  "/CN=Tür": "Tür",
};

/** Only the listed names may use a topic, so each outcome shows that the device got its name. */
function namesSetup(option: string, names: Readonly<Record<string, string>>, first: number): Setup {
  const acl = rules(...Object.values(names).map((name) => `user ${name}\ntopic w/#`));
  return {
    conf: `${verifying}\n${allAuthorities}\n${option} true\n${acl}`,
    probe: everyPair(...Object.keys(names).map((subject, index) => named(subject, first + index)), device(eve)),
    works: Object.keys(names).map((_, index) => `${index}:anonymous > w/a > ${index}:anonymous`),
  };
}

const renewed = second.server();

function renewal(): Setup {
  const [cert, key] = [joined(server.certFile, issuing.caFile), joined(server.keyFile)];
  const changes = { [cert]: textOf(renewed.certFile, second.caFile), [key]: textOf(renewed.keyFile) };
  const trustsOnlySecond = { ...secure, port: 0, tls: { ca: second.caPem, allowPartialTrustChain: true } };
  return {
    conf: `${listener(0)}\nallow_anonymous true\ncertfile ${cert}\nkeyfile ${key}`,
    probe: reloading(changes, everyPair(secure, trustsOnlySecond)),
    works: ["0:ann connects", "then 0:ann connects", "then 1:ann connects"],
  };
}

function revocation(): Setup {
  const list = joined(issuing.revoke("first", eve));
  return {
    conf: `${verifying}\n${allAuthorities}\ncrlfile ${list}\nuse_identity_as_username true`,
    probe: reloading({ [list]: textOf(issuing.revoke("later", ann)) }, everyPair(device(ann), device(eve))),
    works: ["0:anonymous connects", "then 1:anonymous connects"],
  };
}

function changedUsers(): Setup {
  const [passwords, acl] = [inputFile(passwordLines("ann", "eve")), inputFile("user ann\ntopic w/#\n")];
  const changes = { [passwords]: passwordLines("ann", "bob"), [acl]: "user ann\ntopic public/#\nuser bob\ntopic #\n" };
  return {
    conf: `${listener(0)}\npassword_file ${passwords}\nacl_file ${acl}`,
    probe: reloading(changes, everyPair({ only: ["ann", "bob", "eve"] })),
    works: ["0:ann > w/a > 0:ann", "then 0:bob > public/a > 0:ann"],
  };
}

const keyAndChain = joined(server.keyFile, server.certFile, issuing.caFile);

const setups: Readonly<Record<string, Setup>> = {
  "Let's Encrypt with cert.pem and chain.pem, next to a local listener": {
    conf: `allow_anonymous false\n${users("ann")}\nlistener PORT1 localhost\n${listener(0)}\n${leaf}\ncafile ${issuing.caFile}`,
    probe: everyPair(secure, { only: ["ann"] }),
    works: ["0:ann > w/a > 1:ann"],
  },
  "Let's Encrypt with fullchain.pem, and the root as cafile": {
    conf: `${listener(0)}\n${fullChain}\ncafile ${root.caFile}\ntls_version tlsv1.2\n${users("ann")}`,
    probe: everyPair(secure),
    works: ["0:ann connects"],
  },
  "an intermediate certificate in capath": {
    conf: `${listener(0)}\n${leaf}\ncapath ${hashed(issuing.caFile)}\n${users("ann")}`,
    probe: everyPair(secure),
    works: ["0:ann connects"],
  },
  "one file with the key and the chain, as for a load balancer": {
    conf: `${listener(0)}\ncertfile ${keyAndChain}\nkeyfile ${keyAndChain}\ncafile ${keyAndChain}\n${users("ann")}`,
    probe: everyPair(secure),
    works: ["0:ann connects"],
  },
  "a renewal that changes the intermediate CA": renewal(),
  "a two-level PKI with only the CRL of the issuing CA": {
    conf: `${verifying}\n${allAuthorities}\ncrlfile ${issuing.revoke("list", eve)}\nallow_anonymous true`,
    probe: everyPair(device(ann), device(eve), device(bob), { ...secure, port: 0 }),
    works: ["0:anonymous connects"],
  },
  "a two-level PKI whose devices send their issuing CA": {
    conf: [
      `${verifying}\ncafile ${root.caFile}\nuse_identity_as_username true`,
      `crlfile ${joined(issuing.revoke("sent", eve), second.revoke("sent"))}`,
    ].join("\n"),
    probe: everyPair(device(ann, issuing), device(bob, second), device(eve, issuing), device(ann)),
    works: ["0:anonymous > w/a > 1:anonymous"],
  },
  // A list of TLS 1.3 suites makes Akasa use node:tls instead of its addon.
  "a chain in cafile, a CRL and a list of TLS 1.3 suites": {
    conf: [
      `${listener(0)}\n${leaf}\n${allAuthorities}\nrequire_certificate true\nallow_anonymous true`,
      `crlfile ${issuing.revoke("suites", eve)}\nciphers_tls1.3 TLS_AES_256_GCM_SHA384`,
      `${listener(1)}\n${leaf}\ncafile ${issuing.caFile}\nciphers_tls1.3 TLS_AES_256_GCM_SHA384`,
    ].join("\n"),
    probe: everyPair(device(ann), secure, device(eve), device(bob)),
    works: ["0:anonymous > w/a > 1:ann"],
  },
  "a reloaded CRL": revocation(),
  "reloaded passwords and access rules": changedUsers(),
  "subjects as user names": namesSetup("use_subject_as_username", subjects, 0),
  "common names as user names": namesSetup("use_identity_as_username", commonNames, 10),
  "a fleet whose certificates set the client identifiers": {
    conf: [
      `${verifying}\ncapath ${hashed(root.caFile)}\nuse_identity_as_username true\nuse_username_as_clientid true`,
      rules("pattern readwrite ids/%c", "pattern write home/%u/#", "user bob\ntopic read home/#"),
    ].join("\n"),
    probe: everyPair(device(ann, issuing), device(bob, second)),
    works: ["0:anonymous > ids/ann > 0:anonymous", "0:anonymous > home/ann/t > 1:anonymous"],
  },
  "certificates for devices and passwords for a dashboard": {
    conf: [
      `per_listener_settings true\n${verifying}\n${allAuthorities}\nuse_identity_as_username true`,
      `${rules("pattern write home/%u/#")}\n${listener(1)}\nprotocol websockets\n${users("bob")}`,
    ].join("\n"),
    probe: everyPair(device(ann), { kind: "websocket", only: ["anonymous", "bob"] }),
    works: ["0:anonymous > home/ann/t > 1:bob"],
  },
  "a certificate in addition to a password": {
    conf: `${verifying}\n${allAuthorities}\n${users("ann")}`,
    probe: everyPair({ ...device(bob), only: ["anonymous", "ann", "ann-wrong-password"] }, { ...secure, port: 0 }),
    works: ["0:ann connects"],
  },
  "an appliance with a WebSocket listener on an interface name": {
    conf: `${listener(0)}\nlistener PORT1 lo\nprotocol websockets\nallow_anonymous true\nmax_queued_messages 200`,
    probe: everyPair({ only: ["ann"] }, { kind: "websocket", only: ["ann"] }),
    works: ["1:ann > w/a > 0:ann"],
  },
  "a home automation server with logs, persistence and TLS": {
    conf: [
      "log_type error\nlog_type warning\nlog_type notice\nlog_type information\nlog_timestamp_format %H:%M:%S",
      `persistence true\npersistence_location ${temporaryFolder("data")}/\nmax_queued_messages 8192\n${users("ann", "bob")}`,
      `${listener(0)}\nprotocol mqtt\n${fullChain}\nrequire_certificate false\n${listener(1)}\nprotocol websockets`,
    ].join("\n"),
    probe: everyPair(secure, { kind: "websocket", only: ["anonymous", "bob"] }),
    works: ["1:bob > w/a > 0:ann"],
  },
  "smart plugs whose will topic the ACL file forgot": {
    conf: `${listener(0)}\n${listener(1)}\nallow_anonymous true\n${users("ann")}\n${rules("topic read #", "pattern stat/%u/#")}`,
    probe: willsAndRetained(["tele/ann/LWT", "stat/ann/LWT"], "stat/ann/LWT"),
    works: ["connects with a will for tele/ann/LWT"],
  },
};

for (const [name, setup] of Object.entries(setups)) scenario(`the import keeps: ${name}`, () => compare(setup));

/** Imports a configuration that mosquitto 2.0.11 cannot be compared on, and runs the probe against Akasa. */
async function outcomesOf(conf: (port: number) => string, probe: Probe): Promise<string[]> {
  const port = await freePort();
  const result = await importConf(inputFile(`allow_anonymous true\n${conf(port)}\n`));
  assert.equal(result.exitCode, 0, result.errors);
  const broker = await startBroker(loadConfig({ file: result.config, env: {} }).config);
  try {
    return (await probe([port], broker)).filter((outcome) => outcome.endsWith(":ann connects"));
  } finally {
    await broker.stop();
  }
}

scenario("an imported MQTT listener on an interface name starts, on that interface only", async () => {
  const probe = everyPair({ only: ["ann"] }, { port: 0, only: ["ann"], host: "127.0.0.2" });
  assert.deepEqual(await outcomesOf((port) => `listener ${port} lo`, probe), ["0:ann connects"]);
});

scenario("an imported listener follows a renewal that replaces chain.pem", async () => {
  const [cert, key, chain] = [joined(server.certFile), joined(server.keyFile), joined(issuing.caFile)];
  const changes = { [cert]: textOf(renewed.certFile), [key]: textOf(renewed.keyFile), [chain]: textOf(second.caFile) };
  const conf = (port: number): string =>
    `listener ${port} 127.0.0.1\ncertfile ${cert}\nkeyfile ${key}\ncafile ${chain}`;
  const outcomes = await outcomesOf(conf, reloading(changes, everyPair(secure)));
  assert.deepEqual(outcomes, ["0:ann connects", "then 0:ann connects"]);
});

const unstartable: Readonly<Record<string, readonly [string, RegExp]>> = {
  "a missing certificate": ["127.0.0.1\ncertfile /missing/cert.pem\nkeyfile /missing/key.pem", /cert\.pem/],
  "the key of another certificate": [
    `127.0.0.1\ncertfile ${server.certFile}\nkeyfile ${ann.keyFile}`,
    /is not the key/,
  ],
  "a missing interface": ["\nbind_interface missing0", /interface missing0 does not exist/],
};

for (const [name, [rest, problem]] of Object.entries(unstartable)) {
  scenario(`an import with ${name} exits with 78`, async () => {
    const result = await importConf(inputFile(`allow_anonymous true\nlistener ${await freePort()} ${rest}\n`));
    assert.equal(result.exitCode, 78);
    assert.match(result.errors, /will not start/);
    assert.match(result.errors, problem);
  });
}

// The life of a device's record, with the commands that an operator types. The tests share one broker.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { rmSync, writeFileSync } from "node:fs";
import { after, before } from "node:test";
import { Site } from "../listeners/ca-site.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { scenario } from "../kit/scenario.ts";
import type { FolderBroker } from "../kit/user-folder.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";

const within = { within: 120_000 };
const site = new Site("shared");
const deviceCa = "akasa-data/managed/device-ca";
let broker: FolderBroker;
let port = 0;

const akasa = (line: string): Promise<string> => site.akasa(...line.split(" "));
const run = (line: string): ReturnType<Site["attempt"]> => site.attempt(...line.split(" "));
const alerts = async (): Promise<string> =>
  JSON.stringify((JSON.parse(await akasa("status --json")) as { alerts: unknown }).alerts);

async function start(): Promise<void> {
  const variables = ["AKASA_SHARDS=2", `AKASA_LISTENERS_MQTTS_CA_FILE=${site.at("both.crt")}`];
  broker = await site.start(["--config", "akasa.yaml"], variables);
  port = await broker.portOf("mqtts");
  await broker.portOf("http");
}

before(async () => {
  await site.init();
  site.openssl(
    "req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -keyout own.key -out own.crt -subj /CN=own",
  );
  writeFileSync(site.at("both.crt"), site.read(`${deviceCa}/ca.crt`) + site.read("own.crt"));
  await start();
});
after(() => broker[Symbol.asyncDispose]());

scenario(
  "a tenant's device is isolated, suspended and deleted with its tenant, and its namesake is not",
  async () => {
    await akasa("users add pump --tenant acme --generate");
    await akasa("ca issue pump");
    await akasa("ca issue pump --tenant zeta");
    await using pump = await site.device(port, "pump", { clientId: "pump" });
    await using namesake = await site.device(port, "zeta/pump", { clientId: "pump" });
    await namesake.client.subscribeAsync("t", { qos: 1 });
    await pump.client.publishAsync("t", "acme", { qos: 1 });
    assert.match(
      await akasa("users list"),
      /^pump +generated, certificate until \S+ +acme\npump +certificate .* zeta$/m,
    );
    await Promise.all([pump.closed(), akasa("tenants suspend acme")]);
    await akasa("tenants delete acme --yes");
    assert.equal(await site.publishes(port, "devices/pump"), false);
    assert.equal(await site.publishes(port, "devices/zeta/pump"), true);
    assert.equal((await namesake.next()).text, "devices/zeta/pump");
  },
  within,
);

scenario(
  "a device without a tenant gets a tenant's password only after it has moved",
  async () => {
    await akasa("ca issue valve");
    await using old = await site.device(port, "valve");
    const add = "users add valve --tenant plant --generate";
    assert.equal((await run(`${add} --path akasa-data/managed/passwords`)).exitCode, 1);
    const moved = await site.follow((await run(add)).errors);
    await using _valve = await site.device(port, "valve", { clientId: "valve" });
    await Promise.all([old.closed(), site.follow(moved.errors)]);
    await akasa("users add valve --generate");
    assert.match(await akasa("users show valve"), /^valve +generated, certificate until \S+ +plant$/m);
    assert.match(
      await akasa("clients show valve --tenant plant"),
      /^certificate +CN=valve,.*O=plant, serial \w+, until/m,
    );
  },
  within,
);

scenario(
  "a renewal keeps the key and the lifetime without the old files",
  async () => {
    site.openssl("req -new -key own.key -subj /CN=x -out own.csr");
    await akasa("ca issue requested --csr own.csr --days 90 -o first");
    await akasa("ca issue rsa --key-type rsa --days 400 -o first");
    assert.equal(await akasa("ca renew requested rsa -o next"), "Wrote next/requested.crt.\nWrote next/rsa.crt.");
    const read = (base: string): unknown => {
      const { publicKey, validFromDate, validToDate } = new X509Certificate(site.read(`${base}.crt`));
      return [publicKey.export({ format: "jwk" }), validToDate.getTime() - validFromDate.getTime()];
    };
    for (const name of ["requested", "rsa"]) assert.deepEqual(read(`next/${name}`), read(`first/${name}`));
  },
  within,
);

scenario(
  "the renewal of a replaced key warns, and its advice renews the new key",
  async () => {
    const read = (folder: string): X509Certificate => new X509Certificate(site.read(`${folder}/rotated.crt`));
    await akasa("ca issue rotated -o stale");
    await akasa("ca renew rotated --new-key -o fresh");
    assert.match((await run("ca renew rotated -o stale")).errors, /newest certificate of rotated has another key/);
    await akasa(`ca revoke --serial ${read("stale").serialNumber}`);
    rmSync(site.at("stale"), { recursive: true });
    assert.doesNotMatch((await run("ca renew rotated -o stale")).errors, /warning/);
    assert.ok(read("stale").publicKey.equals(read("fresh").publicKey));
  },
  within,
);

scenario(
  "a certificate of an earlier release is renewed from its file, and gets no new key unasked",
  async () => {
    await akasa("ca issue early --days 77 -o early");
    writeFileSync(site.at(`${deviceCa}/issued`), site.read(`${deviceCa}/issued`).replace(/^\w+ days=77,.*\n/m, ""));
    await site.refuses(
      /key of early is not recorded; copy its certificate to devices\/early.crt/,
      "ca",
      "renew",
      "early",
    );
    assert.equal(await akasa("ca renew early -o early"), "Wrote early/early.crt.");
    assert.match(site.read(`${deviceCa}/issued`), /days=77,/);
  },
  within,
);

scenario(
  "the advice for a revoked name leads to a certificate that works",
  async () => {
    await akasa("ca issue lost");
    await akasa("ca revoke lost");
    await site.follow((await run("ca renew lost")).errors);
    assert.equal(await site.publishes(port, "devices/lost"), true);
  },
  within,
);

scenario(
  "a mistaken revocation is a usage error",
  async () => {
    for (const words of ["unknown", "--serial pump", "--serial 12ab"])
      assert.equal((await run(`ca revoke ${words}`)).exitCode, 64);
  },
  within,
);

scenario(
  "a removal says how to end the access of a certificate from another CA",
  async () => {
    const files = "-keyout devices/meter.key -out devices/meter.crt -CA own.crt -CAkey own.key";
    await akasa("ca issue meter-bystander");
    site.openssl(`req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=meter ${files}`);
    await akasa("users add meter --generate");
    await using meter = await site.device(port, "meter");
    await Promise.all([meter.closed(), site.follow((await run("users remove meter")).errors)]);
    assert.equal(await site.publishes(port, "devices/meter"), false);
    assert.equal(await site.publishes(port, "devices/meter-bystander"), true);
  },
  within,
);

for (const way of ["advice", "flag"]) {
  scenario(
    `a removal names the user's sessions, and its ${way} ends only these`,
    async () => {
      const session = { clientId: way, clean: false, properties: { sessionExpiryInterval: 3600 } };
      await akasa(`ca issue ${way}`);
      await akasa(`ca issue ${way} --tenant other`);
      for (const base of [way, `other/${way}`]) {
        const { client } = await site.device(port, base, session);
        await client.subscribeAsync("t", { qos: 1 });
        await client.endAsync();
        await site.publishes(port, `devices/${base}`);
      }
      const { errors } = await run(`users remove ${way} --yes${way === "flag" ? " --end-sessions" : ""}`);
      assert.match(errors, new RegExp(`1 session: ${way} \\(1 queued\\)`));
      if (way === "advice") await site.follow(errors.slice(errors.indexOf("1 session")));
      assert.equal((await run(`sessions show ${way}`)).exitCode, 1);
      await using namesake = await site.device(port, `other/${way}`, session);
      assert.equal((await namesake.next()).text, `devices/other/${way}`);
    },
    within,
  );
}

scenario(
  "the expiry warning lasts until the device presents its new certificate, even across a restart",
  async () => {
    await akasa("ca issue sensor --days 2");
    assert.equal(await site.publishes(port, "devices/sensor"), true);
    rmSync(site.at("devices/sensor.crt"));
    assert.match(await akasa("ca renew --expiring --days 365"), /Renewed 1 certificate/);
    await broker[Symbol.asyncDispose]();
    await start();
    await eventually(async () =>
      assert.match(await alerts(), /deviceCertificatesExpiring","severity":"warning","subject":"\w/),
    );
    assert.match(await akasa("ca list --expiring"), /^sensor /m);
    assert.match(await akasa("users show sensor --json"), /"lastConnectedAt"/);
    assert.equal(await site.publishes(port, "devices/sensor"), true);
    await eventually(async () => assert.doesNotMatch(await alerts(), /deviceCertificatesExpiring/));
    assert.doesNotMatch(await akasa("ca list --expiring"), /sensor/);
  },
  within,
);

scenario(
  "a fleet is renewed despite a missing and a damaged certificate, which are reported with exit code 1",
  async () => {
    using fleet = new Site("shared");
    await fleet.init();
    await fleet.akasa("ca", "issue", "m-", "--count", "3", "--days", "3");
    // 0.5.0 recorded no keys.
    writeFileSync(
      fleet.at(`${deviceCa}/issued`),
      fleet.read(`${deviceCa}/issued`).replaceAll(/^\w+ days=3,.*\n/gm, ""),
    );
    rmSync(fleet.at("devices/m-1.crt"));
    writeFileSync(fleet.at("devices/m-2.crt"), "");
    for (const line of ["ca renew --expiring --days 365", "ca issue m- --count 3"]) {
      const { exitCode, errors } = await fleet.attempt(...line.split(" "));
      assert.match(errors, /key of m-1 is not recorded.*\n.*m-2\.crt/);
      assert.equal(exitCode, 1);
      assert.match(fleet.openssl("x509 -in devices/m-3.crt -checkend 9000000"), /will not expire/);
    }
  },
  within,
);

scenario(
  "a wrong password is logged with its user, but a password in place of the name is not",
  async () => {
    const secret = await akasa("users add ann --generate");
    await assert.rejects(MqttJs.connected(broker, 4, { clientId: "mistyped", username: "ann", password: "wrong" }));
    assert.match(await broker.program.line(/mistyped/), /userName=ann/);
    await assert.rejects(MqttJs.connected(broker, 4, { clientId: "swapped", username: secret, password: "ann" }));
    assert.doesNotMatch(await broker.program.line(/swapped/), /userName/);
  },
  within,
);

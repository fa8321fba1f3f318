import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { sendHttpRequest } from "../../src/runtime/mod.ts";
import { freePorts, mosquittoPub } from "../kit/mod.ts";
import { Pebble } from "../kit/pebble.ts";
import { nextCertificate } from "./presented-certificate.ts";
import { MqttJs } from "./mqttjs-client.ts";
import { scenario } from "./scenario.ts";
import { UserFolder } from "./user-folder.ts";

const within = { within: 300_000 };
const onLoopback = ["--bind", "127.0.0.1", "--mqtt-port", "0", "--wss-port", "0", "--dashboard-port", "0"];

interface Created {
  readonly caFile: string;
  readonly admin: { readonly password: string };
  readonly user: { readonly password: string };
}

scenario(
  "three commands lead to a device that publishes over TLS with a certificate from an ACME CA",
  async () => {
    await using pebble = await Pebble.start();
    using folder = new UserFolder();
    const [port = 0] = await freePorts(1);
    const { directory, ca_file, addr } = pebble.settings();
    const acme = ["--acme-directory", directory, "--acme-ca-file", ca_file, "--acme-addr", addr];
    const domain = "mqtt.example.test";
    const printed = await folder.akasa(
      "init",
      "--domain",
      domain,
      "--user",
      "pump",
      ...acme,
      ...onLoopback,
      "--mqtts-port",
      `${port}`,
    );
    const [, start = ""] = /^ {2}akasa start (.*)$/m.exec(printed) ?? [];
    await using broker = await folder.start(start.split(" "), []);
    await broker.program.line(/certificate obtained/);
    const [, password = ""] = /-u pump -P (\S+)/.exec(printed) ?? [];
    const trust = { servername: domain, ca: pebble.rootPem };
    await nextCertificate({ port, ...trust });
    await using pump = await MqttJs.connected({ host: broker.host, port }, 5, {
      protocol: "mqtts",
      ...trust,
      username: "pump",
      password,
    });
    await pump.client.subscribeAsync("hello");
    await pump.client.publishAsync("hello", "world", { qos: 1 });
    assert.equal((await pump.next()).text, "world");
  },
  within,
);

scenario(
  "init secures a broker with a local certificate, and never overwrites a file",
  async () => {
    using folder = new UserFolder();
    const argv = ["init", "--json", "--user", "pump", ...onLoopback, "--mqtts-port", "0"];
    const { caFile, admin, user } = JSON.parse(await folder.akasa(...argv)) as Created;
    const written = readFileSync(join(folder.path, "akasa.yaml"), "utf8");
    assert.equal(statSync(join(folder.path, "akasa-data/managed/tls/server.key")).mode & 0o777, 0o600);
    const again = folder.spawn(argv).finished;
    await using broker = await folder.start(["--config", "akasa.yaml"], []);
    assert.match((await again).errors, /never overwrites/);
    assert.equal(readFileSync(join(folder.path, "akasa.yaml"), "utf8"), written);

    const publish = [
      "-h",
      "localhost",
      "-p",
      `${await broker.portOf("mqtts")}`,
      "--cafile",
      caFile,
      "-t",
      "t",
      "-m",
      "m",
      "-q",
      "1",
    ];
    const device = await mosquittoPub([...publish, "-u", "pump", "-P", user.password]).finished;
    assert.equal(device.exitCode, 0, device.errors);
    await assert.rejects(MqttJs.connected(broker, 5));
    const link = new URL(await folder.akasa("dashboard"));
    for (const login of [
      { userName: "admin", password: admin.password },
      { token: link.hash.replace("#token=", "") },
    ]) {
      const { body } = await sendHttpRequest({
        url: new URL("/api/v1/session", link),
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify(login),
        connection: { ca: readFileSync(caFile), agent: false },
      });
      assert.match(body.toString(), /"role":"admin"/);
    }
  },
  within,
);

scenario(
  "init leaves no configuration behind if the certificate is invalid",
  async () => {
    using folder = new UserFolder();
    writeFileSync(join(folder.path, "bad.pem"), "no certificate");
    const { exitCode, errors } = await folder.spawn(["init", "--cert-file", "bad.pem", "--key-file", "bad.pem"])
      .finished;
    assert.equal(exitCode, 78, errors);
    assert.match(errors, /bad\.pem/);
    assert.ok(!readdirSync(folder.path).includes("akasa.yaml"));
  },
  within,
);

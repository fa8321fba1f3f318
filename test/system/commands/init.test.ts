import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { sendHttpRequest } from "../../../src/foundation/async/mod.ts";
import { mosquittoPub, TestAuthority } from "../../kit/mod.ts";
import { onLoopback, publishAfterAcmeInit } from "../listeners/acme-init.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";
import { UserFolder } from "../kit/user-folder.ts";

const within = { within: 300_000 };

interface Created {
  readonly caFile: string;
  readonly admin: { readonly password: string };
  readonly user: { readonly password: string };
}

scenario(
  "three commands lead to a device that publishes over TLS with a certificate from an ACME CA",
  () => publishAfterAcmeInit(),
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
    const connection = { ca: readFileSync(caFile), agent: false } as const;
    const scrape = await sendHttpRequest({ url: new URL("/metrics", link), method: "GET", connection });
    assert.equal(scrape.status, 401);

    // New devices need the CA.
    using fresh = new UserFolder();
    await folder.akasa("backup", "--complete", join(fresh.path, "akasa.backup"));
    await fresh.akasa("restore", "akasa.backup", "new");
    assert.deepEqual(readFileSync(join(fresh.path, "new/akasa-data/managed/tls/ca.crt")), readFileSync(caFile));
  },
  within,
);

scenario(
  "init leaves nothing behind if the certificate is invalid",
  async () => {
    using folder = new UserFolder();
    writeFileSync(join(folder.path, "bad.pem"), "no certificate");
    const { exitCode, errors } = await folder.spawn(["init", "--cert-file", "bad.pem", "--key-file", "bad.pem"])
      .finished;
    assert.equal(exitCode, 78, errors);
    assert.match(errors, /bad\.pem/);
    assert.deepEqual(readdirSync(folder.path), ["bad.pem"]);
  },
  within,
);

scenario(
  "init refuses settings with which the broker could not work",
  async () => {
    using folder = new UserFolder();
    writeFileSync(join(folder.path, "notes"), "mine");
    const refused = async (problem: RegExp, ...argv: readonly string[]): Promise<void> =>
      assert.match((await folder.spawn(["init", ...argv]).finished).errors, problem);
    await Promise.all([refused(/is not empty/, "--data-dir", "."), refused(/use --host/, "--domain", "broker.lan")]);
    assert.deepEqual(readdirSync(folder.path), ["notes"]);
  },
  within,
);

scenario(
  "the commands that init prints name the certificate's host and an unusual data directory",
  async () => {
    using folder = new UserFolder();
    using authority = new TestAuthority();
    const { certFile, keyFile } = authority.issue("own", { subject: "/CN=a", names: "DNS:*.a.test,DNS:mqtt.b.test" });
    const files = ["--cert-file", certFile, "--key-file", keyFile, "--output", "other.yaml", "--data-dir", "data"];
    const printed = await folder.akasa("init", ...files);
    assert.match(printed, /mosquitto_pub -h mqtt\.b\.test /);
    assert.match(printed, /akasa users add NAME --generate --data-dir \S+\/data$/m);
  },
  within,
);

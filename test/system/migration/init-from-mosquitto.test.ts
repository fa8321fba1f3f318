import assert from "node:assert/strict";
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePort, mosquittoPub, mosquittoSub, startMosquitto, temporaryFolder, TestAuthority } from "../../kit/mod.ts";
import { passwordLines } from "./mosquitto-comparison.ts";
import { scenario } from "../kit/scenario.ts";
import { CommandFolder } from "../kit/command-folder.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { nextCertificate } from "../listeners/presented-certificate.ts";

const within = { within: 300_000 };

/** Writes a mosquitto.conf, and returns the arguments that import it. */
function initFrom(source: string, lines: readonly string[]): string[] {
  const conf = join(source, "mosquitto.conf");
  writeFileSync(conf, lines.join("\n"));
  return ["init", "--from-mosquitto", conf, "--dashboard-port", "0", "--ca-key-type", "ecdsa"];
}

const at = (port: number): string[] => ["-h", "127.0.0.1", "-p", String(port), "-t", "state", "-q", "1"];

/** Returns the settings of a stopped mosquitto that has one retained message. */
async function storedIn(source: string): Promise<string[]> {
  const settings = ["user root", "persistence true", `persistence_location ${source}/`];
  const mosquitto = await startMosquitto(settings);
  await mosquittoPub([...at(mosquitto.port), "-m", "on", "-r"]).finished;
  await mosquitto.stop();
  return settings;
}

scenario(
  "init copies the users, rules and data of mosquitto, and a second import does not replace the data",
  async () => {
    using folder = new CommandFolder();
    const source = temporaryFolder("mosquitto");
    writeFileSync(join(source, "passwd"), passwordLines("ann"));
    writeFileSync(join(source, "acl"), "user ann\ntopic read state\n");
    const settings = [...(await storedIn(source)), "password_file passwd", "acl_file acl"];
    const init = initFrom(source, [...settings, `listener ${await freePort()} 127.0.0.1`]);
    await folder.akasa(...init);
    assert.match((await folder.attempt(...init, "-o", "2.yaml")).errors, /has the data of an Akasa broker/);
    rmSync(source, { recursive: true });

    await using broker = await folder.start(["--config", "akasa.yaml"], []);
    assert.match(await broker.program.line(/listening listener=http /), /127\.0\.0\.1:/);
    const { output: secret, errors } = await folder.attempt("users", "add", "pump 100%", "--generate");
    await folder.shell(/run:\s+(.*)/.exec(errors)?.[1] ?? assert.fail(errors));
    await using pump = await MqttJs.connected(broker, 5, { username: "pump 100%", password: secret.trim() });
    await pump.client.publishAsync("t", "allowed", { qos: 1 });
    const ann = [...at(broker.port), "-u", "ann", "-P", "ann"];
    await mosquittoPub([...ann, "-m", "denied", "-r"]).finished;
    assert.notEqual((await mosquittoPub([...at(broker.port), "-m", "anonymous"]).finished).exitCode, 0);
    assert.equal((await mosquittoSub([...ann, "-C", "1"]).finished).output, "on\n");
  },
  within,
);

scenario(
  "a mosquitto without passwords stays open until anonymous access is ended",
  async () => {
    using folder = new CommandFolder();
    const lines = [`listener ${await freePort()} 127.0.0.1`, "allow_anonymous true"];
    await folder.akasa(...initFrom(temporaryFolder("mosquitto"), lines));
    await using broker = await folder.start(["--config", "akasa.yaml"], []);
    const publish = [...at(broker.port), "-m", "m", "-u", "any", "-P", "thing"];
    await folder.akasa("users", "add", "pump", "--generate");
    assert.equal((await mosquittoPub(publish).finished).exitCode, 0);
    await folder.akasa("users", "anonymous", "deny");
    assert.notEqual((await mosquittoPub(publish).finished).exitCode, 0);
  },
  within,
);

scenario(
  "init names the ACL files that akasa access does not change",
  async () => {
    using folder = new CommandFolder();
    const source = temporaryFolder("mosquitto");
    writeFileSync(join(source, "acl"), "topic read state\n");
    const [open, restricted] = [await freePort(), await freePort()];
    const listeners = [open, restricted].map((port) => `listener ${port} 127.0.0.1\nallow_anonymous true`);
    const output = await folder.akasa(
      ...initFrom(source, ["per_listener_settings true", ...listeners, "acl_file acl"]),
    );
    assert.match(output, new RegExp(`Edit their files:\n  127.0.0.1:${restricted}: .*managed/mosquitto/acl\n\n`));
  },
  within,
);

scenario(
  "an import that could not start leaves no files",
  async () => {
    using folder = new CommandFolder();
    using authority = new TestAuthority();
    const source = temporaryFolder("mosquitto");
    const tls = ["listener 8883 127.0.0.1", `certfile ${authority.server().certFile}`, "keyfile lost.key"];
    const { exitCode, errors } = await folder.spawn(initFrom(source, [...(await storedIn(source)), ...tls])).finished;
    assert.equal(exitCode, 78);
    assert.match(errors, /lost\.key/);
    assert.deepEqual(readdirSync(folder.path), []);
  },
  within,
);

scenario(
  "the dashboard does not take a port of mosquitto",
  async () => {
    using folder = new CommandFolder();
    const init = initFrom(temporaryFolder("mosquitto"), ["listener 8881 127.0.0.1"]);
    const { errors } = await folder.attempt(...init, "--dashboard-port", "8881");
    assert.match(errors, /mosquitto uses port 8881; choose another with --dashboard-port/);
  },
  within,
);

scenario(
  "init stops at the unsent messages of a bridge until the operator agrees",
  async () => {
    using folder = new CommandFolder();
    const source = temporaryFolder("mosquitto");
    const uplink = await startMosquitto([]);
    const bridge = ["connection cloud", `address 127.0.0.1:${uplink.port}`, "topic state out 1"];
    const settings = ["user root", "persistence true", `persistence_location ${source}/`, ...bridge];
    const edge = await startMosquitto(settings);
    await uplink.stop();
    await mosquittoPub([...at(edge.port), "-m", "m", "--repeat", "137"]).finished;
    await edge.stop();
    const init = initFrom(source, [`listener ${await freePort()} 127.0.0.1`, ...settings]);
    const { exitCode, errors } = await folder.attempt(...init, "--yes");
    assert.match(
      errors,
      /^akasa: warning: not imported: 137 acknowledged messages in the queue of the bridge \S*cloud/,
    );
    assert.deepEqual([exitCode, readdirSync(folder.path)], [1, []]);
    await folder.akasa(...init, /add (--\S+)/.exec(errors)?.[1] ?? "");
  },
  within,
);

scenario(
  "the guide's renewal replaces the certificate, whatever mosquitto called its files",
  async () => {
    using folder = new CommandFolder();
    using old = new TestAuthority();
    using renewed = new TestAuthority();
    const [{ certFile, keyFile }, port] = [old.server(), await freePort()];
    await folder.akasa(
      ...initFrom(temporaryFolder("mosquitto"), [
        `listener ${await freePort()} 127.0.0.1`,
        `listener ${port} 127.0.0.1`,
        `certfile ${certFile}`,
        `keyfile ${keyFile}`,
      ]),
    );
    await using _broker = await folder.start(["--config", "akasa.yaml"], []);
    const next = renewed.server();
    cpSync(next.certFile, join(folder.path, "fullchain.pem"));
    cpSync(next.keyFile, join(folder.path, "privkey.pem"));
    const guide = readFileSync(join(import.meta.dirname, "../../../docs/guide/mosquitto.md"), "utf8");
    await folder.shell(
      `install ${/^sudo install -o akasa (.*)/m.exec(guide)?.[1]?.replace("/var/lib/akasa", "akasa-data")}`,
    );
    const presented = await nextCertificate({
      port,
      ca: readFileSync(renewed.caFile, "utf8"),
      servername: "localhost",
    });
    assert.ok(readFileSync(next.certFile, "utf8").includes(presented.toString()));
  },
  within,
);

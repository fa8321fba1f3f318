import assert from "node:assert/strict";
import { freePorts, Pebble } from "../../kit/mod.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { nextCertificate } from "./presented-certificate.ts";
import { UserFolder } from "../kit/user-folder.ts";

/** The flags of `akasa init` that let a test choose only the port of MQTT over TLS. */
export const onLoopback: readonly string[] = [
  "--bind",
  "127.0.0.1",
  "--mqtt-port",
  "0",
  "--wss-port",
  "0",
  "--dashboard-port",
  "0",
];

/**
 * Runs `akasa init` and the start command that it prints, and publishes with a certificate from pebble.
 * @param command an installed `akasa`. Default: the sources.
 */
export async function publishAfterAcmeInit(command?: readonly string[]): Promise<void> {
  await using pebble = await Pebble.start();
  using folder = new UserFolder(command);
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
}

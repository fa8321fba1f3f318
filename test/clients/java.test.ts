import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { run } from "../kit/mod.ts";
import { onBothBrokers } from "./brokers.ts";
import { classPathOf, programFile } from "./install.ts";

const paho = { artifact: "org.eclipse.paho:org.eclipse.paho.mqttv5.client:1.2.5", source: "PahoEcho.java" };
const hiveMq = { artifact: "com.hivemq:hivemq-mqtt-client:1.3.7", source: "HiveMqEcho.java" };

for (const { name, artifact, source, aliases } of [
  { name: "Paho Java", ...paho, aliases: 0 },
  { name: "Paho Java with a Topic Alias Maximum", ...paho, aliases: 10 },
  { name: "HiveMQ's Java client", ...hiveMq, aliases: 10 },
]) {
  onBothBrokers(`${name} receives and publishes at each QoS`, async ({ device, folder, ports, ...login }) => {
    const classPath = await classPathOf(artifact);
    const store = join(folder, "trusted.p12");
    const keytool = ["-importcert", "-noprompt", "-file", login.caFile, "-keystore", store, "-storepass", "public"];
    execFileSync("keytool", keytool, { stdio: "pipe" });
    const trust = [`-Djavax.net.ssl.trustStore=${store}`, "-Djavax.net.ssl.trustStorePassword=public"];
    const argv = [programFile(source), `${ports.mqtts}`, login.username, login.password, `${aliases}`];
    await using client = run("java", ["-XX:TieredStopAtLevel=1", "-cp", classPath, ...trust, ...argv]);
    await client.line(/^ready/);
    await device.client.subscribeAsync("out", { qos: 2 });
    for (const qos of [0, 1, 2] as const) {
      const texts = Array.from({ length: 15 }, (_, index) => "x".repeat(index ** 4));
      for (const text of texts) device.client.publish("in", text, { qos });
      const echoes = await device.receive(texts.length);
      assert.deepEqual(
        echoes.map(({ text, packet }) => [text, packet.qos]),
        texts.map((text) => [text, qos]),
      );
    }
  });
}

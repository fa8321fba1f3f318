import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "../kit/mod.ts";
import { onBothBrokers } from "./brokers.ts";
import { programFile, pythonWith } from "./install.ts";

const packages = ["homeassistant==2026.12.3", "paho-mqtt==2.1.0", "aiohasupervisor==0.11.0"];
const sensors = Array.from({ length: 20 }, (_, index) => `room${index}`);

for (const [listener, protocol] of [
  ["mqtts", "5"],
  ["wss", "3.1.1"],
] as const) {
  const name = `Home Assistant gets retained states and bursts, and publishes (${listener}, MQTT ${protocol})`;
  onBothBrokers(name, async ({ device, folder, ports, caFile, username, password }) => {
    const python = await pythonWith("3.14", packages);
    const retained = { qos: 1, retain: true } as const;
    for (const sensor of sensors) {
      const config = JSON.stringify({ name: sensor, state_topic: `home/${sensor}` });
      await device.client.publishAsync(`homeassistant/sensor/${sensor}/config`, config, retained);
      await device.client.publishAsync(`home/${sensor}`, "stored", retained);
    }
    await device.client.subscribeAsync("echo/#");
    writeFileSync(join(folder, "configuration.yaml"), "");
    const entry = {
      broker: "127.0.0.1",
      port: ports[listener],
      transport: listener === "wss" ? "websockets" : "tcp",
      certificate: readFileSync(caFile, "utf8"),
      // A PINGRESP would release packets that are stuck in the client.
      keepalive: 3600,
      protocol,
      username,
      password,
    };
    const argv = [`TMPDIR=${folder}`, python, programFile("home-assistant.py"), folder, JSON.stringify(entry)];
    await using home = run("/usr/bin/env", argv, { within: 120_000 });
    assert.equal(await home.line(/^integration/), "integration loaded", "the integration did not start");
    for (const sensor of sensors) await home.line(new RegExp(`^sensor.${sensor} stored`));
    for (const sensor of sensors) device.client.publish(`home/${sensor}`, "live");
    for (const sensor of sensors) await home.line(new RegExp(`^sensor.${sensor} live`));
    device.client.publish("home/room7", "echo");
    assert.equal((await device.next()).topic, "echo/sensor.room7");
  });
}

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { cachedTool } from "../kit/cached-tool.ts";
import { run } from "../kit/mod.ts";
import { type Login, onBothBrokers } from "./brokers.ts";
import { folderOf } from "./install.ts";

const settings = {
  httpAdminRoot: false,
  httpNodeRoot: false,
  flowFile: "flows.json",
  credentialSecret: false,
  telemetry: { enabled: false, updateNotification: false },
  externalModules: { autoInstall: false, palette: { allowInstall: false } },
};

/** Two inputs with overlapping filters. Each forwards its messages to its own topic. */
function flows({ ports, caFile }: Login, protocolVersion: number): object[] {
  const common = { z: "tab", broker: "broker", qos: "1", x: 1, y: 1 };
  const address = { broker: "127.0.0.1", port: ports.mqtts, usetls: true, tls: "tls" };
  return [
    { id: "tab", type: "tab" },
    { id: "tls", type: "tls-config", cert: "", key: "", ca: caFile, verifyservercert: true },
    { id: "broker", type: "mqtt-broker", ...address, protocolVersion, birthTopic: "out/ready", birthPayload: "1" },
    ...["home/#", "home/+/temperature"].flatMap((topic, index) => [
      { ...common, id: `in${index}`, type: "mqtt in", topic, datatype: "utf8", wires: [[`out${index}`]] },
      { ...common, id: `out${index}`, type: "mqtt out", topic: `out/${index}`, wires: [] },
    ]),
  ];
}

for (const [version, protocol] of [
  ["5.0.7", 5],
  ["5.0.7", 4],
  ["4.1.18", 5],
] as const) {
  const name = `two overlapping inputs of Node-RED ${version} get each message once (protocol level ${protocol})`;
  onBothBrokers(name, async (target) => {
    const { folder, device, username: user, password } = target;
    const program = join(folderOf(await cachedTool("node-red", version)), "red.js");
    const files = { settings, flows: flows(target, protocol), flows_cred: { broker: { user, password } } };
    for (const [file, content] of Object.entries(files))
      writeFileSync(join(folder, `${file}.json`), JSON.stringify(content));
    await device.client.subscribeAsync("out/#", { qos: 1 });
    const argv = [program, "--no-telemetry", "--userDir", folder, "--settings", join(folder, "settings.json")];
    await using red = run(process.execPath, argv, { within: 120_000 });
    await red.line(/Connected to broker/);
    assert.equal((await device.next()).topic, "out/ready");
    for (const value of ["20", "21", "22"]) {
      await device.client.publishAsync("home/kitchen/temperature", value, { qos: 1 });
      const forwarded = (await device.receive(2)).map(({ topic, text }) => `${topic} ${text}`);
      assert.deepEqual(forwarded.toSorted(), [`out/0 ${value}`, `out/1 ${value}`]);
    }
  });
}

// All other tests run on the pinned Node.js, so they do not notice an API that an older supported version lacks.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import manifest from "../../../package.json" with { type: "json" };
import { cachedTool } from "../../kit/cached-tool.ts";
import { freePorts } from "../../kit/free-ports.ts";
import { run, SkipTest, temporaryFolder } from "../../kit/mod.ts";
import { TestAuthority } from "../../kit/test-certificates.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";

const command = join(import.meta.dirname, "../../../bin/akasa.js");
const oldest = `${/^>=(\d+\.\d+)$/.exec(manifest.engines.node)?.[1] ?? assert.fail("engines.node is not >=X.Y")}.0`;
const host = "127.0.0.1";

async function oldestNode(): Promise<string> {
  // The `node` package, which provides the pinned version, installs the same packages.
  const tool = await cachedTool(`node-${process.platform}-${process.arch}`, oldest);
  if (!tool.ok) throw new SkipTest(tool.error);
  const node = join(tool.folder, "bin/node");
  assert.equal((await run(node, ["--version"]).finished).output, `v${oldest}\n`);
  return node;
}

for (const shards of [1, 2]) {
  scenario(
    `on Node.js ${oldest} with shards: ${shards}, the listeners work and a queued message survives a crash`,
    async () => {
      const node = await oldestNode();
      using authority = new TestAuthority();
      const { certFile, keyFile } = authority.server();
      const [mqtt = 0, mqtts = 0, ws = 0, http = 0] = await freePorts(4);
      const listeners = {
        mqtt: { addr: `${host}:${mqtt}` },
        mqtts: { addr: `${host}:${mqtts}`, cert_file: certFile, key_file: keyFile },
        ws: { addr: `${host}:${ws}` },
        http: { addr: `${host}:${http}` },
      };
      const folder = temporaryFolder("oldest-node");
      const file = join(folder, "akasa.yaml");
      writeFileSync(
        file,
        JSON.stringify({ listeners, shards, auth: { enable: false }, data_dir: join(folder, "data") }),
      );
      const start = ["AKASA_DURABILITY=local", node, command, "start", "--config", file];
      const ready = new RegExp(`listening.*:${http}\\b`);
      const session = { clientId: "device", clean: false };

      await using first = run("env", start);
      await first.line(ready);
      {
        await using device = await MqttJs.connected({ host, port: ws }, 4, {
          ...session,
          protocol: "ws",
          path: "/mqtt",
        });
        await device.client.subscribeAsync("orders", { qos: 1 });
      }
      const publish = [command, "pub", "-h", host, "-p", `${mqtt}`, "-t", "orders", "-m", "open", "-q", "1"];
      const published = await run(node, publish).finished;
      assert.equal(published.exitCode, 0, published.errors);
      await first.stop("SIGKILL");

      await using second = run("env", start);
      await second.line(ready);
      const secure = { ...session, protocol: "mqtts", ca: authority.caPem } as const;
      await using device = await MqttJs.connected({ host, port: mqtts }, 4, secure);
      assert.equal((await device.next()).text, "open");
      assert.equal((await fetch(`http://${host}:${http}/health`)).status, 200);
      await second.stop();
      const { exitCode, output, errors } = await second.finished;
      assert.equal(exitCode, 0, errors);
      assert.doesNotMatch(output + errors, /\bERROR\b|Warning:|falling back/);
    },
    { within: 300_000 },
  );
}

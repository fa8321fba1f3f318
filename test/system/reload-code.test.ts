import assert from "node:assert/strict";
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { MqttJs } from "./mqttjs-client.ts";
import { scenario } from "./scenario.ts";
import { UserFolder } from "./user-folder.ts";

const within = { within: 300_000 };

function write({ path }: UserFolder, files: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(path, name)), { recursive: true });
    writeFileSync(join(path, name), text);
  }
}

scenario(
  "after a deployment has moved its link, a reload runs the new CommonJS hooks on two shards",
  async () => {
    using folder = new UserFolder();
    const deploy = (release: string, closed: string): void => {
      write(folder, {
        [`${release}/closed.json`]: JSON.stringify(closed),
        [`${release}/hooks.js`]: `const closed = require("./closed.json");
          module.exports = { beforePublish({ topic }) { if (topic === closed) throw new Error("closed"); } };`,
      });
      rmSync(join(folder.path, "current"), { force: true });
      symlinkSync(release, join(folder.path, "current"));
    };
    deploy("1", "old");
    write(folder, { "akasa.yaml": "shards: 2\nmanaged_files: true\nhooks: [./current/hooks.js]\n" });
    await using broker = await folder.start(["--config", "akasa.yaml"]);
    deploy("2", "new");
    await folder.akasa("reload");
    for (let index = 0; index < 8; index++) {
      await using device = await MqttJs.connected(broker, 5, { clientId: `device-${index}` });
      await assert.rejects(device.client.publishAsync("new", "", { qos: 1 }));
      await device.client.publishAsync("old", "", { qos: 1 });
    }
  },
  within,
);

scenario(
  "a reload fails and asks for a restart if a package of a flow module has changed",
  async () => {
    using folder = new UserFolder();
    write(folder, {
      "akasa.yaml": "managed_files: true\nflows_dir: flows\n",
      "node_modules/lib/package.json": "{}",
      "node_modules/lib/index.js": "exports.version = 1;",
      "flows/step.mjs": 'import "lib"; export const run = (messages) => (console.log("module ran"), messages);',
      "flows/connections/archive.yaml": "file: { directory: ../archive }",
      "flows/all.yaml": "from: [t]\nsteps: [{ module: ./step.mjs }]\nto: { connection: archive }",
    });
    await using broker = await folder.start(["--config", "akasa.yaml"]);
    await using device = await MqttJs.connected(broker, 5);
    await device.client.publishAsync("t", "1", { qos: 1 });
    await broker.program.line(/module ran/);
    write(folder, { "node_modules/lib/index.js": "exports.version = 22;" });
    const { exitCode, errors } = await folder.spawn(["reload"]).finished;
    assert.equal(exitCode, 1);
    assert.match(errors, /lib\/index\.js has changed .* needs a restart/);
    write(folder, { "node_modules/lib/index.js": "exports.version = 1;" });
    await folder.akasa("reload");
  },
  within,
);

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { readControlKey } from "../../../src/admin/daemon/mod.ts";
import { silentLogger } from "../../../src/foundation/base/mod.ts";
import { createBroker } from "../../../src/mod.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";
import { UserFolder } from "../kit/user-folder.ts";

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

scenario(
  "the reload command of the systemd unit fails if the new hooks fail to start",
  async () => {
    using folder = new UserFolder();
    const start = (body: string): void => write(folder, { "hooks.mjs": `export default { start() { ${body} } };` });
    start("");
    write(folder, { "akasa.yaml": "data_dir: data\nhooks: [./hooks.mjs]\nmanaged_files: true\n" });
    await using broker = await folder.start(["--config", "akasa.yaml"]);
    const unit = readFileSync(join(import.meta.dirname, "../../../packaging/debian/akasa.service"), "utf8");
    const line = /^ExecReload=\/usr\/bin\/akasa (.*)$/m.exec(unit)?.[1] ?? "";
    const command = line.replace("$MAINPID", String(readControlKey(join(folder.path, "data"))?.pid)).split(" ");
    start('throw new Error("no database");');
    const { exitCode, errors } = await folder.spawn(command).finished;
    assert.notEqual(exitCode, 0);
    assert.match(errors, /failed to start: no database/);
    await folder.spawn([...command, "--data-dir", "elsewhere"]).finished;
    await broker.program.line(/hook reload failed/);
  },
  within,
);

for (const [extension, exporting, load] of [
  ["mjs", "export default", '(await import("./late.mjs")).default'],
  ["cjs", "module.exports =", 'require("./late.cjs")'],
]) {
  scenario(`a reload restarts a plugin only if the .${extension} file that start() imports has changed`, async () => {
    using folder = new UserFolder();
    const plugin = `${exporting} { name: "late", async start({ logger }) { logger.warn(${load}); } };`;
    const deploy = (version: string): void => write(folder, { [`late.${extension}`]: `${exporting} "${version}";` });
    write(folder, { [`plugin.${extension}`]: plugin });
    deploy("one");
    const started: string[] = [];
    await using broker = createBroker(
      { listeners: { mqtt: null }, plugins: [join(folder.path, `plugin.${extension}`)] },
      { logger: { ...silentLogger, warn: (text, fields) => void (fields?.["plugin"] && started.push(text)) } },
    );
    await broker.start();
    for (const version of ["one", "two", "two", "one"]) {
      deploy(version);
      await broker.reloadHooks();
    }
    assert.deepEqual(started, ["one", "two", "one"]);
  });
}

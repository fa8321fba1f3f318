import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { it } from "node:test";
import { pathToFileURL } from "node:url";

import { temporaryFolder } from "../../kit/temporary-folder.ts";

const sources = join(import.meta.dirname, "../../../src");
const main = join(sources, "admin/cli/main.ts");

/** Code that the default configuration does not use. Loading it would cost every broker start time and memory. */
const optionalFeatures = [
  "admin/cli/commands/!(start).ts",
  "admin/cli/{init,mosquitto}/**",
  "admin/daemon/logging/{log-file,syslog}.ts",
  "admin/{http,telemetry}/**",
  "foundation/outbound/**",
  "integrations/**",
  "mqtt/{mesh,streams}/**",
  "network/acme/**",
  "network/listener/{psk-file,tls-material,tls-reload,websocket-stage}.ts",
  "processing/{builtins,flow,queue-worker,rules,sink}/**",
  "security/authentication/{call-out,database}/**",
  "security/authentication/{jwt,scram}/authenticator.ts",
  "server/operations/commands.ts",
  "server/operations/streams/**",
  "server/plugins/!(mod|node-plugins|plugin|request-error|sink).ts",
  "server/{cluster,threads}/**",
  "storage/archive/**",
  "storage/store/folder/{repair-checkpoint,repair-store,salvage-replica}.ts",
  "storage/store/leveldb/**",
  "storage/store/streams/stream-store.ts",
];

/** Writes the address of each module that is loaded, one a line, into the file LOADED. */
const listing = `
import { appendFileSync } from "node:fs";
import { registerHooks } from "node:module";
registerHooks({
  load(url, context, next) {
    appendFileSync(process.env.LOADED, url + "\\n");
    return next(url, context);
  },
});
`;

/** The files that a broker has loaded when it listens, and stops without having served anybody. */
async function loadedBy(env: Readonly<Record<string, string>>): Promise<readonly string[]> {
  const folder = temporaryFolder("modules");
  const [hook, list] = [join(folder, "hook.mjs"), join(folder, "loaded")];
  writeFileSync(hook, listing);
  const child = spawn(process.execPath, ["--import", hook, main, "start"], {
    env: { ...process.env, AKASA_DATA_DIR: join(folder, "data"), AKASA_DURABILITY: "local", LOADED: list, ...env },
    stdio: ["ignore", "pipe", "inherit"],
  });
  const closed = once(child, "close");
  for await (const line of createInterface({ input: child.stdout })) if (line.includes("listening")) child.kill();
  await closed;
  return readFileSync(list, "utf8").trim().split("\n");
}

it("a broker that only speaks MQTT over TCP starts without the code for anything else", async () => {
  const loaded = await loadedBy({ AKASA_LISTENERS_MQTT_ADDR: "127.0.0.1:0" });
  const packages = new Set(loaded.map((url) => /.*\/node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(url)?.[1]));
  const { dependencies } = JSON.parse(readFileSync(join(import.meta.dirname, "../../../package.json"), "utf8")) as {
    readonly dependencies: object;
  };
  assert.deepEqual(
    Object.keys(dependencies).filter((name) => packages.has(name)),
    ["commander", "lru-cache"],
  );
  const urls = new Set(loaded);
  for (const pattern of optionalFeatures) {
    const files = globSync(pattern, { cwd: sources });
    assert.notEqual(files.length, 0, `src/${pattern} matches no file`);
    const unwanted = files.filter((file) => urls.has(pathToFileURL(join(sources, file)).href));
    assert.deepEqual(unwanted, [], "load optional features with import()");
  }
  assert.ok(urls.has(pathToFileURL(main).href));
  for (const name of ["dgram", "http", "http2", "https", "sqlite", "tls"]) assert.ok(!urls.has(`node:${name}`), name);
});

it("the command runs a broker with the options of Node.js for it, even if env takes none", async () => {
  const command = join(import.meta.dirname, "../../../bin/akasa.js");
  assert.equal(readFileSync(command, "utf8").split("\n")[0], "#!/usr/bin/env node");
  const env = { ...process.env, AKASA_DURABILITY: "memory", AKASA_LISTENERS_MQTT_ADDR: "127.0.0.1:0" };
  const child = spawn(process.execPath, [command, "start"], { env, stdio: ["ignore", "pipe", "inherit"] });
  const closed = once(child, "close");
  for await (const line of createInterface({ input: child.stdout })) {
    if (!line.includes("listening")) continue;
    assert.match(
      readFileSync(`/proc/${child.pid}/cmdline`, "utf8"),
      /\0--min-semi-space-size=8\0--max-semi-space-size=8\0--v8-/,
    );
    child.kill();
  }
  assert.deepEqual(await closed, [0, null]);
});

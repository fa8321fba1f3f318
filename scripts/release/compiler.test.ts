import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { it } from "node:test";
import { temporaryFolder } from "../../test/kit/temporary-folder.ts";
import { python } from "./compiler.ts";

const withoutPip = spawnSync(python(), ["-m", "pip", "--version"]).status !== 0 && "pip is missing";

it("a release reports the response of a registry that does not serve the compiler", { skip: withoutPip }, async () => {
  const registry = createServer((_, response) => response.writeHead(403).end()).listen(0, "127.0.0.1");
  await once(registry, "listening");
  const { port } = registry.address() as AddressInfo;
  const script = `
import { compilerFolder } from ${JSON.stringify(join(import.meta.dirname, "compiler.ts"))};
await compilerFolder(${JSON.stringify(temporaryFolder("compiler"))}).catch((error) => console.log(error.message));`;
  const only = { PIP_CONFIG_FILE: "/dev/null", PIP_FIND_LINKS: "", PIP_EXTRA_INDEX_URL: "", NO_PROXY: "127.0.0.1" };
  const env = { ...process.env, ...only, PIP_INDEX_URL: `http://127.0.0.1:${port}/simple` };
  const release = spawn(process.execPath, ["--input-type=module", "--eval", script], { env });
  release.stderr.resume();
  const told = await text(release.stdout);
  registry.close();
  assert.match(told, /the lines above say why\nCould not fetch URL \S+: 403 .*Forbidden/);
});

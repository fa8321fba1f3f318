import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { writeBillOfMaterials } from "./release/bill-of-materials.ts";
import { writeChecksums } from "./release/checksums.ts";
import { buildContainerImage } from "./release/container-image.ts";
import { buildEtcdArchive } from "./release/etcd-programs.ts";
import { buildHomeAssistantAddOn } from "./release/home-assistant.ts";
import { buildNpmPackage } from "./release/npm-package.ts";
import { Parts } from "./release/parts.ts";
import { root, tell } from "./release/run.ts";
import { buildSingleExecutable } from "./release/single-executable.ts";

const usage = `npm run release [-- [--output FOLDER] [what...]]

Builds the release artifacts into release/, with checksums and a bill of materials. By default, builds all targets
except the image:
  npm              the package for npm, pnpm and yarn; with a native transport for Linux (x64, arm64, glibc, musl)
  binary           akasa-linux-x64 (or arm64 on such a host): a self-contained executable
  etcd             etcd for cluster nodes that use the npm package or the executable; needs Go
  deb              the Debian package for this architecture, with etcd; needs Go
  home-assistant   the Home Assistant add-on for this architecture
  image            the container image; needs Podman and mmdebstrap
`;

/** The release targets. */
const targets = {
  npm: async ({ output, packageFolder }: Parts) => buildNpmPackage(output, await packageFolder),
  etcd: async ({ output, etcdFolder }: Parts) => buildEtcdArchive(output, await etcdFolder),
  deb: ({ debianPackage }: Parts) => debianPackage,
  binary: async ({ output, applicationFolder }: Parts) => buildSingleExecutable(output, await applicationFolder),
  "home-assistant": async ({ output, debianPackage }: Parts) => buildHomeAssistantAddOn(output, await debianPackage),
  image: async ({ output, debianPackage }: Parts) => buildContainerImage(output, await debianPackage),
} as const;

type Target = keyof typeof targets;

function isTarget(name: string): name is Target {
  return Object.hasOwn(targets, name);
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    help: { type: "boolean", default: false },
    output: { type: "string", default: join(root, "release") },
  },
});
const unknown = positionals.find((name) => !isTarget(name));
if (values.help || unknown !== undefined) {
  process.stdout.write(usage);
  process.exit(values.help ? 0 : 1);
}
const output = resolve(values.output);
mkdirSync(output, { recursive: true });
const usual = Object.keys(targets).filter((name) => name !== "image");
const wanted = (positionals.length === 0 ? usual : positionals).filter(isTarget);
const parts = new Parts(output);
try {
  for (const name of wanted) tell(`${name}: ${await targets[name](parts)}`);
  writeBillOfMaterials(output);
  writeChecksums(output);
} catch (error) {
  process.stderr.write(`release: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = 1;
}

import { mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { type Architecture, architectures } from "./build-options.ts";
import { foreignPackage } from "./foreign-package.ts";
import { root, run } from "./run.ts";

/** The files of the Node.js that the Debian package and the single executable include. */
export interface NodeRuntime {
  /** The executable, without debugging symbols. */
  readonly program: string;
  readonly license: string;
}

/** Provides the running version of Node.js, which alone can read a single executable that this process builds. */
export function nodeRuntime(architecture: Architecture): NodeRuntime {
  const name = `node-linux-${architecture}`;
  const isOwn = architecture === process.arch;
  const folder = isOwn
    ? join(root, "node_modules/node/node_modules", name)
    : foreignPackage(name, process.versions.node);
  const program = join(root, "node_modules/.cache/release", name);
  mkdirSync(dirname(program), { recursive: true });
  const strip = isOwn ? "strip" : `${architectures[architecture].triplet}-strip`;
  run(strip, ["--strip-unneeded", "-o", program, isOwn ? process.execPath : join(folder, "bin/node")]);
  return { program, license: join(folder, "LICENSE") };
}

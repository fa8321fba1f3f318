/** The processor architectures of the packages, by their name in Node.js, with the names that other tools use. */
export const architectures = {
  x64: { debian: "amd64", go: "amd64", homeAssistant: "amd64", triplet: "x86_64-linux-gnu" },
  arm64: { debian: "arm64", go: "arm64", homeAssistant: "aarch64", triplet: "aarch64-linux-gnu" },
} as const;

/** A name in {@link architectures}. */
export type Architecture = keyof typeof architectures;

/**
 * Accepts the name that Node.js, Debian or `uname -m` uses. Default: the architecture of the build machine.
 * @throws Error if there are no packages for the architecture
 */
export function architectureOf(name: string = process.arch): Architecture {
  if (["x64", "amd64", "x86_64"].includes(name)) return "x64";
  if (["arm64", "aarch64"].includes(name)) return "arm64";
  throw new Error(`there are no packages for ${name}; expected x64 or arm64`);
}

/** The settings of one `npm run release`. */
export interface BuildOptions {
  /** The output directory. */
  readonly output: string;
  readonly architecture: Architecture;
  /** Whether the Debian package includes etcd. */
  readonly hasEtcd: boolean;
  /** Compresses less, keeps a current dist/, and puts only one addon into the npm package. */
  readonly isQuick: boolean;
}

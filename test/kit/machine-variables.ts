/** One boot of a simulated machine. */
export interface Machine {
  readonly boot: string;
  /** Milliseconds since 1970, by the real clock. */
  readonly bootedAt: number;
  /** The error of the wall clock. Default: 0. */
  readonly aheadMilliseconds?: number;
}

/** Returns the environment variables, as `NAME=value`, with which a Node.js program runs on the machine. */
export function machineVariables({ boot, bootedAt, aheadMilliseconds = 0 }: Machine): string[] {
  const imports = ["other-boot.ts", "ahead-clock.ts"].map((name) => `--import=${new URL(name, import.meta.url).href}`);
  return [
    `NODE_OPTIONS=${imports.join(" ")}`,
    `TEST_BOOT=${boot}`,
    `TEST_BOOTED_AT=${bootedAt}`,
    `TEST_AHEAD_MILLISECONDS=${aheadMilliseconds}`,
  ];
}

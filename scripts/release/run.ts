import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";

/** The repository root. */
export const root: string = join(import.meta.dirname, "../..");

/** Options for spawning a program. */
export interface RunOptions {
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
}

/**
 * Runs a program to completion and returns its output.
 * @throws Error with the program's error output if it fails
 */
export function run(program: string, args: readonly string[], { cwd = root, env = {} }: RunOptions = {}): string {
  const settings = { cwd, env: { ...process.env, ...env }, encoding: "utf8", maxBuffer: 256 * 1024 * 1024 } as const;
  const { status, error, stdout, stderr } = spawnSync(program, args, settings);
  if (error !== undefined) throw notStarted(program, error);
  if (status !== 0) throw new Error(`${program} ${args[0] ?? ""} ended with ${status}:\n${stdout}${stderr}`);
  return stdout;
}

function notStarted(program: string, error: Error): Error {
  const isMissing = "code" in error && error.code === "ENOENT";
  return isMissing ? new Error(`${program} is missing; docs/guide/service.md#releases says what is needed`) : error;
}

/** The interval between progress messages during a long step. */
const reminderSeconds = 30;

/**
 * Runs a release step that may take minutes, such as a compilation or a download, and streams its output.
 * @throws Error if the program fails; the cause is in the streamed output
 */
export async function runStep(
  step: string,
  program: string,
  args: readonly string[],
  { cwd = root, env = {} }: RunOptions = {},
): Promise<void> {
  tell(step);
  const reminder = setInterval(() => tell("not done yet"), reminderSeconds * 1000);
  try {
    const child = spawn(program, args, {
      cwd,
      env: { ...process.env, ...env },
      stdio: ["ignore", "inherit", "inherit"],
    });
    const ended = once(child, "close") as Promise<[status: number | null, signal: string | null]>;
    const [status, signal] = await ended.catch((error: Error) => {
      throw notStarted(program, error);
    });
    if (status !== 0) throw new Error(`${step}: ${program} ended with ${status ?? signal}; the lines above say why`);
  } finally {
    clearInterval(reminder);
  }
}

/** Prints a progress message with the elapsed seconds. */
export function tell(step: string): void {
  process.stdout.write(`${String(Math.round(process.uptime())).padStart(4)} s  ${step}\n`);
}

/** The version of the package. */
export function version(): string {
  return (JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as { readonly version: string }).version;
}

/** Returns the commit's Unix timestamp. Using it for file times makes the build reproducible. */
export function sourceTime(): string {
  return process.env["SOURCE_DATE_EPOCH"] ?? run("git", ["log", "-1", "--format=%ct"]).trim();
}

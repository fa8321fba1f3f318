import assert from "node:assert/strict";
import { type ChildProcess, execFile, execFileSync, fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { promisify } from "node:util";
import { akasaMain } from "../../kit/akasa-main.ts";
import { UserFolder } from "./user-folder.ts";

/** The result of a command. */
export interface CommandResult {
  readonly exitCode: number | null;
  readonly output: string;
  readonly errors: string;
}

let child: ChildProcess | undefined;
let last: Promise<unknown> = Promise.resolve();

async function send(folder: string, argv: readonly string[]): Promise<CommandResult> {
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("AKASA_")));
  child ??= fork(join(import.meta.dirname, "command-process.ts"), {
    env,
    execArgv: [],
    stdio: ["ignore", "ignore", "inherit", "ipc"],
  }).on("exit", (code) => assert.fail(`the process for commands has exited with ${code}`));
  child.unref();
  child.channel?.ref();
  child.send({ folder, argv });
  const [result] = (await once(child, "message")) as [CommandResult];
  child.channel?.unref();
  return result;
}

/** A {@link UserFolder} whose short commands share one process, which saves a second of CPU time for each. */
export class CommandFolder extends UserFolder {
  readonly #processes: "shared" | "separate";

  /** @param processes `separate` for commands that must run concurrently */
  constructor(processes: "shared" | "separate" = "shared") {
    super();
    this.#processes = processes;
  }

  /** Runs a command that needs no standard input. */
  attempt(...argv: readonly string[]): Promise<CommandResult> {
    if (this.#processes === "separate") return this.spawn(argv).finished;
    const result = last.then(() => send(this.path, argv));
    last = result;
    return result;
  }

  override async akasa(...argv: readonly string[]): Promise<string> {
    const { exitCode, output, errors } = await this.attempt(...argv);
    assert.equal(exitCode, 0, errors);
    return output.trim();
  }

  /** Runs a script that must succeed, in which `akasa` starts a process. Returns its output. */
  async shell(script: string): Promise<string> {
    const prelude = `akasa() { '${process.execPath}' '${akasaMain}' "$@"; }`;
    const env = {
      PATH: process.env["PATH"],
      NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"],
      XDG_CONFIG_HOME: this.path,
    };
    return (await promisify(execFile)("sh", ["-ec", `${prelude}\n${script}`], { cwd: this.path, env })).stdout;
  }

  /** Runs the first command that a message advises, with its words split by a shell. The command must succeed. */
  async follow(advice: string): Promise<CommandResult> {
    const line = /run:\s+akasa (.*)/.exec(advice)?.[1] ?? assert.fail(`no advice in: ${advice}`);
    const words = execFileSync("sh", ["-c", `printf '%s\\n' ${line}`], { encoding: "utf8" });
    const result = await this.attempt(...words.trimEnd().split("\n"));
    assert.equal(result.exitCode, 0, result.errors);
    return result;
  }
}

import { type ChildProcess, spawn, type SpawnOptions } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { pauseProcess, signalProcess } from "./pause-process.ts";
import { pollInterval } from "./poll-interval.ts";

/** How a {@link ServerProcess} is started. */
export interface ServerCommand {
  readonly program: string;
  readonly argv: readonly string[];
  /** What it prints when it takes connections, or the port at which it does. */
  readonly ready: RegExp | number;
  readonly options?: SpawnOptions;
}

/** Another system's server, as a process of this test: ended with it, and killed as a power failure would. */
export class ServerProcess {
  readonly #command: ServerCommand;
  #child: ChildProcess | null = null;
  readonly #killAtExit = (): void => void this.#child?.kill("SIGKILL");

  constructor(command: ServerCommand) {
    this.#command = command;
  }

  /** Starts it, also anew on the same data; resolves when it is ready. */
  async run(): Promise<void> {
    const { program, argv, ready, options = {} } = this.#command;
    const child = spawn(program, argv, { ...options, stdio: ["ignore", "pipe", "pipe"] });
    this.#child = child;
    process.once("exit", this.#killAtExit);
    let log = "";
    let isOver = false;
    const started = Promise.withResolvers<void>();
    const read = (data: Buffer): void => {
      if (log.length < 1e6) log += data.toString();
      if (typeof ready !== "number" && ready.test(log)) started.resolve();
    };
    if (typeof ready === "number") void untilListening(ready, () => isOver).then(started.resolve);
    child.stdout?.on("data", read);
    child.stderr?.on("data", read);
    child.once("error", started.reject);
    child.once("exit", () => started.reject(new Error(`${program} has ended:\n${log}`)));
    try {
      await started.promise;
    } finally {
      isOver = true;
    }
  }

  /** Has it do nothing (true), as a machine that is too slow for it, or go on. */
  async hang(isHung: boolean): Promise<void> {
    const pid = this.#child?.pid;
    // 0 would be all processes of the test.
    if (pid === undefined) return;
    if (isHung) {
      // First the one that could start further ones.
      await pauseProcess(pid);
      await Promise.all(childrenOf(pid).map(pauseProcess));
    } else {
      for (const each of [...childrenOf(pid), pid]) signalProcess(each, "SIGCONT");
    }
  }

  /** Ends it as its package does before a new version is installed: in order. @param signal that asks for it */
  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    const child = this.#child;
    if (child === null) return;
    this.#child = null;
    process.off("exit", this.#killAtExit);
    const exited = once(child, "exit");
    child.kill(signal);
    await exited;
  }

  /** Kills it with SIGKILL, together with the processes that it has started, and resolves when all are gone. */
  async kill(): Promise<void> {
    const child = this.#child;
    if (child === null) return;
    this.#child = null;
    process.off("exit", this.#killAtExit);
    const exited = once(child, "exit");
    const others = childrenOf(child.pid ?? 0);
    child.kill("SIGKILL");
    for (const pid of others) signalProcess(pid, "SIGKILL");
    await exited;
    while (others.some(isRunning)) await pollInterval();
  }
}

/** Resolves when somebody listens at the port, or nobody wants to know any more. */
async function untilListening(port: number, isOver: () => boolean): Promise<void> {
  while (!isOver()) {
    const socket = connect(port, "127.0.0.1");
    const isOpen = await new Promise<boolean>((resolve) => {
      socket.once("connect", () => resolve(true)).once("error", () => resolve(false));
    });
    socket.destroy();
    if (isOpen) return;
    await pollInterval();
  }
}

/** A server may answer for a while by one of these after it was killed itself. */
function childrenOf(pid: number): readonly number[] {
  try {
    return readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim().split(" ").filter(Boolean).map(Number);
  } catch {
    // It has ended, or this is not Linux.
    return [];
  }
}

function isRunning(pid: number): boolean {
  try {
    // Behind the name: a zombie is gone, but for who may ask how it ended.
    return !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, "utf8"));
  } catch {
    return false;
  }
}

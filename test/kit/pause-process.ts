import { readdirSync, readFileSync } from "node:fs";

/**
 * Has a process do nothing until it gets SIGCONT, and resolves when that is so. SIGSTOP alone is not enough: one thread
 * gets it, and the others go on answering until that one has had a processor.
 */
export async function pauseProcess(pid: number): Promise<void> {
  signalProcess(pid, "SIGSTOP");
  while (!threadsOf(pid).every((thread) => isStill(pid, thread))) await new Promise(setImmediate);
}

/** Sends a signal to a process, unless it has ended. */
export function signalProcess(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if (!(error instanceof Error && "code" in error && error.code === "ESRCH")) throw error;
  }
}

function threadsOf(pid: number): readonly string[] {
  try {
    return readdirSync(`/proc/${pid}/task`);
  } catch {
    // It has ended, or this is not Linux.
    return [];
  }
}

function isStill(pid: number, thread: string): boolean {
  try {
    // Behind the name: stopped, or ended.
    return /\) [TtZX] /.test(readFileSync(`/proc/${pid}/task/${thread}/stat`, "utf8"));
  } catch {
    return true;
  }
}

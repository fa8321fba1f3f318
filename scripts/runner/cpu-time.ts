import { readFileSync } from "node:fs";
import { cpus } from "node:os";

/** The time that a test file or a job took. */
export interface Cost {
  readonly wallSeconds: number;
  readonly cpuSeconds: number;
}

/** CPU seconds of the child processes that have exited, with their descendants. Zero on systems other than Linux. */
export function childCpuSeconds(): number {
  if (process.platform !== "linux") return 0;
  const stat = readFileSync("/proc/self/stat", "utf8");
  // cutime and cstime in proc_pid_stat(5). The command name before them may contain spaces.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[13]) + Number(fields[14])) / 100;
}

/** Returns a function that measures the fraction of the machine's CPU time that was idle since its previous call. */
export function idleMeter(): () => number {
  let previous = { at: performance.now(), busy: busyMillisecondsPerCore() };
  return () => {
    const current = { at: performance.now(), busy: busyMillisecondsPerCore() };
    const idle = 1 - (current.busy - previous.busy) / (current.at - previous.at);
    previous = current;
    return idle;
  };
}

function busyMillisecondsPerCore(): number {
  const cores = cpus();
  return cores.reduce((sum, { times }) => sum + times.user + times.nice + times.sys + times.irq, 0) / cores.length;
}

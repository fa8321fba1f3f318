import { readdirSync, readFileSync } from "node:fs";

/** The CPU time that a thread has used. */
export interface ThreadTime {
  readonly name: string;
  readonly microseconds: number;
  /** How often the thread has been given a core. */
  readonly wakeUps: number;
}

/** Returns the CPU time of a process's threads, by thread id. */
export function threadTimes(pid: number): Map<string, ThreadTime> {
  const times = new Map<string, ThreadTime>();
  for (const id of readdirSync(`/proc/${pid}/task`)) {
    const read = (file: string): string => readFileSync(`/proc/${pid}/task/${id}/${file}`, "utf8").trim();
    try {
      const name = id === String(pid) ? "main" : read("comm").replace(/^node-|-\d+$/g, "");
      const [nanoseconds = 0, , wakeUps = 0] = read("schedstat").split(" ").map(Number);
      times.set(id, { name, microseconds: nanoseconds / 1000, wakeUps });
    } catch (error) {
      // Any other thread may have exited.
      if (id === String(pid)) throw error;
    }
  }
  return times;
}

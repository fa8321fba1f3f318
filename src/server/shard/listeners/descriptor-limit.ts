import { readFileSync } from "node:fs";

/** Descriptors left for files, listeners and the like. */
const reserved = 64;

/** Returns how many connections the open file limit allows, or Infinity if the limit is unknown. */
export function connectionsByDescriptors(): number {
  let limits: string;
  try {
    limits = readFileSync("/proc/self/limits", "utf8");
  } catch {
    // Not Linux. The system still enforces its limit.
    return Infinity;
  }
  const soft = /^Max open files\s+(\d+)/m.exec(limits)?.[1];
  return soft === undefined ? Infinity : Math.max(1, Number(soft) - reserved);
}

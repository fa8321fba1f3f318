import { readFileSync } from "node:fs";
import type { Measurement } from "./generator.ts";

/** The resident memory of a process by kind, and its peak. */
export function memoryOf(pid: number): Measurement {
  const text = readFileSync(`/proc/${pid}/status`, "utf8");
  const bytes = (name: string): number => Number(new RegExp(`^${name}:\\s+(\\d+) kB`, "m").exec(text)?.[1] ?? 0) * 1024;
  return {
    rss_bytes: bytes("VmRSS"),
    rss_peak_bytes: bytes("VmHWM"),
    rss_anonymous_bytes: bytes("RssAnon"),
    rss_file_bytes: bytes("RssFile"),
  };
}

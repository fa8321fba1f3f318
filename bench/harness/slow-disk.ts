import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Peer } from "../peers.ts";

/** Returns the peer on a disk whose fsync takes this much longer. */
export function onSlowDisk(peer: Peer, milliseconds: number): Peer {
  const folder = join(import.meta.dirname, "../.build");
  const library = join(folder, `slow-fsync-${milliseconds}.so`);
  const source = join(import.meta.dirname, "../peers/slow-fsync.c");
  const delay = `-DFSYNC_MICROSECONDS=${Math.round(milliseconds * 1000)}`;
  mkdirSync(folder, { recursive: true });
  execFileSync("cc", ["-O2", "-Wall", "-Werror", "-shared", "-fPIC", delay, source, "-o", library]);
  const slowed = (command: readonly string[]): string[] => ["env", `LD_PRELOAD=${library}`, ...command];
  const carriers = Object.entries(peer.carriers ?? {}).map(([name, carrier]) => [
    name,
    { ...carrier, command: slowed(carrier.command ?? peer.command) },
  ]);
  return { ...peer, command: slowed(peer.command), carriers: Object.fromEntries(carriers) };
}

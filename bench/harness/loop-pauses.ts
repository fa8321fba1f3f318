import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import type { Peer } from "../peers.ts";

/** An interval in which the broker's event loop did not poll the network. */
export interface LoopPause {
  /** Milliseconds since the process started. */
  readonly start: number;
  readonly end: number;
  /** Milliseconds for which clients had to wait. */
  readonly busy: number;
  /** The part of the pause in which the thread was running, in milliseconds. The rest is scheduling delay. */
  readonly worked: number;
  /** Garbage collection time within the pause, in milliseconds. */
  readonly collected: number;
}

/** The pauses since the last query. */
export type LoopReport = readonly LoopPause[];

/** Instruments the peer for {@link askPauses}. A peer that does not run on Node.js is returned unchanged. */
export function tracingPauses(peer: Peer): Peer {
  const command = peer.command.flatMap((word) =>
    word === "{node}" ? [word, "--import", "./bench/peers/loop-report.ts"] : [word],
  );
  return { ...peer, command };
}

/** Queries a broker that was started with an IPC channel. */
export async function askPauses(child: ChildProcess): Promise<LoopReport> {
  const answer = once(child, "message");
  child.send("pauses");
  const [report] = (await answer) as [LoopReport];
  return report;
}

/** Resets the statistics that {@link askPauses} returns. */
export function forgetPauses(child: ChildProcess): void {
  child.send("forget");
}

import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { type Peer, preloading } from "../peers.ts";

/** Instruments the peer for {@link askHeap}. A peer that does not run on Node.js is returned unchanged. */
export function reporting(peer: Peer): Peer {
  return preloading(peer, "heap-report.ts", ["--expose-gc"]);
}

/** V8 heap statistics, in bytes. */
export interface HeapReport {
  /** Total bytes allocated since startup. */
  readonly allocated: number;
  /** A lower bound of the bytes allocated for buffers since {@link sampleBuffers} was called. */
  readonly offHeap: number;
  /** Live objects and uncollected garbage. */
  readonly used: number;
  /** The size of the young generation and of all other spaces. */
  readonly young: number;
  readonly old: number;
}

/** Makes a broker measure {@link HeapReport.offHeap}. */
export function sampleBuffers(child: ChildProcess): void {
  child.send("sample buffers");
}

/** Makes a broker collect its garbage before it responds to the next {@link askHeap}. */
export function collectGarbage(child: ChildProcess): void {
  child.send("collect garbage");
}

/** Queries a broker that was started with an IPC channel. */
export async function askHeap(child: ChildProcess): Promise<HeapReport> {
  const answer = once(child, "message");
  child.send("heap");
  const [report] = (await answer) as [HeapReport];
  return report;
}

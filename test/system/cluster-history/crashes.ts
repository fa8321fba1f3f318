// The check "nothing crashes". A cluster replaces a crashed shard so quickly that no other check would notice it.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { ClusterMachines } from "../../kit/cluster-machines.ts";

const defects =
  /^.* ERROR .*(uncaught|crashed|internal error|thread failed|messages lost|corrupt|streams? (or|and) queue).*$/m;

/** Throws if a node has logged an error that no fault justifies. */
export function checkLogs({ numbers, logs }: ClusterMachines): void {
  for (const machine of numbers) {
    const line = defects.exec(readFileSync(join(logs, `node-${machine}.log`), "utf8"))?.[0];
    if (line !== undefined) throw new Error(`node ${machine} has logged a defect: ${line}`);
  }
}

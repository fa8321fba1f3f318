// The check "nothing crashes". A cluster replaces a crashed shard so quickly that no other check would notice it.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { ClusterMachines } from "../../../kit/cluster-machines.ts";

const defects =
  /^.* ERROR .*(uncaught|crashed|internal error|thread failed|messages lost|corrupt|streams? (or|and) queue).*$/m;

/** How an etcd member exits after it has lost acknowledged entries. */
const lostEntries = /^.*local etcd member exited.*tocommit.*$/gm;

/**
 * Throws if a node has logged an error that no fault justifies.
 * @param restored the machines whose etcd members were restored from a snapshot
 */
export function checkLogs({ numbers, logs }: ClusterMachines, restored: readonly number[] = []): void {
  for (const machine of numbers) {
    const log = readFileSync(join(logs, `node-${machine}.log`), "utf8");
    const line = defects.exec(restored.includes(machine) ? log.replaceAll(lostEntries, "") : log)?.[0];
    if (line !== undefined) throw new Error(`node ${machine} has logged a defect: ${line}`);
  }
}

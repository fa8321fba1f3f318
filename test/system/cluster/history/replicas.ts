import { cpSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { differencesOf, movesIn } from "../../../fixtures/store/compare-replicas.ts";
import type { Entries } from "../../../fixtures/store/simulated-disk.ts";
import { DiskStore } from "../../../../src/storage/store/mod.ts";
import type { ClusterMachines } from "../../../kit/cluster-machines.ts";
import { pauseProcess } from "../../../kit/pause-process.ts";
import { entriesIn } from "../../../fixtures/store/stored-entries.ts";

/** Faults that are told. */
const toldMax = 8;

/**
 * Compares what the nodes have on their disks, as a loss of power would leave it at this moment: all have to have the
 * same entries, and no session may be on its way.
 * @returns what is not so
 */
export async function faultsOnDisks(machines: ClusterMachines, folder: string): Promise<string[]> {
  const { storing: numbers } = machines;
  const copies = numbers.map((machine) => join(folder, `copy-${machine}`));
  try {
    await Promise.all(numbers.map((machine) => pauseProcess(machines.pidOf(machine, "node"))));
    for (const machine of numbers) copyStore(machines.dataOf(machine), copies[machine] as string);
  } finally {
    for (const machine of numbers) machines.signal(machine, "node", "SIGCONT");
  }
  const stores = await Promise.all(copies.map(entriesOf));
  for (const copy of copies) rmSync(copy, { recursive: true });
  return [...differencesOf(stores), ...movesIn(stores[0] ?? new Map())].slice(0, toldMax);
}

/** Without the reserve for a full disk, which holds nothing, and the member of etcd. */
function copyStore(from: string, to: string): void {
  cpSync(from, to, { recursive: true, filter: (path) => !["RESERVE", "LOCK", "etcd"].includes(basename(path)) });
}

async function entriesOf(path: string): Promise<Entries> {
  const store = await DiskStore.open(path);
  try {
    const entries = await entriesIn(store.database);
    return new Map(entries.map(([key, value]) => [key.toString("latin1"), value]));
  } finally {
    await store.close();
  }
}

import { cpSync, readFileSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { LevelStore } from "../../../src/store/mod.ts";
import type { ClusterMachines } from "../../kit/cluster-machines.ts";

/** First byte of keys: see `KeySpace`. */
const Space = { time: 12, position: 14 } as const;

/** Of a position's value: the largest numbers that were given, which a node may know before it has their events. */
const given = { from: 19, to: 31 } as const;

/** Bytes of the checksum behind a value. */
const sealBytes = 4;

/** Differences that are told. */
const toldMax = 8;

/**
 * Compares what the nodes have on their disks, as a loss of power would leave it at this moment: all have to have the
 * same entries.
 * @returns what is different
 */
export async function differencesOf(machines: ClusterMachines, folder: string): Promise<string[]> {
  const { storing: numbers } = machines;
  const copies = numbers.map((machine) => join(folder, `copy-${machine}`));
  for (const machine of numbers) machines.signal(machine, "node", "SIGSTOP");
  try {
    for (const machine of numbers) {
      while (!isStopped(machines.pidOf(machine, "node"))) await new Promise((resolve) => setImmediate(resolve));
      copyStore(machines.dataOf(machine), copies[machine] as string);
    }
  } finally {
    for (const machine of numbers) machines.signal(machine, "node", "SIGCONT");
  }
  const stores = await Promise.all(copies.map(entriesOf));
  for (const copy of copies) rmSync(copy, { recursive: true });
  const [first = new Map<string, string>(), ...others] = stores;
  return others.flatMap((other, index) => {
    const keys = [...new Set([...first.keys(), ...other.keys()])].filter((key) => first.get(key) !== other.get(key));
    return keys
      .slice(0, toldMax)
      .map((key) => `${key}: node 0 has ${first.get(key)}, node ${index + 1} ${other.get(key)}`);
  });
}

/** Without the reserve for a full disk, which holds nothing, and the member of etcd. */
function copyStore(from: string, to: string): void {
  cpSync(from, to, { recursive: true, filter: (path) => !["RESERVE", "LOCK", "etcd"].includes(basename(path)) });
}

async function entriesOf(path: string): Promise<ReadonlyMap<string, string>> {
  const store = await LevelStore.open(path);
  try {
    const entries = await store.database.iterator().all();
    return new Map(entries.flatMap(([key, value]) => entryOf(key, value)));
  } finally {
    await store.close();
  }
}

function entryOf(key: Buffer, value: Buffer): [string, string][] {
  // Each node has a clock of its own.
  if (key[0] === Space.time) return [];
  const told = key[0] === Space.position ? withoutGiven(value) : value;
  return [[key.toString("latin1"), told.toString("hex")]];
}

function withoutGiven(value: Buffer): Buffer {
  return Buffer.concat([value.subarray(0, given.from), value.subarray(given.to, value.length - sealBytes)]);
}

/** True once a signal has stopped the process. */
function isStopped(pid: number): boolean {
  return /\) T /.test(readFileSync(`/proc/${pid}/stat`, "utf8"));
}

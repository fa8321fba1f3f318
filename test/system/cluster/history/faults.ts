import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Random } from "../../../../src/foundation/base/mod.ts";
import { type ClusterMachines, leadingMachine, type MachineProgram } from "../../../kit/cluster-machines.ts";
import type { Release } from "../../../kit/next-release.ts";
import type { ShapedLinks } from "../../../kit/shaped-links.ts";
import { fillDisk } from "../../../kit/small-disk.ts";
import { eventually } from "../cluster-processes.ts";
import type { SplitNetwork } from "../split-network.ts";
import { certificateFaults, type NodeCertificate } from "./certificate-faults.ts";
import type { Deployment } from "./deployment.ts";
import { etcdFaults } from "./etcd-faults.ts";
import { handoffFaults } from "./handoff-faults.ts";
import { lifecycleFaults } from "./lifecycle-faults.ts";
import { linkFaults } from "./link-faults.ts";
import type { Endpoint } from "./clients.ts";

/** Where faults strike. */
export interface World {
  readonly machines: ClusterMachines;
  readonly deployment: Deployment;
  /** Null where all machines share one network, and one disk. */
  readonly network: SplitNetwork | null;
  readonly random: Random;
  /** Default: the nodes connect to each other directly. */
  readonly links?: ShapedLinks | undefined;
  /** The load balancer of the clients that move. Default: they choose their nodes. */
  readonly balancer?: Endpoint | undefined;
  /** Purges a part of a stream through a storage node. Set by the history. */
  purge?: (machine: number) => Promise<void>;
  /** Default: the nodes use no TLS. */
  readonly certificate?: NodeCertificate | undefined;
  /** Seconds that anything may take. */
  readonly patienceSeconds: number;
  /** The lease of the nodes. Default: 3. */
  readonly leaseSeconds?: number;
  /** Machines whose nodes may have seen their disks full. */
  readonly filled: Set<number>;
  /** The releases that nodes start as, by machine. Default: this release. */
  readonly releases: Map<number, Release>;
  /** True if the history checks the clients of healthy nodes; see `HealthyClients`. Default: false. */
  readonly checksHealthy?: boolean;
  /** True if the nodes have started their members on Debian's etcd. Default: false. */
  readonly hasOldEtcd?: boolean;
  /** Machines whose etcd members were restored from a snapshot. Default: none. */
  restored?: readonly number[];
  /** Makes all clients reconnect to their next nodes, and resolves while sessions move. Set by the history. */
  moveClients?: () => Promise<void>;
}

/** Something that goes wrong, and is put right again. */
export interface Fault {
  /** In the words of the history's log; `N` is the number of the machine. */
  readonly what: string;
  /** True where each machine has to have a network and a disk of its own. */
  readonly needsSeparation?: true;
  /** False where no majority is left: then nothing goes on until it is put right. */
  readonly goesOn?: false;
  /** True if only one node fails, so that the clients of the other nodes must not be affected. */
  readonly isSingleNode?: true;
  /** True if the machine must have an etcd member. */
  readonly needsMember?: true;
  /** True if machine N or the next machine is evicted, so that a session has to subscribe on each. */
  readonly evictsEither?: true;
  /** True if a large message is published during the fault. */
  readonly hasLargeMessage?: true;
  /** Default: always. */
  readonly isPossible?: (world: World) => boolean;
  /** Begins it; the answer puts it right. */
  readonly strike: (world: World, machine: number) => Promise<() => Promise<void> | void>;
}

/** The wall clocks of the machines are apart by so many milliseconds at most. */
const clocksApart = 10_000;

/** Starts a node whose clock nobody keeps right. */
export function startNode({ machines, random, releases }: World, machine: number): void {
  const aheadMilliseconds = random.below(clocksApart) - clocksApart / 2;
  machines.run(machine, "node", { aheadMilliseconds, release: releases.get(machine) });
}

const programs: readonly MachineProgram[] = ["node", "etcd"];

/** Starts what does not run: a member of etcd also ends where its disk is full. */
function startAll(world: World, machine: number): void {
  const { machines } = world;
  if (!machines.isRunning(machine, "etcd")) machines.run(machine, "etcd");
  if (!machines.isRunning(machine, "node")) startNode(world, machine);
}

async function loseMachine({ machines }: World, machine: number): Promise<void> {
  await Promise.all(programs.map((program) => machines.end(machine, program)));
}

/** Another machine than this one. */
function otherThan({ machines, random }: World, machine: number): number {
  const count = machines.numbers.length;
  return (machine + 1 + random.below(count - 1)) % count;
}

function hangs(...names: readonly MachineProgram[]): Fault["strike"] {
  return ({ machines }, machine) => {
    for (const program of names) machines.signal(machine, program, "SIGSTOP");
    return Promise.resolve(() => {
      for (const program of names) machines.signal(machine, program, "SIGCONT");
    });
  };
}

/** Everything that happens to a cluster, by name. */
export const faults: Readonly<Record<string, Fault>> = {
  "node-dies": {
    what: "the node of machine N is killed",
    isSingleNode: true,
    async strike(world, machine) {
      await world.machines.end(machine, "node");
      return () => startNode(world, machine);
    },
  },
  "node-restarts": {
    what: "the node of machine N is killed and comes back at once",
    isSingleNode: true,
    async strike(world, machine) {
      await world.machines.end(machine, "node");
      startNode(world, machine);
      return () => {};
    },
  },
  "node-hangs": { what: "the node of machine N hangs", isSingleNode: true, strike: hangs("node") },
  "engine-dies": {
    what: "the etcd of machine N is killed",
    async strike({ machines }, machine) {
      await machines.end(machine, "etcd");
      return () => machines.run(machine, "etcd");
    },
  },
  "leader-dies": {
    what: "the etcd that leads is killed",
    async strike({ machines }, machine) {
      const leader = (await leadingMachine(machines)) ?? machine;
      await machines.end(leader, "etcd");
      return () => machines.run(leader, "etcd");
    },
  },
  "engine-hangs": { what: "the etcd of machine N hangs", strike: hangs("etcd") },
  "machine-dies": {
    what: "machine N loses its power",
    async strike(world, machine) {
      await loseMachine(world, machine);
      return () => startAll(world, machine);
    },
  },
  "data-lost": {
    what: "the node of machine N is killed, and comes back with an empty data folder",
    async strike(world, machine) {
      const { machines } = world;
      await machines.end(machine, "node");
      return () => {
        rmSync(machines.dataOf(machine), { recursive: true, force: true });
        startNode(world, machine);
      };
    },
  },
  "node-replaced": {
    what: "machine N is replaced by a machine with an empty disk, to which no files are copied",
    needsMember: true,
    isPossible: ({ machines, deployment }) => machines.hasOwnEtcd && deployment.kind === "managed",
    async strike(world, machine) {
      const { machines, network } = world;
      // Unlike a killed process, a dead machine does not close its connections to the other nodes.
      network?.connect(machine, false);
      await loseMachine(world, machine);
      return () => {
        rmSync(machines.dataOf(machine), { recursive: true });
        network?.connect(machine, true);
        startNode(world, machine);
      };
    },
  },
  "machine-hangs": { what: "machine N hangs", strike: hangs("node", "etcd") },
  "machine-cut-off": {
    what: "machine N is cut off from the others",
    needsSeparation: true,
    strike({ network }, machine) {
      network?.connect(machine, false);
      return Promise.resolve(() => network?.connect(machine, true));
    },
  },
  "two-apart": {
    what: "machine N and another one hear nothing of each other",
    needsSeparation: true,
    strike(world, machine) {
      const other = otherThan(world, machine);
      world.network?.acquaint(machine, other, false);
      return Promise.resolve(() => world.network?.acquaint(machine, other, true));
    },
  },
  "apart-until-eviction": {
    what: "machine N and the next one hear nothing of each other, until one of them is evicted",
    needsSeparation: true,
    evictsEither: true,
    strike({ machines, network }, machine) {
      const pair = [machine, (machine + 1) % machines.numbers.length] as const;
      const evictions = (): number =>
        pair.flatMap(
          (each) => readFileSync(join(machines.logs, `node-${each}.log`), "utf8").match(/was evicted/g) ?? [],
        ).length;
      const before = evictions();
      network?.acquaint(...pair, false);
      return Promise.resolve(async () => {
        await eventually(() => assert.ok(evictions() > before, "no node was evicted"));
        network?.acquaint(...pair, true);
      });
    },
  },
  "disk-full": {
    what: "the disk of machine N is full",
    needsSeparation: true,
    strike(world, machine) {
      const file = join(world.machines.folderOf(machine), "ballast");
      fillDisk(file);
      return Promise.resolve(async () => {
        rmSync(file);
        // After the second time a node waits for minutes, unless it is restarted.
        if (world.filled.delete(machine)) await world.machines.end(machine, "node");
        else world.filled.add(machine);
        startAll(world, machine);
      });
    },
  },
  "rolling-restart": {
    what: "one node after the other is restarted",
    async strike(world) {
      const { machines } = world;
      for (const machine of machines.numbers) {
        await machines.end(machine, "node", "SIGTERM");
        startNode(world, machine);
        await machines.listens(machine);
      }
      return () => {};
    },
  },
  ...lifecycleFaults(startNode),
  ...linkFaults,
  "purge-then-kill": {
    what: "the node of machine N is killed just after it has purged a stream",
    needsMember: true,
    async strike(world, machine) {
      await world.purge?.(machine);
      await world.machines.end(machine, "node");
      return () => startNode(world, machine);
    },
  },
  ...etcdFaults,
  ...handoffFaults(startNode),
  ...certificateFaults(startNode),
  "two-machines-die": {
    what: "machine N and another one lose their power",
    goesOn: false,
    async strike(world, machine) {
      const lost = [machine, otherThan(world, machine)];
      await Promise.all(lost.map((each) => loseMachine(world, each)));
      return () => {
        for (const each of lost) startAll(world, each);
      };
    },
  },
  "power-fails": {
    what: "all machines lose their power",
    goesOn: false,
    async strike(world) {
      const { numbers } = world.machines;
      await Promise.all(numbers.map((each) => loseMachine(world, each)));
      return () => {
        for (const each of numbers) startAll(world, each);
      };
    },
  },
};

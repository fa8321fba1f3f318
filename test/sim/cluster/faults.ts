import { leaseMilliseconds } from "../../fixtures/cluster/simulated-etcd.ts";
import { evictionFaults } from "./eviction-faults.ts";
import { handoffFaults } from "./handoff-faults.ts";
import { lifecycleFaults } from "./lifecycle-faults.ts";
import type { SimulatedNode, Surroundings } from "./simulated-node.ts";

/** What a fault can strike. */
export interface World extends Surroundings {
  readonly nodes: readonly SimulatedNode[];
}

/** Something that goes wrong. */
export interface Fault {
  /** How long it lasts at least. Default: 0. */
  readonly millisecondsMin?: number;
  /** How long it lasts at most. */
  readonly millisecondsMax: number;
  /** True if a node may die of it, or be taken for dead. */
  readonly isDeadly: boolean;
  /** Answers what puts it right. */
  strike(world: World, node: SimulatedNode): () => void;
}

/** Long enough for the others to take a node for dead in some histories, and not in others. */
const aroundLease = 2 * leaseMilliseconds;

/** Sets a value, and answers what sets it back. */
function change<Holder, Key extends keyof Holder>(holder: Holder, key: Key, value: Holder[Key]): () => void {
  const before = holder[key];
  holder[key] = value;
  return () => void (holder[key] = before);
}

function all(undo: readonly (() => void)[]): () => void {
  return () => {
    for (const each of undo) each();
  };
}

function cablesOf({ network, nodes }: World, node: SimulatedNode) {
  return nodes.filter((other) => other !== node).map((other) => network.between(node.index, other.index));
}

function losePower({ timeline }: World, node: SimulatedNode): () => void {
  node.kill();
  node.disk.losePower((batches) => timeline.random.below(batches + 1));
  return () => node.start();
}

/** A quota that the log of a few seconds exceeds. */
const smallQuotaBytes = 32 * 1024;

/** Lets a node fall behind the log, kills it while it copies a snapshot, and restarts it during the NOSPACE alarm. */
function interruptCopy(world: World, node: SimulatedNode): () => void {
  const { timeline, etcd, note } = world;
  const restart = faults["long-down"].strike(world, node);
  let isOver = false;
  const poll = (): void => {
    if (isOver) return;
    if (etcd.compactedTo > node.disk.flushedPosition) restart();
    if (!node.disk.hasPartialQueues) return void timeline.after(5, poll);
    note(`node ${node.index} is killed during a snapshot copy`);
    node.kill();
    etcd.hasAlarm = true;
    restart();
  };
  poll();
  return () => {
    isOver = true;
    restart();
  };
}

/** The name of a fault. */
export type FaultName =
  | "slow-link"
  | "broken-link"
  | "slow-disk"
  | "slow-replica"
  | "flaky-log"
  | "no-majority"
  | "no-log"
  | "cut-off"
  | "pause"
  | "kill"
  | "power"
  | "apart-then-power"
  | "power-everywhere"
  | "long-down"
  | "interrupted-copy"
  | keyof typeof lifecycleFaults
  | keyof typeof handoffFaults
  | keyof typeof evictionFaults
  | "full-etcd"
  | "full-etcd-then-power";

/** All faults, by their names. */
export const faults: Readonly<Record<FaultName, Fault>> = {
  "slow-link": {
    millisecondsMax: 2000,
    isDeadly: false,
    strike: (world, node) => change(world.timeline.pick(cablesOf(world, node)), "usualMilliseconds", 30),
  },
  // No longer than a lease: then one of the two nodes would be made to join again, which is `cut-off`.
  "broken-link": {
    millisecondsMax: leaseMilliseconds,
    isDeadly: false,
    strike: (world, node) => change(world.timeline.pick(cablesOf(world, node)), "isBroken", true),
  },
  "slow-disk": {
    millisecondsMax: 2000,
    isDeadly: false,
    strike: (_, { disk }) => change(disk, "usualMilliseconds", 20),
  },
  "slow-replica": {
    millisecondsMax: 2000,
    isDeadly: false,
    strike: (_, { reach }) => change(reach, "lagMilliseconds", 60),
  },
  "flaky-log": { millisecondsMax: 4000, isDeadly: true, strike: (_, { reach }) => change(reach, "state", "flaky") },
  "no-majority": {
    millisecondsMax: aroundLease,
    isDeadly: false,
    strike({ etcd }) {
      etcd.loseMajority();
      return () => etcd.elect();
    },
  },
  "no-log": { millisecondsMax: aroundLease, isDeadly: true, strike: (_, { reach }) => change(reach, "state", "cut") },
  "cut-off": {
    millisecondsMax: aroundLease,
    isDeadly: true,
    strike(world, node) {
      const cables = cablesOf(world, node).map((cable) => change(cable, "isBroken", true));
      return all([change(node.reach, "state", "cut"), ...cables]);
    },
  },
  pause: {
    millisecondsMax: aroundLease,
    isDeadly: true,
    strike(_, { run }) {
      run?.life.pause();
      return () => run?.life.resume();
    },
  },
  kill: {
    millisecondsMax: 2000,
    isDeadly: true,
    strike({ timeline, etcd }, node) {
      const name = node.run?.name ?? "";
      node.kill();
      // Its machine refuses the others' connections, so they do not wait for its lease.
      timeline.after(timeline.delay(50), () => etcd.propose(() => etcd.revoke(name)));
      return () => node.start();
    },
  },
  power: { millisecondsMax: aroundLease, isDeadly: true, strike: losePower },
  // What it has sent last reaches the log, and not all of the others. It starts again at once.
  "apart-then-power": {
    millisecondsMax: leaseMilliseconds / 2,
    isDeadly: true,
    strike(world, node) {
      const cables = cablesOf(world, node);
      const broken = world.timeline.oneIn(2) ? cables : [world.timeline.pick(cables)];
      const mend = broken.map((cable) => change(cable, "isBroken", true));
      return () => all([losePower(world, node), ...mend])();
    },
  },
  "power-everywhere": {
    millisecondsMax: aroundLease,
    isDeadly: true,
    strike: (world) => all(world.nodes.map((node) => losePower(world, node))),
  },
  ...lifecycleFaults,
  ...handoffFaults,
  ...evictionFaults,
  // The log outgrows its budget, so the node has to copy a snapshot when it returns.
  "long-down": {
    millisecondsMax: 4 * leaseMilliseconds,
    isDeadly: true,
    strike(world, node) {
      const restart = losePower(world, node);
      world.etcd.quotaBytes = Math.min(world.etcd.quotaBytes, 4 * smallQuotaBytes);
      return restart;
    },
  },
  "interrupted-copy": { millisecondsMax: 6 * leaseMilliseconds, isDeadly: true, strike: interruptCopy },
  // Neither the quota nor the alarm is reset: the nodes have to free the space themselves.
  "full-etcd": {
    millisecondsMax: aroundLease,
    isDeadly: false,
    strike({ etcd }) {
      Object.assign(etcd, { quotaBytes: smallQuotaBytes, hasAlarm: true });
      return () => {};
    },
  },
  // The nodes start with a locked etcd, in which they cannot register. One of them starts late.
  "full-etcd-then-power": {
    millisecondsMax: aroundLease,
    isDeadly: true,
    strike(world, late) {
      Object.assign(world.etcd, { quotaBytes: smallQuotaBytes, hasAlarm: true });
      for (const node of world.nodes) losePower(world, node);
      for (const node of world.nodes) if (node !== late) node.start();
      return () => late.start();
    },
  },
};

/** All of them. */
export const faultNames: readonly FaultName[] = Object.keys(faults) as FaultName[];

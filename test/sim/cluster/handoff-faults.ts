import type { Fault, World } from "./faults.ts";
import type { SimulatedNode } from "./simulated-node.ts";

/** Interval at which the fault checks whether a handoff has begun. */
const pollMilliseconds = 0.2;

/** Longer than a usual handoff, so that a random delay up to this value can end in any of its steps. */
const handoffMilliseconds = 25;

function hasDeparture({ run }: SimulatedNode): boolean {
  return [...(run?.shards.values() ?? [])].some(({ shard }) => shard.mesh?.claims.drain() === false);
}

/** Waits for a handoff, and then kills its old node, another node or both, each at a random step. */
function crashDuringHandoff({ timeline, etcd, nodes, note }: World): () => void {
  let isOver = false;
  const killed: SimulatedNode[] = [];
  const kill = (node: SimulatedNode): void => {
    if (isOver || node.run === null) return;
    const { name } = node.run;
    note(`node ${name} is killed during a handoff`);
    node.kill();
    killed.push(node);
    timeline.after(timeline.delay(50), () => etcd.propose(() => etcd.revoke(name)));
  };
  const poll = (): void => {
    if (isOver) return;
    const old = nodes.find(hasDeparture);
    if (old === undefined) return void timeline.after(pollMilliseconds, poll);
    const other = timeline.pick(nodes.filter((node) => node !== old));
    for (const node of timeline.pick([[old], [other], [old, other], [old, other]])) {
      timeline.after(timeline.random.below(handoffMilliseconds * 10) / 10, () => kill(node));
    }
  };
  poll();
  return () => {
    isOver = true;
    for (const node of killed) node.start();
  };
}

/** Faults that are timed to hit session handoffs. */
export const handoffFaults: Readonly<Record<"handoff-crash", Fault>> = {
  "handoff-crash": { millisecondsMax: 3000, isDeadly: true, strike: crashDuringHandoff },
};

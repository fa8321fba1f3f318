import type { Fault, World } from "./faults.ts";

/** @param startNode starts the node of a machine */
export function handoffFaults(startNode: (world: World, machine: number) => void): Record<string, Fault> {
  return {
    "handoff-crash": {
      what: "the node of machine N and perhaps another node are killed while sessions move",
      goesOn: false,
      async strike(world, machine) {
        const { machines, random } = world;
        const others = machines.numbers.filter((each) => each !== machine);
        const victims = [machine, ...(random.below(3) === 0 ? [] : [others[random.below(others.length)] as number])];
        await world.moveClients?.();
        for (const victim of victims) await machines.end(victim, "node");
        return () => {
          for (const victim of victims) startNode(world, victim);
        };
      },
    },
  };
}

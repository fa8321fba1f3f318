import { setTimeout as delay } from "node:timers/promises";
import type { Fault, World } from "./faults.ts";

/** How long clients keep moving before the first node is killed, and the maximum time between two kills. */
const movingMilliseconds = 300;

/** Mean time between two moves. A client reconnects after 100 ms, so several handoffs are always about to start. */
const moveMilliseconds = 10;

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
        for (const [index, victim] of victims.entries()) {
          const milliseconds = index === 0 ? movingMilliseconds : random.below(movingMilliseconds);
          for (let passed = 0; passed < milliseconds; passed += moveMilliseconds) {
            world.moveClient?.();
            await delay(random.below(2 * moveMilliseconds));
          }
          await machines.end(victim, "node");
        }
        return () => {
          for (const victim of victims) startNode(world, victim);
        };
      },
    },
  };
}

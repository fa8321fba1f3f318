import assert from "node:assert/strict";
import { it } from "node:test";
import { flowProblems } from "./flow-problems.ts";
import type { Snapshot } from "./snapshot.ts";
import { ProblemTracker } from "./tracker.ts";

/** Tracks a flow that has the given state at each of the given seconds. */
function track(...samples: (readonly [seconds: number, state: string])[]): ProblemTracker {
  const tracker = new ProblemTracker();
  for (const [seconds, state] of samples) {
    const snapshot = { flows: [{ name: "a", state, queuedMessages: 1, deadLetters: 0 }] } as unknown as Snapshot;
    const findings = flowProblems.flowMoving.find(snapshot, seconds * 1000);
    tracker.record(
      seconds * 1000,
      Array.from(findings, (finding) => ({ ...finding, kind: "flowMoving" })),
    );
  }
  return tracker;
}

it("short moves of a queue, as in renames, are no problem", () => {
  const { problems, warnings, recent } = track([0, "moving"], [50, "moving"], [60, "running"], [70, "moving"]);
  assert.deepEqual([problems, warnings, recent], [[], [], []]);
});

it("a move that lasts for a minute is a problem since its start", () => {
  const { problems } = track([10, "moving"], [70, "moving"]);
  assert.deepEqual(problems, [{ kind: "flowMoving", subject: "a", since: 10_000 }]);
});

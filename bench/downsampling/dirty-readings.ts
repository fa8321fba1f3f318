// A seeded fleet with the faults of real sensors. It shares no code with flows.
import { SeededRandom } from "../../src/foundation/base/mod.ts";

/** The messages of a fleet, and the readings that count. */
export interface DirtyReadings {
  /** Each round stands for ten seconds. */
  readonly rounds: readonly (readonly (readonly [device: number, payload: string])[])[];
  /** The valid, distinct values by `DEVICE SECONDS`, with the start of their minute. */
  readonly expected: ReadonlyMap<string, readonly number[]>;
}

const startSeconds = Date.UTC(2026, 0, 1) / 1000;
const yearSeconds = 365 * 86_400;

export function dirtyReadings(seed: number, devices: number, minutes: number): DirtyReadings {
  const random = new SeededRandom(seed);
  const happens = (percent: number): boolean => random.below(1000) < 10 * percent;
  const rounds = Array.from({ length: 6 * minutes }, (): [number, string][] => []);
  const expected = new Map<string, number[]>();
  for (let device = 0; device < devices; device++) {
    const clock = startSeconds + random.below(10) + (happens(2) ? (random.below(60) - 30) * yearSeconds : 0);
    // An offline device sends all its readings at the end.
    const backlog = happens(2) ? rounds.at(-1) : undefined;
    let seq = 0;
    let followsNumber = false;
    for (const [index, round] of rounds.entries()) {
      if (happens(3)) continue;
      if (happens(5)) seq = 0;
      const time = clock + 10 * index;
      let celsius: unknown = (random.below(1200) - 200) / 10;
      if (happens(5.6)) celsius = null;
      else if (happens(1)) celsius = [String(celsius), "error", true, undefined, [celsius]][random.below(5)];
      // Aggregates accept lists, so a list is only invalid after a number.
      if (Array.isArray(celsius) && !followsNumber) celsius = "error";
      followsNumber = typeof celsius === "number";
      const payload = JSON.stringify({ seq: seq++, time, celsius });
      for (let copies = happens(2) ? 2 : 1; copies > 0; copies--) (backlog ?? round).push([device, payload]);
      const key = `${device} ${time - (time % 60)}`;
      if (typeof celsius === "number") expected.set(key, [...(expected.get(key) ?? []), celsius]);
      else if (celsius === null) expected.set(key, expected.get(key) ?? []);
    }
  }
  return { rounds, expected };
}

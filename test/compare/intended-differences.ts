// The differences that do not fail the comparison. Each names the user who gains. "It is documented" is no reason.
import type { IntendedDifference } from "./observations.ts";

export const intendedDifferences: readonly IntendedDifference[] = [
  {
    scenario: /full-store$/,
    reference: /^(?:mosquitto|cb751d19)$/,
    observation: /^gateway: (?:connections closed|wills)$/,
    here: 1,
    gain: "A 3.1.1 gateway does not lose the value that a full store has refused: it resends only after a reconnect.",
  },
  {
    scenario: /^retained-states$/,
    reference: /^mosquitto$/,
    observation: /^recorder: live states: seconds$/,
    here: 30,
    gain: "A new subscriber gets the retained states before live QoS 0 messages, so an old state never replaces a new state.",
  },
];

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
    scenario: /^certificates$/,
    reference: /^d57727ec$/,
    observation: /^akasa ca revoke (?:\$\(cat serial\)|devices\/pump-3.crt|Pump-3|--serial pump-3) /,
    here: /^exit 64$/,
    gain: "An operator who mistypes a revocation gets an error, instead of believing that the device is locked out.",
  },
  {
    scenario: /^certificates$/,
    reference: /^d57727ec$/,
    observation: /^DELETE \/users\/pump-6$|after (?:its removal as a user|the users are synchronized)$/,
    here: /^(?:connects|status 409)$/,
    gain: "Devices with certificates stay online when a script removes unknown password users.",
  },
  {
    scenario: /^retained-states$/,
    reference: /^mosquitto$/,
    observation: /^recorder: live states: seconds$/,
    here: 30,
    gain: "A new subscriber gets the retained states before live QoS 0 messages, so an old state never replaces a new state.",
  },
];

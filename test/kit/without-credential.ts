import type { Verdict } from "../../src/security/authentication/mod.ts";

/** Returns a verdict without the object that links it to its authenticator, so that a test can compare the rest. */
export function withoutCredential(verdict: Verdict | Promise<Verdict>): unknown {
  if (verdict instanceof Promise || verdict.kind !== "accepted") return verdict;
  const { credential: _, ...rest } = verdict;
  return rest;
}

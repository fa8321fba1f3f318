// The differences that do not fail the comparison. Each names the user who gains. "It is documented" is no reason.
import type { IntendedDifference } from "./observations.ts";

export const intendedDifferences: readonly IntendedDifference[] = [];

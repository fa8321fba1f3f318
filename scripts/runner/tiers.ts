// Decides how often each test runs. A file that no list names runs on every change.
import { costlyFiles } from "./costly-files.ts";
import { fullTierFiles } from "./full-tier.ts";
import type { Variant } from "./job.ts";

/** `quick` is `npm test`, `ci` is the rest of `.ci/run`, and `full` is the rest of `.ci/run --full`. */
export const tiers = ["quick", "ci", "full"] as const;

/** A name in {@link tiers}. */
export type Tier = (typeof tiers)[number];

/** A test file or a script, in one setup. */
export interface Check {
  readonly file: string;
  readonly group: string;
  readonly variant: Variant;
}

/** The only system test of `npm test`: a real broker with real clients. */
const smokeTest = "test/system/service/smoke.test.ts";

/** Returns the first tier that runs a check. */
export function tierOf({ file, group, variant }: Check): Tier {
  if (fullTierFiles.includes(file)) return "full";
  // Of the repetitions in other setups, CI runs only the conformance tests on several shards.
  if (variant.listener !== undefined || variant.transport !== undefined) return "full";
  if (variant.shards !== undefined) return group === "conformance" ? "ci" : "full";
  if (file === smokeTest) return "quick";
  return (group === "unit" || group === "conformance") && !costlyFiles.includes(file) ? "quick" : "ci";
}

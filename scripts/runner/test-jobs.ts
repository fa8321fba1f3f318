// Decides which test files share a process, and which locks each process needs.
import { readFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { type Lock, type TestJob, type Variant, withOptions } from "./job.ts";

const root = join(import.meta.dirname, "../..");

/** Sections and system tests whose files take less time to run than to load. */
const sharingSections = new Set(["unit", "conformance"]);
const sharingSystemTests = /^test\/system\/(?:mqttjs|original)-/;

/** A file gets its own process if its text matches one of these patterns. */
const needsOwnProcess = [
  // Changes or observes the state of the process.
  /\bprocess\.(?!execPath|platform|pid|getuid)\w|\(process,|\bglobalThis\b|(?<!\.)\bmock\.|node:module|etPriority/,
  // Measures memory or speed, which depend on the code that ran before.
  /collectGarbage|constrainedMemory|max_memory|node:v8|node:inspector|thread-work|loop-stretch|performance\.now/,
  /^\/\/ Needs its own process/m,
];

const startsCluster = /\b(?:TestCluster|ClusterMachines)\.start\(/;

/** Release tests install packages and build root file systems. */
const secondsMax = { release: 1800, other: 900 };

/** Options of {@link testJobs}. */
export interface TestOptions {
  readonly variant?: Variant;
  readonly namePattern?: string | undefined;
}

/** Plans the files of one group. Short files share a process with the other files in their folder. */
export function testJobs(
  group: string,
  files: readonly string[],
  { variant = {}, namePattern }: TestOptions = {},
): TestJob[] {
  const planned = files.map((file) => {
    const text = readFileSync(resolve(root, file), "utf8");
    const locks: Lock[] = group.startsWith("release") ? ["release"] : [];
    // On a shared cluster, concurrent files would receive each other's messages.
    const isCluster = /^test\/(?:system|release)\/.*cluster/.test(file) || variant.nodes !== undefined;
    if (isCluster || startsCluster.test(text)) locks.push("cluster");
    const isShort = sharingSections.has(group) || sharingSystemTests.test(file);
    // A name pattern would also filter the suites that stand for the files.
    const canShare =
      namePattern === undefined && locks.length === 0 && !needsOwnProcess.some((sign) => sign.test(text));
    return { file, locks, key: isShort && canShare ? dirname(file) : file };
  });
  return [...Map.groupBy(planned, ({ key }) => key).values()].map((members) => {
    const locks = members.flatMap((member) => member.locks);
    return {
      kind: "tests",
      section: withOptions(group === "system" && locks.includes("cluster") ? "cluster" : group, variant),
      files: members.map(({ file }) => file),
      variant,
      namePattern,
      locks,
      secondsMax: group.startsWith("release") ? secondsMax.release : secondsMax.other,
    };
  });
}

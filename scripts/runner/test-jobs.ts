// Decides which test files share a process, and which locks each process needs.
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { type Lock, type TestJob, type Variant, withOptions } from "./job.ts";

const root = join(import.meta.dirname, "../..");

/** The most files of each group that share a process, which saves loading and compiling the broker for each file. */
const sharingFilesMax: Readonly<Record<string, number>> = { unit: 40, conformance: 50, slow: 8, system: 10 };

/** A file gets its own process if its text matches one of these patterns. */
const needsOwnProcess = [
  // Changes or observes the state of the process.
  /(?<![\w-])process\.(?!execPath|platform|arch|pid|getuid|env)\w|\(process,|\bglobalThis\b|(?<!\.)\bmock\./,
  /process\.env(?:\[[^\]]*\])? \W*(?<![=!])= |(?:delete |\()process\.env(?:,|\[[^\]]*\];)/,
  /node:module|etPriority|setDefaultCACertificates|needShippedEtcd/,
  // Measures memory or speed, which depend on the code that ran before.
  /collectGarbage|constrainedMemory|max_memory|node:v8|node:inspector|performance\.now/,
  /count-work/,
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

/** Plans the files of one group. Neighboring files share a process. */
export function testJobs(
  group: string,
  files: readonly string[],
  { variant = {}, namePattern }: TestOptions = {},
): TestJob[] {
  const planned = files.map((file, index) => {
    const text = readFileSync(resolve(root, file), "utf8");
    const locks: Lock[] = group.startsWith("release") ? ["release"] : [];
    // On a shared cluster, concurrent files would receive each other's messages.
    const isCluster = /^test\/(?:system|release)\/.*cluster/.test(file) || variant.nodes !== undefined;
    if (isCluster || startsCluster.test(text)) locks.push("cluster");
    // A name pattern would also filter the suites that stand for the files.
    const canShare =
      namePattern === undefined && locks.length === 0 && !needsOwnProcess.some((sign) => sign.test(text));
    return { file, locks, key: canShare ? Math.floor(index / (sharingFilesMax[group] ?? 1)) : file };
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
      secondsMax: group.startsWith("release") ? secondsMax.release : secondsMax.other + 60 * (members.length - 1),
    };
  });
}

/** A setup in which tests are repeated. Each key is an option of `npm test`. */
export interface Variant {
  readonly listener?: string | undefined;
  readonly shards?: string | undefined;
  readonly transport?: string | undefined;
  readonly nodes?: string | undefined;
}

/**
 * A resource that one job holds at a time. Two clusters would delay each other's heartbeats, and release tests share
 * their build folders. A job with `machine` runs alone.
 */
export type Lock = "cluster" | "release" | "machine";

interface Scheduling {
  /** The row of the final table that counts this job. */
  readonly section: string;
  readonly locks: readonly Lock[];
  /** The process is killed after this time. The timeout of node:test does not catch a loop or an open handle. */
  readonly secondsMax: number;
}

/** Test files that run in one process. */
export interface TestJob extends Scheduling {
  readonly kind: "tests";
  /** Paths relative to the repository root. */
  readonly files: readonly string[];
  readonly variant: Variant;
  readonly namePattern?: string | undefined;
}

/** A Node.js script that passes if it exits with code 0. */
export interface ScriptJob extends Scheduling {
  readonly kind: "script";
  readonly args: readonly string[];
  readonly env: NodeJS.ProcessEnv;
}

/** One process in the queue. */
export type Job = TestJob | ScriptJob;

/** Appends the options of a variant to a file or group, as in `conformance --shards 2`. */
export function withOptions(subject: string, variant: Variant): string {
  const options = Object.entries(variant).flatMap(([key, value]) => (value === undefined ? [] : `--${key} ${value}`));
  return [subject, ...options].join(" ");
}

/** The names under which the files or the script of a job are reported. */
export function labelsOf(job: Job): string[] {
  return job.kind === "script" ? [job.args.join(" ")] : job.files.map((file) => withOptions(file, job.variant));
}

/** The variables from which test/kit reads a variant. */
export function environmentOf({ listener, shards, transport }: Variant): NodeJS.ProcessEnv {
  const variables = { TEST_LISTENER: listener, TEST_SHARDS: shards, TEST_TRANSPORT: transport };
  return Object.fromEntries(Object.entries(variables).filter(([, value]) => value !== undefined));
}

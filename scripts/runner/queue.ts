// Decides which job starts next. One job runs per core. Many tests wait for timers, disks or servers, so further jobs
// start while the CPU is idle.
import type { Job, Lock } from "./job.ts";

/** The queue starts an additional job if at least this fraction of the CPU time is idle. */
const idleFractionMin = 0.1;

/** The jobs that wait or run. */
export class JobQueue<Item extends Pick<Job, "locks">> {
  readonly #waiting: Item[];
  readonly #running = new Set<Item>();
  readonly #cores: number;

  /** Orders the jobs longest first. The jobs of one lock run in series, so they start before the other jobs. */
  constructor(jobs: readonly Item[], cores: number, secondsOf: (job: Item) => number) {
    // A job with two locks holds up two series, so it follows the jobs with one lock.
    const rank = ({ locks }: Item): number =>
      locks.includes("machine") ? -1 : locks.length === 0 ? 0 : 1 / locks.length;
    this.#waiting = jobs
      .map((job) => ({ job, seconds: secondsOf(job) }))
      .toSorted((a, b) => rank(b.job) - rank(a.job) || b.seconds - a.seconds)
      .map(({ job }) => job);
    this.#cores = cores;
  }

  get isDone(): boolean {
    return this.#waiting.length === 0 && this.#running.size === 0;
  }

  /** Returns the next job that may start now, and counts that job as running. */
  take(idleFraction = 0): Item | undefined {
    const held = new Set<Lock>([...this.#running].flatMap(({ locks }) => locks));
    const { size } = this.#running;
    // The limit bounds the load when all waiting tests become busy at once. A busy cluster counts as two jobs.
    if (held.has("machine") || size + Number(held.has("cluster")) > 2 * this.#cores) return undefined;
    // Cluster tests mostly wait for leases and elections, so they do not occupy a core.
    const hasRoom = size - Number(held.has("cluster")) < this.#cores || idleFraction >= idleFractionMin;
    const job = this.#waiting.find(({ locks }) => {
      if (locks.includes("machine")) return size === 0;
      return locks.length === 0 ? hasRoom : !locks.some((lock) => held.has(lock));
    });
    if (job === undefined) return undefined;
    this.#waiting.splice(this.#waiting.indexOf(job), 1);
    this.#running.add(job);
    return job;
  }

  /** Releases the core and the locks of a job. */
  finish(job: Item): void {
    this.#running.delete(job);
  }
}

import { nextTurn } from "../../../foundation/base/mod.ts";
import type { WorkLimits } from "../bounded-work.ts";

/** A task of a {@link FairQueue}. Exactly one of `run` and `drop` is called. */
export interface FairTask {
  readonly network: string;
  readonly userName: string;
  /** False once no client waits for the result. */
  isWanted(): boolean;
  /** Must not reject. */
  run(): Promise<void>;
  drop(reason: "busy" | "abandoned"): void;
}

/** The waiting tasks of one network or one user name. */
interface Share {
  waiting: number;
  /** When the share was created or last served, in queue steps. */
  since: number;
}

interface Entry {
  readonly task: FairTask;
  readonly network: Share;
  readonly user: Share;
}

/**
 * Runs slow tasks so that no network and no user name can starve the others.
 *
 * * A task's network and user name both go to the back of the line when the task starts. The next task is the task
 *   whose network and user name have waited longest.
 * * A full queue drops the newest task of the network and user name that occupy most of it.
 * * A task that no client waits for never starts, and never displaces another task.
 *
 * Each step scans the queue, which is negligible next to a task.
 */
export class FairQueue {
  readonly #limits: WorkLimits;
  /** In order of arrival. */
  readonly #entries = new Set<Entry>();
  readonly #networks = new Map<string, Share>();
  readonly #users = new Map<string, Share>();
  #running = 0;
  #step = 0;

  constructor(limits: WorkLimits) {
    this.#limits = limits;
  }

  add(task: FairTask): void {
    this.#step++;
    const network = this.#join(this.#networks, task.network);
    this.#entries.add({ task, network, user: this.#join(this.#users, task.userName) });
    this.#startTasks();
    if (this.#entries.size > this.#limits.waitingMax) this.#makeRoom();
  }

  /** Drops all waiting tasks. */
  clear(): void {
    for (const entry of this.#entries) this.#remove(entry).drop("abandoned");
  }

  #join(shares: Map<string, Share>, key: string): Share {
    const share = shares.get(key) ?? { waiting: 0, since: this.#step };
    shares.set(key, share);
    share.waiting++;
    return share;
  }

  #remove(entry: Entry): FairTask {
    const { task, network, user } = entry;
    this.#entries.delete(entry);
    if (--network.waiting === 0) this.#networks.delete(task.network);
    if (--user.waiting === 0) this.#users.delete(task.userName);
    return task;
  }

  #startTasks(): void {
    while (this.#running < this.#limits.concurrentMax) {
      const entry = this.#next();
      if (entry === null) return;
      if (!entry.task.isWanted()) {
        this.#dropAbandoned();
        continue;
      }
      entry.network.since = entry.user.since = ++this.#step;
      this.#running++;
      void this.#run(this.#remove(entry));
    }
  }

  async #run(task: FairTask): Promise<void> {
    await task.run();
    // Let the result take effect first: a failed login can ban the address of the next task.
    await nextTurn();
    this.#running--;
    this.#startTasks();
  }

  #next(): Entry | null {
    let best: Entry | null = null;
    let [bestLater, bestEarlier] = [Infinity, Infinity];
    for (const entry of this.#entries) {
      const later = Math.max(entry.network.since, entry.user.since);
      const earlier = Math.min(entry.network.since, entry.user.since);
      if (later > bestLater || (later === bestLater && earlier >= bestEarlier)) continue;
      [best, bestLater, bestEarlier] = [entry, later, earlier];
    }
    return best;
  }

  #dropAbandoned(): void {
    for (const entry of this.#entries) if (!entry.task.isWanted()) this.#remove(entry).drop("abandoned");
  }

  #makeRoom(): void {
    this.#dropAbandoned();
    if (this.#entries.size <= this.#limits.waitingMax) return;
    const load = ({ network, user }: Entry): number => network.waiting + user.waiting;
    const heaviest = [...this.#entries].reduce((one, other) => (load(other) >= load(one) ? other : one));
    this.#remove(heaviest).drop("busy");
  }
}

// An etcd leader that resumes after a freeze finds all leases expired. It can revoke them before it learns of its
// successor, which evicts healthy nodes: etcd 3.7 guards against a stalled disk, but not against a paused process.
import { readdirSync, readFileSync } from "node:fs";
import { type Clock, pause } from "../../../foundation/base/mod.ts";
import type { EtcdClient } from "./etcd-client.ts";
import { statusOf, type StatusResponse } from "./etcd-members.ts";

/** Options of a {@link FrozenLeaderWatch}. */
export interface FrozenLeaderOptions {
  /** Provides the credentials and the URLs of all members. */
  readonly client: EtcdClient;
  /** The client URL of the local member. */
  readonly url: string;
  /** See {@link readContextSwitches}. */
  readonly readSwitches: () => number | null;
  readonly clock: Clock;
}

const pollMilliseconds = 500;

/** An outdated term can only get a member killed that is frozen anyway. */
const termMilliseconds = 2000;

/** Polls without any activity after which a process is frozen. An idle etcd wakes up several times per poll. */
const idlePollsMin = 2;

/**
 * How often the threads of a process have been scheduled. Null if a thread is running or waits for a core, or if the
 * system does not report that number. Unlike a timeout, it does not mistake overload or a slow disk for a freeze.
 */
export function readContextSwitches(pid: number): number | null {
  try {
    const folder = `/proc/${pid}/task`;
    const text = readdirSync(folder)
      .map((thread) => readFileSync(`${folder}/${thread}/status`, "latin1"))
      .join("");
    if (/^State:\s+R/m.test(text)) return null;
    return [...text.matchAll(/ctxt_switches:\s+(\d+)/g)].reduce((sum, [, count]) => sum + Number(count), 0) || null;
  } catch {
    return null;
  }
}

/** Detects that the local member has not run at all while the other members elected a leader. */
export class FrozenLeaderWatch implements Disposable {
  readonly #options: FrozenLeaderOptions;
  readonly #own: EtcdClient;
  /** Null until the member has started. */
  #latest: StatusResponse | null = null;
  #switches: number | null = null;
  #idlePolls = 0;

  constructor(options: FrozenLeaderOptions) {
    this.#options = options;
    this.#own = options.client.limitedTo([options.url]);
  }

  /** Polls until the watch is disposed. Two loops, because a request to a frozen member blocks until its timeout. */
  start(onFrozen: () => void): void {
    void this.#repeat(async () => {
      await this.readTerm();
      if (this.#latest !== null) await pause(this.#options.clock, termMilliseconds);
    });
    void this.#repeat(async () => {
      if (!(await this.isFrozen()) || this.#own.isClosed) return;
      this.#own.close();
      onFrozen();
    });
  }

  /** Records the latest election that the member knows. */
  async readTerm(): Promise<void> {
    this.#latest = await statusOf(this.#own).catch(() => this.#latest);
  }

  /** Polls once. A follower counts too, because it may have become the leader since its latest response. */
  async isFrozen(): Promise<boolean> {
    const { client, url, readSwitches } = this.#options;
    const switches = readSwitches();
    this.#idlePolls = switches !== null && switches === this.#switches ? this.#idlePolls + 1 : 0;
    this.#switches = switches;
    if (this.#idlePolls < idlePollsMin || this.#latest === null) return false;
    const urls = client.settings.urls.filter((each) => each !== url);
    using others = client.limitedTo(urls);
    const theirs = await statusOf(others).catch(() => null);
    return Number(theirs?.raftTerm) > Number(this.#latest.raftTerm) && readSwitches() === switches;
  }

  [Symbol.dispose](): void {
    this.#own.close();
  }

  async #repeat(poll: () => Promise<void>): Promise<void> {
    for (; !this.#own.isClosed; await pause(this.#options.clock, pollMilliseconds)) await poll();
  }
}

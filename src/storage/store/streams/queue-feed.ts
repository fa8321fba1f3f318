import { assert } from "../../../foundation/base/mod.ts";
import type { TopicName } from "../../../foundation/protocol/mod.ts";
import type { QueueNotice, QueueNotices } from "./destination.ts";

/** Older commits are forgotten beyond this many notices. A shard that has missed them searches the whole queue. */
const noticesMax = 2048;

/** The messages of one queue that recent commits have made available. Kept only in memory. */
export class QueueFeed {
  #uncommitted: QueueNotice[] = [];
  /** What the current commit has left out. Nothing is known about the time before the first commit. */
  #omitted: "nothing" | "appends" | "anything" = "anything";
  readonly #commits: { readonly version: number; readonly notices: readonly QueueNotice[] }[] = [];
  #size = 0;
  /** The last versions that lack any notices, and the notices of new messages. */
  #incompleteAt = 0;
  #lacksAppendsAt = 0;

  add(offset: number, topic: TopicName | null): void {
    this.#uncommitted.push([offset, topic]);
  }

  /** Records that the current commit lacks some notices. */
  omit(what: "appends" | "anything"): void {
    if (this.#omitted !== "anything") this.#omitted = what;
  }

  commit(version: number): void {
    if (this.#omitted === "anything") this.#incompleteAt = version;
    if (this.#omitted === "appends") this.#lacksAppendsAt = version;
    this.#omitted = "nothing";
    if (this.#uncommitted.length === 0) return;
    assert(version > (this.#commits.at(-1)?.version ?? -1), "notices are in version order, so a shard misses none");
    while (this.#size > noticesMax) {
      const oldest = this.#commits.shift();
      this.#size -= oldest?.notices.length ?? 0;
      this.#incompleteAt = Math.max(this.#incompleteAt, oldest?.version ?? 0);
    }
    this.#commits.push({ version, notices: this.#uncommitted });
    this.#size += this.#uncommitted.length;
    this.#uncommitted = [];
  }

  /** Returns the notices after a version of the catalog; null if some are unknown. */
  after(version: number): QueueNotices | null {
    if (version < this.#incompleteAt) return null;
    const commits = this.#commits.slice(this.#commits.findLastIndex((commit) => commit.version <= version) + 1);
    return { items: commits.flatMap(({ notices }) => notices), includesAppends: version >= this.#lacksAppendsAt };
  }
}

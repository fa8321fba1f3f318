// The store's side of the retained feed, through which every shard learns the changes of retained messages in commit
// order. `RetainedFollower` is the shard's side.
import { EventType } from "../events/event-type.ts";
import { eventEnd } from "../events/stored-event.ts";
import type { StoreWriter } from "../writer/store-writer.ts";
import { joinBytes } from "../packed-values.ts";
import {
  type FromStore,
  pagesPerRequest,
  type RetainedFeedPage,
  type StorePort,
  type ToStore,
} from "./store-message.ts";

type Port = Pick<StorePort<FromStore, ToStore>, "send">;

/**
 * `following`: the shard has or will get every change. `behind`: it has missed changes, and needs a snapshot.
 * `copying`: it has the snapshot up to the key `after`.
 */
type Progress = { readonly kind: "following" | "behind" } | { readonly kind: "copying"; readonly after: Buffer | null };

interface Follower {
  progress: Progress;
  /** Committed changes that have not been sent, one buffer per batch. */
  queue: Buffer[];
  queuedBytes: number;
  /** Number of pages that may be sent. */
  credit: number;
  /** True while a snapshot page is being read. Changes wait, because the page may be older than they are. */
  isReading: boolean;
}

/** A shard that is further behind gets a snapshot, so that a stalled shard cannot exhaust the memory. */
const queuedBytesMax = 32 * 1024 * 1024;

const pageBytesMax = 1024 * 1024;

/** Sends the committed changes of retained messages to all shards of a store. */
export class RetainedFeed {
  readonly #store: Pick<StoreWriter, "readRetainedPage">;
  readonly #followers = new Map<Port, Follower>();
  /** The changes in the batch that is being written. */
  #batch: Buffer[] = [];

  constructor(store: Pick<StoreWriter, "readRetainedPage">) {
    this.#store = store;
  }

  /** Starts queuing changes for a shard. Call before the scan that restores the shard. */
  add(port: Port): void {
    this.#followers.set(port, newFollower("following"));
  }

  remove(port: Port): void {
    this.#followers.delete(port);
  }

  /** Handles a request for more pages. A shard that was restored from another store gets a snapshot first. */
  request(port: Port): void {
    const follower = this.#followers.get(port) ?? newFollower("behind");
    this.#followers.set(port, follower);
    const isIdle = follower.progress.kind === "following" && follower.queue.length === 0;
    // A shard that is starting waits for a page that shows that it is up to date.
    if (isIdle && follower.credit === 0) follower.queue.push(Buffer.alloc(0));
    follower.credit += pagesPerRequest;
    this.#send(port, follower);
  }

  /** Collects the changes in a segment that is about to be written. Uses views, because a change can become void. */
  note(events: Buffer): void {
    // Neighboring changes share a view.
    let start = 0;
    for (let at = 0, end = 0; at < events.length; at = end) {
      end = eventEnd(events, at, events.length);
      const type = events[at];
      if (type === EventType.retained || type === EventType.cleared || type === EventType.previewed) continue;
      if (at > start) this.#batch.push(events.subarray(start, at));
      start = end;
    }
    if (events.length > start) this.#batch.push(events.subarray(start));
  }

  /** Sends the collected changes. Call when they are visible to reads. */
  applied(): void {
    if (this.#batch.length === 0) return;
    const changes = Buffer.concat(this.#batch);
    this.#batch = [];
    for (const [port, follower] of this.#followers) {
      if (follower.queuedBytes > queuedBytesMax) {
        Object.assign(follower, { progress: { kind: "behind" }, queue: [], queuedBytes: 0 });
      }
      if (follower.progress.kind !== "behind") {
        follower.queue.push(changes);
        follower.queuedBytes += changes.length;
      }
      this.#send(port, follower);
    }
  }

  #send(port: Port, follower: Follower): void {
    while (follower.credit > 0 && !follower.isReading) {
      const { progress, queue } = follower;
      if (progress.kind === "behind") {
        follower.progress = { kind: "copying", after: null };
        sendPage(port, follower, [], "begins");
      } else if (queue.length > 0) {
        let [count, bytes] = [0, 0];
        while (count < queue.length && bytes < pageBytesMax) bytes += (queue[count++] as Buffer).length;
        follower.queuedBytes -= bytes;
        sendPage(port, follower, queue.splice(0, count), null);
      } else if (progress.kind === "copying") {
        void this.#copy(port, follower, progress.after);
      } else {
        return;
      }
    }
  }

  async #copy(port: Port, follower: Follower, after: Buffer | null): Promise<void> {
    const { progress } = follower;
    follower.isReading = true;
    // A read fails only if the store is closed or damaged. The shard then keeps the messages that it has.
    const page = await this.#store.readRetainedPage(after).catch(() => null);
    if (page === null || this.#followers.get(port) !== follower) return this.remove(port);
    follower.isReading = false;
    if (follower.progress === progress) {
      follower.progress = page.last === null ? { kind: "following" } : { kind: "copying", after: page.last };
      sendPage(port, follower, page.events, page.last === null ? "ends" : null);
    }
    this.#send(port, follower);
  }
}

function newFollower(kind: "following" | "behind"): Follower {
  return { progress: { kind }, queue: [], queuedBytes: 0, credit: 0, isReading: false };
}

function sendPage(
  port: Port,
  follower: Follower,
  parts: readonly Buffer[],
  snapshot: RetainedFeedPage["snapshot"],
): void {
  const events = joinBytes(parts);
  follower.credit--;
  const isCurrent = follower.progress.kind === "following" && follower.queue.length === 0;
  port.send({ kind: "retainedChanges", events, snapshot, isCurrent }, [events.buffer]);
}

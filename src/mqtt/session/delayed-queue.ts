import type { DelayedKey, Publication } from "../../storage/store/mod.ts";

/** A message that is to be published later. */
export interface DelayedMessage {
  readonly publication: Publication;
  /** Monotonic milliseconds. */
  readonly due: number;
  /** Tie-breaker for equal due times: the smaller number goes first. */
  readonly order: number;
  /** Null if the message is not stored. */
  readonly stored: DelayedKey | null;
  /** The result of a check of the sender for which the due message has waited. */
  readonly isAllowed?: boolean | undefined;
}

/** A binary min-heap of messages, ordered by due time. */
export class DelayedQueue {
  readonly #heap: DelayedMessage[] = [];

  get size(): number {
    return this.#heap.length;
  }

  /** The message that is due first, or null. */
  get first(): DelayedMessage | null {
    return this.#heap[0] ?? null;
  }

  /** All messages, in no particular order. */
  values(): IterableIterator<DelayedMessage> {
    return this.#heap.values();
  }

  add(message: DelayedMessage): void {
    const heap = this.#heap;
    let at = heap.length;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const above = heap[parent] as DelayedMessage;
      if (!isBefore(message, above)) break;
      heap[at] = above;
      at = parent;
    }
    heap[at] = message;
  }

  /** Removes and returns the first message. */
  shift(): DelayedMessage | null {
    const heap = this.#heap;
    const first = heap[0];
    const last = heap.pop();
    if (first === undefined || last === undefined) return null;
    if (heap.length > 0) this.#siftDown(last);
    return first;
  }

  /** Removes and returns the matching messages. */
  remove(matches: (message: DelayedMessage) => boolean): DelayedMessage[] {
    const removed: DelayedMessage[] = [];
    for (const message of this.#heap.splice(0)) {
      if (matches(message)) removed.push(message);
      else this.add(message);
    }
    return removed;
  }

  /** Replaces the root with `message` and sifts it down. */
  #siftDown(message: DelayedMessage): void {
    const heap = this.#heap;
    let at = 0;
    for (;;) {
      let child = at * 2 + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && isBefore(heap[child + 1] as DelayedMessage, heap[child] as DelayedMessage))
        child++;
      const below = heap[child] as DelayedMessage;
      if (!isBefore(below, message)) break;
      heap[at] = below;
      at = child;
    }
    heap[at] = message;
  }
}

function isBefore(one: DelayedMessage, other: DelayedMessage): boolean {
  return one.due < other.due || (one.due === other.due && one.order < other.order);
}

// QoS 0 may pass a queue, but a client's status must stay in order: "online", the will, and "online" again.
import type { Publication } from "../../storage/store/mod.ts";
import type { Mailbox } from "./mailbox.ts";

/** A longer queue is not searched, because a whole fleet may publish its wills at once. */
const searchedMax = 256;

/** Returns true unless it is certain that the queue has no unsent message of the publisher. */
export function mayHaveQueued({ outbox, queued, unloaded }: Mailbox, publisherId: string): boolean {
  if (unloaded > 0 || queued > searchedMax) return true;
  if (!outbox?.queued) return false;
  for (let at = outbox.next; at <= outbox.last; at++)
    if (outbox.publication(at)?.publisherId === publisherId) return true;
  return false;
}

/** The wills in one queue, and the later messages of their clients on the same topics. */
export class QueuedWills {
  /** The last sequence number by client and topic, the oldest first. */
  readonly #last = new Map<string, number>();

  /** @param first the sequence number from which messages are unsent */
  add(publication: Publication, sequence: number, first: number): void {
    const key = keyOf(publication);
    const latest = Math.max(sequence, this.#last.get(key) ?? 0);
    this.#last.delete(key);
    this.#last.set(key, latest);
    for (const [oldest, last] of this.#last) {
      if (last >= first) return;
      this.#last.delete(oldest);
    }
  }

  /** Returns true if the message has to follow an unsent will. */
  precede(publication: Publication, first: number): boolean {
    return (this.#last.get(keyOf(publication)) ?? -1) >= first;
  }
}

function keyOf({ publisherId, topic }: Publication): string {
  return `${publisherId}\0${topic.name}`;
}

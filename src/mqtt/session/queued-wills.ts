// QoS 0 may pass a queue, but a client's status must stay in order: "online", the will, and "online" again.
import type { Publication } from "../../storage/store/mod.ts";
import type { Mailbox } from "./mailbox.ts";

/** A longer queue is not searched, because a whole fleet may publish its wills at once. */
const searchedMax = 256;

/** A status topic has few messages. On a busy topic, QoS 0 continues after these, and the will is not the last word. */
const followersMax = 16;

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
  /** The last sequence number, and the number of messages since the will, by client and topic. The oldest is first. */
  readonly #byKey = new Map<string, { readonly last: number; readonly followers: number }>();

  /** @param first the sequence number from which messages are unsent */
  add(publication: Publication, kind: "will" | "follower", sequence: number, first: number): void {
    const key = keyOf(publication);
    const { last = 0, followers = 0 } = this.#byKey.get(key) ?? {};
    this.#byKey.delete(key);
    this.#byKey.set(key, { last: Math.max(sequence, last), followers: kind === "will" ? 0 : followers + 1 });
    for (const [oldest, entry] of this.#byKey) {
      if (entry.last >= first) return;
      this.#byKey.delete(oldest);
    }
  }

  /** Returns true if the message has to follow an unsent will. */
  precede(publication: Publication, first: number): boolean {
    const entry = this.#byKey.get(keyOf(publication));
    return entry !== undefined && entry.last >= first && entry.followers < followersMax;
  }
}

function keyOf({ publisherId, topic }: Publication): string {
  return `${publisherId}\0${topic.name}`;
}

import type { TopicName } from "../../../foundation/protocol/mod.ts";
import type { Topic } from "../../router/mod.ts";

const topicsMax = 100;
const nameLengthMax = 256;
const quietMilliseconds = 60_000;

interface Entry {
  readonly clientId: string;
  /** The first reading after the last message, so that a message need not read the clock. Null until then. */
  listedAt: number | null;
}

/** A sample of the topics whose messages had no receiver in the last minute. */
export class UnmatchedTopics {
  readonly #entries = new Map<TopicName, Entry>();

  /** Allocates only for a topic that it adds. */
  note({ name, size, localRefusal }: Topic, clientId: string): void {
    const known = this.#entries.get(name);
    if (known !== undefined) known.listedAt = null;
    else if (this.#entries.size < topicsMax && size <= nameLengthMax && localRefusal === null && clientId !== "")
      this.#entries.set(name, { clientId, listedAt: null });
  }

  /** Forgets the quiet topics, and returns each other topic with its first publisher. Names are qualified. */
  list(now: number): { readonly topic: string; readonly clientId: string }[] {
    for (const [topic, entry] of this.#entries) {
      entry.listedAt ??= now;
      if (now - entry.listedAt >= quietMilliseconds) this.#entries.delete(topic);
    }
    return Array.from(this.#entries, ([topic, { clientId }]) => ({
      topic,
      clientId: clientId.slice(0, nameLengthMax),
    }));
  }
}

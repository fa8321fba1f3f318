// Decides which messages are refused while the store is full, failing or cut off: only those that need the store.
import type { Router, SharedGroup, Subscription, Topic } from "../router/mod.ts";
import { admissionBytes, isDeleteOnly, type Journal, type Publication, type RetainedStore } from "../store/mod.ts";
import type { Session } from "./session.ts";

/**
 * How to handle a message while a lossless queue is full or the store rejects writes.
 * * `refuse`: deliver nothing, and report the failure to the publisher.
 * * `deliver`: like `refuse`, for a publisher that would not learn that its message was not retained. Such a message is
 *   still delivered.
 * * `take`: for messages that cannot be resent. The queue exceeds its limits, and store writes wait in memory.
 */
export type WhenFull = "refuse" | "deliver" | "take";

/** From this size on, finding the receivers first costs little in comparison. */
const largeBytes = 64 * 1024;

interface StoreAdmissionDependencies {
  readonly journal: Journal;
  readonly router: Router;
  readonly retained: RetainedStore;
}

/** Applies the store's admission to a message and its receivers. */
export class StoreAdmission {
  readonly #journal: Journal;
  readonly #router: Router;
  readonly #retained: RetainedStore;

  constructor({ journal, router, retained }: StoreAdmissionDependencies) {
    this.#journal = journal;
    this.#router = router;
    this.#retained = retained;
  }

  /** Returns true if the message needs a write that the store does not admit. */
  refuses(publication: Publication, topic: Topic, whenFull: WhenFull): boolean {
    const journal = this.#journal;
    let bytes = admissionBytes(publication);
    // Admitting a large message reserves disk space for it.
    if (bytes >= largeBytes && !publication.retain && !this.#needsStore(publication, topic)) bytes = 0;
    if (journal.admit("add", bytes) === "admitted") return false;
    // Other nodes may have subscribers that a partitioned node does not know of.
    if (publication.qos > 0 && journal.state === "cut_off") return true;
    if (whenFull === "take" && journal.admit("buffer") === "admitted") return false;
    return this.#needsStore(publication, topic);
  }

  /** Returns true if the store is full and the message deletes a retained message. Such a message is never refused. */
  freesFullStore(publication: Publication): boolean {
    if (!publication.retain || !publication.isEmpty || !isDeleteOnly(this.#journal.state)) return false;
    return this.#retained.get(publication.topic.name) !== null;
  }

  /** Returns true if the acknowledgement would have to wait for the store. */
  #needsStore(publication: Publication, topic: Topic): boolean {
    if (publication.retain && publication.durable && !this.#fitsFullStore(publication)) return true;
    if (publication.qos === 0) return false;
    const route = this.#router.route(topic);
    const recorded = (entry: Subscription): boolean => {
      const qos = Math.min(publication.qos, entry.qos);
      return (entry.subscriber as Session).durable !== null && (qos === 2 || (qos === 1 && publication.durable));
    };
    if (!publication.durable) return route.direct.some(recorded);
    const { remote } = route;
    const otherShards = remote !== null && (remote.persistent.length > 0 || remote.groups.length > 0);
    const mayRecord = (group: SharedGroup): boolean => group.crossShard !== null || group.members.some(recorded);
    return otherShards || route.shared.some(mayRecord) || route.direct.some(recorded);
  }

  /** Returns true if a retained message does not make a full store larger, and its log record fits on the disk. */
  #fitsFullStore(publication: Publication): boolean {
    if (this.#journal.admit("replace", admissionBytes(publication)) !== "admitted") return false;
    const { topic, keptBytes, isEmpty } = publication;
    return isEmpty || keptBytes <= (this.#retained.get(topic.name)?.storedBytes ?? 0);
  }
}

import type { DelayedKey, Journal, Publication } from "../store/mod.ts";

/**
 * QoS 2 wills that wait until this node can commit again. Published now, such a will would reach subscribers although
 * its removal from the store may never be committed, and the slot's next owner would publish it a second time.
 */
export class HeldWills {
  readonly #journal: Journal;
  readonly #publish: (publication: Publication) => void;
  readonly #held: { readonly publication: Publication; readonly key: DelayedKey }[] = [];

  constructor(journal: Journal, publish: (publication: Publication) => void) {
    this.#journal = journal;
    this.#publish = publish;
  }

  /** Returns false if the will can be published now, or if too much already waits for the store. */
  hold(publication: Publication): boolean {
    const { log, isReplicated = false, refuses, isBacklogFull } = this.#journal;
    if (publication.qos < 2 || !isReplicated || !refuses || isBacklogFull || log === null) return false;
    // The will's earlier record has just been deleted, so the store has exactly one record whatever is committed.
    this.#held.push({ publication, key: log.lastWill(publication, 0) });
    return true;
  }

  /** Publishes the held wills if the store accepts writes. */
  release(): void {
    if (this.#held.length === 0 || this.#journal.refuses) return;
    for (const { publication, key } of this.#held.splice(0)) {
      this.#journal.log?.lastWillGone(key);
      this.#publish(publication);
    }
  }
}

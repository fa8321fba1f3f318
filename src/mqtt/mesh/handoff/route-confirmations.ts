import type { ForwardedMessage } from "../../../storage/store/mod.ts";
import type { Link } from "../link/link.ts";
import { Record } from "../link/record.ts";
import type { Mesh } from "../mesh.ts";

/** A redirect of one slot's messages to this slot. */
interface Redirect {
  /** The round that the slot has to confirm. */
  round: number;
  /** The inbox entry that defines the redirect; null until it is committed. */
  entry: ForwardedMessage | null;
}

/**
 * Ensures that messages for this shard's subscriptions reach its inbox in the store, whichever slot forwards them.
 *
 * A slot *confirms* a round when it knows the subscriptions that were announced before the round, and has committed all
 * messages that it routed without them. For a slot that does not confirm in time, a *redirect* makes the store copy all
 * of that slot's forwarded messages to this slot, until the slot or its successor confirms.
 */
export class RouteConfirmations {
  readonly #mesh: Mesh;
  #round = 0;
  /** The latest round that each slot has confirmed. */
  readonly #confirmed = new Map<number, number>();
  /** The latest round that all slots have confirmed. */
  #complete = 0;
  readonly #redirects = new Map<number, Redirect>();
  #waiting: { readonly round: number; readonly run: () => void }[] = [];

  constructor(mesh: Mesh) {
    this.#mesh = mesh;
  }

  /** Starts a round and returns its number. Without a store there is nothing to confirm, and the number is 0. */
  request(): number {
    if (this.#mesh.forwarding === null) return 0;
    this.#round++;
    for (const shard of this.#mesh.peers.ready()) this.#ask(shard);
    return this.#round;
  }

  /** Makes a shard commit its events now. The round 0 confirms nothing. */
  hasten(shard: number): void {
    this.#mesh.links.get(shard)?.begin(Record.confirm).number(0);
  }

  /** Calls `run` when all slots have confirmed the round. */
  when(round: number, run: () => void): void {
    if (round <= this.#complete) run();
    else this.#waiting.push({ round, run });
  }

  /** Redirects the messages of all slots that have not confirmed the round. */
  redirect(round: number): void {
    const { peers, forwarding } = this.#mesh;
    for (const slot of peers.slots()) {
      if ((this.#confirmed.get(slot) ?? 0) >= round) continue;
      const known = this.#redirects.get(slot);
      if (known === undefined) forwarding?.redirect(slot);
      this.#redirects.set(slot, { round: Math.max(round, known?.round ?? 0), entry: known?.entry ?? null });
    }
  }

  /** Returns true if each slot has confirmed the round, or is redirected until it does. */
  covers(round: number): boolean {
    return [...this.#mesh.peers.slots()].every(
      (slot) => Math.max(this.#confirmed.get(slot) ?? 0, this.#redirects.get(slot)?.round ?? 0) >= round,
    );
  }

  /** Handles the inbox entry of a redirect, which this shard or its predecessor has written. */
  committed(entry: ForwardedMessage): void {
    const slot = entry.header.readUInt16LE(0);
    const known = this.#redirects.get(slot);
    if (known !== undefined && known.entry !== null) this.#mesh.forwarding?.remove(known.entry);
    this.#redirects.set(slot, { round: known?.round ?? this.request(), entry });
    this.#endRedirect(slot);
  }

  /** Handles a shard that has restored its slot, and may have missed requests. */
  ready(shard: number): void {
    if (this.#round > this.#complete) this.#ask(shard);
  }

  /** Handles another shard's request. */
  async asked(link: Link, round: number): Promise<void> {
    const { journal, unstored } = this.#mesh;
    if (round === 0) return this.#commitNow();
    // The old shard must still have the session's filters when an unstored message arrives, so that it refuses.
    await unstored.judged();
    await journal.settled();
    link.begin(Record.confirmed).number(round);
  }

  /** Handles another shard's confirmation. */
  confirmed(shard: number, round: number): void {
    const { peers } = this.#mesh;
    const slot = peers.slotOf(shard);
    this.#confirmed.set(slot, Math.max(round, this.#confirmed.get(slot) ?? 0));
    this.#endRedirect(slot);
    let complete = this.#round;
    for (const each of peers.slots()) complete = Math.min(complete, this.#confirmed.get(each) ?? 0);
    if (complete <= this.#complete) return;
    this.#complete = complete;
    const due = this.#waiting.filter((each) => each.round <= complete);
    this.#waiting = this.#waiting.filter((each) => each.round > complete);
    for (const { run } of due) run();
  }

  /** The other shard needs only the order of the commits, so this requests no fsync. */
  #commitNow(): void {
    const { journal } = this.#mesh;
    const handle = journal.log?.nextHandle ?? 0;
    journal.log?.hasten(handle);
    if (!journal.isSafe(handle)) journal.commit();
  }

  #ask(shard: number): void {
    this.#mesh.links.get(shard)?.begin(Record.confirm).number(this.#round);
  }

  #endRedirect(slot: number): void {
    const { round, entry } = this.#redirects.get(slot) ?? { round: 0, entry: null };
    if (entry === null || (this.#confirmed.get(slot) ?? 0) < round) return;
    this.#redirects.delete(slot);
    this.#mesh.forwarding?.remove(entry);
  }
}

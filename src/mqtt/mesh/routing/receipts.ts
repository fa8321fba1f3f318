import type { Timer } from "../../../foundation/base/mod.ts";
import type { BatchWriter } from "../link/batch-writer.ts";
import type { Link } from "../link/link.ts";
import { EntryState, Record } from "../link/record.ts";
import type { DurableForwarding } from "./durable-forwarding.ts";
import type { Mesh } from "../mesh.ts";
import { timeouts } from "../timing.ts";

/** The inbox entry that a receipt has to cover; `sequence` is 0 if there is none. */
type LastEntry = Readonly<{ link: Link; sequence: number }>;

/** Writes a {@link Record.after}. */
export function writeAfter(writer: BatchWriter, sequence: number, entry: EntryState = EntryState.written): void {
  writer.byte(Record.after);
  writer.short(entry);
  writer.number(sequence);
}

/**
 * Tracks which forwarded messages the other shards have delivered. A receipt is the echo of a request that waits at the
 * receiver like a message, so it covers both the mesh and the inbox. See docs/internals/delivery.md.
 */
export class Receipts {
  readonly #mesh: Mesh;
  /** The links with a periodic request in flight. */
  readonly #polled = new Set<Link>();
  /** Clients that have disconnected, and whose mesh messages may be in flight. */
  #left = new Set<string>();
  /** Earlier members of `#left`, whose receipts are requested; null if there are none. */
  #leftEarlier: Set<string> | null = null;
  /** Sends the receipts that wait for this shard's inbox. */
  readonly #owed = new Set<() => void>();
  #isStopped = false;

  constructor(mesh: Mesh) {
    this.#mesh = mesh;
  }

  /** True after {@link stop}, outside a cluster. */
  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** True if {@link onTick} has nothing to do. */
  get isIdle(): boolean {
    return this.#left.size === 0 && this.#mesh.forwarding?.sent.isEmpty !== false;
  }

  /** Returns the last inbox entry of a publisher, or of any, that the shard may not have delivered; otherwise 0. */
  unconfirmed(link: Link, publisherId: string | null): number {
    const { forwarding } = this.#mesh;
    if (forwarding === null || forwarding.sent.isEmpty) return 0;
    const sequence = forwarding.sent.lastOf(forwarding.shardIndexOf(link.shard), publisherId);
    return sequence > link.confirmedUpTo ? sequence : 0;
  }

  /** Notes a client whose next messages may come from another shard. */
  left(clientId: string): void {
    // With one other shard, the response to the client's claim follows its mesh messages on the same link.
    if (this.#mesh.links.size > 1) this.#left.add(clientId);
  }

  /** Resolves when the client can publish on another shard without overtaking its messages; null if it can now. */
  ofClient(clientId: string): Promise<void> | null {
    const { links, forwarding, journal, replication } = this.#mesh;
    const sent = forwarding?.sent;
    const hasEntries = sent?.isEmpty === false && [...sent.slots()].some((slot) => sent.lastOf(slot, clientId) > 0);
    const hasLeft = this.#left.has(clientId) || this.#leftEarlier?.has(clientId) === true;
    const hasWrites = hasEntries || replication.hasUncommitted(clientId);
    if (!hasWrites && !hasLeft) return null;
    const asked = [...links.values()].filter(
      (link) => (hasLeft && link.sentMessages > link.confirmedMessages) || this.unconfirmed(link, clientId) > 0,
    );
    const receipts = this.#collect(this.#entriesAt(asked, clientId));
    // The commit orders what no receipt covers: retained messages, and the inboxes of this slot and of crashed shards.
    const mustCommit = hasWrites && journal.pending > journal.committed && journal.canCommit;
    return mustCommit ? journal.attempted().then(() => receipts) : receipts;
  }

  /** Resolves when the shards have delivered all messages forwarded so far, or are silent. Default: all shards. */
  ofShards(links: Iterable<Link> = this.#mesh.links.values()): Promise<void> {
    return this.#collect(this.#entriesAt(links, null));
  }

  /** Like {@link ofShards}, but only a receipt or the end of a shard counts. */
  async withoutTimeout(): Promise<void> {
    const entries = this.#entriesAt(this.#mesh.links.values(), null);
    await Promise.all(entries.map((entry) => this.#request(entry, EntryState.written)));
  }

  /** Like {@link ofShards}, but asks after the commit, when a shard can deliver the entries even after an outage. */
  async afterCommit(): Promise<void> {
    const { links, journal } = this.#mesh;
    const entries = this.#entriesAt(links.values(), null);
    await journal.settled();
    await this.#collect(
      entries.filter(({ link }) => links.get(link.shard) === link),
      EntryState.committed,
    );
  }

  #entriesAt(links: Iterable<Link>, publisherId: string | null): LastEntry[] {
    return Array.from(links, (link) => ({ link, sequence: this.unconfirmed(link, publisherId) }));
  }

  #collect(entries: readonly LastEntry[], state: EntryState = EntryState.written): Promise<void> {
    if (entries.length === 0) return Promise.resolve();
    const { journal, reachability, loop } = this.#mesh;
    const { promise, resolve } = Promise.withResolvers<void>();
    const ticket = entries.some(({ sequence }) => sequence > 0) ? journal.pending : 0;
    const transfers = entries.map(({ link }) => reachability.transferOf(link));
    // The second half of the timeout begins after the commit and the transfer.
    const check = (): void => {
      const isCommitting = journal.committed < ticket && journal.canCommit;
      const isBusy = isCommitting || transfers.some((isMoving) => isMoving());
      timer = reachability.timeout(timeouts.response / 2, isBusy ? check : resolve);
    };
    let timer: Timer = loop.after(timeouts.response / 2, check);
    void Promise.all(entries.map((entry) => this.#request(entry, state))).then(() => {
      timer.cancel();
      resolve();
    });
    return promise;
  }

  async #request({ link, sequence: last }: LastEntry, state: EntryState): Promise<void> {
    const { restored, calls } = this.#mesh;
    // Without an inbox entry to follow, the receipt confirms only mesh messages.
    const sequence = restored.has(link.shard) ? last : 0;
    if (sequence > 0) writeAfter(link.begin(null), sequence, state);
    const { sentMessages } = link;
    const hasEntry = (await calls.echo(link)) !== null;
    link.confirmedMessages = Math.max(link.confirmedMessages, sentMessages);
    // After a recovery, the publisher's next messages must still follow an entry that the receipt has passed.
    if (hasEntry) link.confirmedUpTo = Math.max(link.confirmedUpTo, sequence);
  }

  /** Handles a request for an echo, which is a receipt if it follows an inbox entry. */
  asked(link: Link, id: number, after: number): void {
    const { buffers, forwarding, restored, journal } = this.#mesh;
    const buffer = buffers.of(link.shard);
    const mustWait = (): boolean => !this.#isStopped && buffer?.mustWait(after, null) === true;
    const echo = (): void => {
      if (mustWait()) writeAfter(link.begin(null), after);
      link.begin(Record.echo).number(id);
    };
    // A replacement shard reads the store next, so first commit the outcome of its predecessor's handoffs.
    const run = (): void =>
      forwarding === null || restored.has(link.shard) ? echo() : void journal.settled().then(echo);
    if (!mustWait()) return run();
    this.#owed.add(run);
    const runOnce = (): void => (this.#owed.delete(run) ? run() : undefined);
    return buffers.add(link.shard, { after, publisherId: null, bytes: 0, run: runOnce });
  }

  /**
   * Call when the journal has closed. Nothing can overtake the inbox before the next start, so no receipt waits for it.
   * In a cluster, the slot's successor continues with the inbox, and a receipt would be wrong.
   */
  stop(): void {
    if (this.#mesh.carrier.isDistributed) return;
    this.#isStopped = true;
    for (const run of this.#owed) run();
    this.#owed.clear();
    this.#mesh.loop.wake();
  }

  /** Requests receipts, and forgets what they have confirmed. Call about ten times per second. */
  onTick(): void {
    const { forwarding } = this.#mesh;
    if (forwarding?.sent.isEmpty === false) this.#poll(forwarding);
    if (this.#left.size === 0 || this.#leftEarlier !== null) return;
    this.#leftEarlier = this.#left;
    this.#left = new Set();
    void this.ofShards().then(() => (this.#leftEarlier = null));
  }

  #poll(forwarding: DurableForwarding): void {
    const { links, restored } = this.#mesh;
    // A slot can briefly have both a shard that is stopping and its successor.
    for (const [slot, ofSlot] of Map.groupBy(links.values(), ({ shard }) => forwarding.shardIndexOf(shard))) {
      forwarding.sent.confirmed(slot, Math.min(...ofSlot.map(({ confirmedUpTo }) => confirmedUpTo)));
    }
    for (const { link, sequence } of this.#entriesAt(links.values(), null)) {
      if (this.#polled.has(link) || !restored.has(link.shard) || sequence === 0) continue;
      this.#polled.add(link);
      void this.#request({ link, sequence }, EntryState.written).then(() => this.#polled.delete(link));
    }
  }
}

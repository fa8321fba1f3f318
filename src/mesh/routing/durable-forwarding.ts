import type { TopicFilter } from "../../protocol/mod.ts";
import type { RemoteInterest, Router } from "../../router/mod.ts";
import type { Dispatcher, GroupProgress } from "../../session/mod.ts";
import type { Publication, SessionMove, SharedJournal, ForwardedMessage } from "../../store/mod.ts";
import { BatchReader } from "../link/batch-reader.ts";
import { BatchWriter } from "../link/batch-writer.ts";
import type { MessageSource } from "./message-source.ts";
import { readGroupProgress, writeGroupProgress } from "./group-progress-record.ts";

/** The kinds of messages that one shard sends another through the store. */
export const ForwardedKind = {
  /** A message for all subscribers. */
  forward: 1,
  /** A message for one member of a shared group. Header: failed attempts(1), filter, ShareName, progress. */
  handOn: 3,
  /** A barrier without a message; see `Barriers`. Header: sending shard(4), number(4). */
  barrier: 4,
  /** A second copy of a retained message, written up to format 2. It is deleted without being delivered. */
  copy: 5,
} as const;

/** Dependencies of a {@link DurableForwarding}. */
export interface DurableForwardingDependencies {
  readonly journal: SharedJournal;
  readonly router: Router;
  readonly dispatcher: Dispatcher;
  readonly interest: RemoteInterest;
  readonly source: MessageSource;
  /** Called for a handoff marker from `source`. `session` is the session's number in the store. */
  readonly onMoved: (source: number, session: number, timestamp: number) => void;
  /** See {@link ForwardedKind.barrier}. */
  readonly onBarrier: (shard: number, number: number) => void;
}

/** Maximum attempts to deliver a message to a shared group in which no member can take it. */
const triesMax = 100;

interface GroupName {
  readonly filter: string;
  readonly shareName: string;
}

/** The header of {@link ForwardedKind.handOn}. */
interface HandOn {
  readonly group: GroupName;
  readonly tries: number;
  readonly progress: GroupProgress;
}

/** Reads the header of {@link ForwardedKind.handOn}. */
export function readHandOn(terms: Buffer): HandOn {
  const reader = new BatchReader(terms);
  const tries = reader.byte();
  const group = { filter: reader.text(), shareName: reader.text() };
  return { group, tries, progress: readGroupProgress(reader) };
}

/** The source ID of messages that come from this slot through the store. It differs from all shard numbers. */
export function storeSource(shardIndex: number): number {
  return -1 - shardIndex;
}

/**
 * Sends messages to other shards through the store. It is used for messages that must not be lost, because persistent
 * sessions on other shards are to get them.
 *
 * The sender records the message together with everything else that the publisher's acknowledgement promises. Once that
 * is committed, the receiver gets the message, and deletes it from the store in the same batch that records its
 * deliveries. So a crash of one shard or of all neither loses nor duplicates it.
 */
export class DurableForwarding {
  readonly #dependencies: DurableForwardingDependencies;
  readonly #writer = new BatchWriter();
  /** Failed attempts to deliver the message that is being passed on now. */
  #tries = 0;
  #barriers = 0;
  /** Slots to which something was sent since their last barrier. */
  readonly #needsBarrier = new Set<number>();

  constructor(dependencies: DurableForwardingDependencies) {
    this.#dependencies = dependencies;
    dependencies.journal.onForwarded = (forwarded) => this.#take(forwarded);
  }

  /** Upper bound (exclusive) of the slots that share the store. */
  get indexCount(): number {
    return this.#dependencies.journal.indexCount;
  }

  /** Extends the slot range for a shard whose node may have just joined the cluster. */
  met(shard: number): void {
    const { journal } = this.#dependencies;
    journal.indexCount = Math.max(journal.indexCount, this.shardIndexOf(shard) + 1);
  }

  /** A shard's slot. The replacement of a crashed shard has the same slot. */
  shardIndexOf(shard: number): number {
    return shard % this.#dependencies.journal.shardCount;
  }

  /** True if `shard` is in the same slot as one of `shards`, which it may have replaced. */
  leadsTo(shard: number, shards: readonly number[]): boolean {
    const shardIndex = this.shardIndexOf(shard);
    return shards.some((each) => this.shardIndexOf(each) === shardIndex);
  }

  /** True for a message that must not be lost in transit. */
  takes(publication: Publication): boolean {
    return publication.durable && publication.qos > 0;
  }

  /**
   * Like {@link takes}, for a message that is being published here. While the store rejects writes, only messages that
   * cannot be resent get this far, such as wills. They go over the mesh, and the receiving shards record them.
   */
  takesNew(publication: Publication): boolean {
    return this.takes(publication) && !this.#dependencies.journal.refuses;
  }

  forward(publication: Publication, shards: readonly number[]): void {
    if (shards.length > 0) this.#send(shards, ForwardedKind.forward, publication);
  }

  handOn(publication: Publication, shard: number, group: GroupName, progress: GroupProgress): void {
    this.#handOn(publication, shard, { group, tries: this.#tries, progress });
  }

  #handOn(publication: Publication, shard: number, { group, tries, progress }: HandOn): void {
    this.#writer.byte(tries);
    this.#writer.text(group.filter);
    this.#writer.text(group.shareName);
    writeGroupProgress(this.#writer, progress);
    this.#send([shard], ForwardedKind.handOn, publication);
  }

  /**
   * Writes a handoff marker: this shard's later messages for the session go to its new shard.
   * @param shards the old and the new shard
   */
  moved(session: number, timestamp: number, shards: SessionMove): void {
    const indexes = { old: this.shardIndexOf(shards.old), new: this.shardIndexOf(shards.new) };
    this.#dependencies.journal.log.mark(session, timestamp, { ...shards, ...indexes, oldKeepsAll: true });
  }

  /**
   * Writes an abort marker: the session's messages go to its old shard again, even from shards that confirmed the
   * handoff. This shard also receives the marker, from {@link staySource}, and records the messages that precede it.
   */
  stayed(session: number, timestamp: number, owner: number): void {
    const { log, shardCount } = this.#dependencies.journal;
    const shardIndex = this.shardIndexOf(owner);
    const heardAt = log.shardIndex ?? 0;
    // Stored next to this shard's handoff marker, which still shows where the new shard's records begin.
    const from = shardCount + heardAt;
    log.mark(session, timestamp, {
      old: shardIndex,
      new: shardIndex,
      arrivesBehind: 0,
      from,
      heardAt,
      oldKeepsAll: true,
    });
  }

  /** The source ID under which this shard receives its own abort markers. */
  get staySource(): number {
    const { log, shardCount } = this.#dependencies.journal;
    return storeSource(shardCount + (log.shardIndex ?? 0));
  }

  /** Deletes the handoff markers of a session that has arrived on this shard or stays on it. */
  arrived(session: number, timestamp: number): void {
    const { log, indexCount } = this.#dependencies.journal;
    log.unmarked(session, timestamp, indexCount);
  }

  /**
   * Starts receiving the messages that other shards have recorded for this shard.
   * @param left entries that were in transit when the process ended, and had to wait for the other shards
   */
  begin(left: readonly ForwardedMessage[]): void {
    for (const forwarded of left) this.#take(forwarded);
    this.#dependencies.journal.takeForwarded();
  }

  /** Sends a barrier and returns its number. Returns 0 if nothing can be in flight to the shard. */
  barrier(shard: number): number {
    const shardIndex = this.shardIndexOf(shard);
    if (!this.#needsBarrier.has(shardIndex)) return 0;
    this.#writer.word(this.#dependencies.source.shard);
    this.#writer.word(++this.#barriers);
    this.#send([shard], ForwardedKind.barrier, null);
    this.#needsBarrier.delete(shardIndex);
    return this.#barriers;
  }

  #send(shards: readonly number[], what: number, publication: Publication | null): void {
    // A view is enough, because the log copies it. A separate buffer would cost a page per message.
    const terms = this.#writer.view();
    const indexes = new Set(shards.map((shard) => this.shardIndexOf(shard)));
    for (const shardIndex of indexes) this.#needsBarrier.add(shardIndex);
    this.#dependencies.journal.log.forwarded([...indexes], { what, terms, publication });
  }

  #take(forwarded: ForwardedMessage): void {
    const { shardIndex, number, from, isMark, what, terms, publication } = forwarded;
    const { source, journal } = this.#dependencies;
    if (publication !== null && what !== ForwardedKind.copy) {
      const own = source.shard;
      source.shard = storeSource(from);
      this.#deliver(what, terms, publication);
      source.shard = own;
    } else if (isMark) {
      this.#dependencies.onMoved(storeSource(from), terms.readUIntBE(0, 6), terms.readDoubleBE(6));
    } else if (what === ForwardedKind.barrier) {
      this.#dependencies.onBarrier(terms.readUInt32LE(0), terms.readUInt32LE(4));
    }
    journal.log.delivered(shardIndex, number);
  }

  #deliver(what: number, terms: Buffer, publication: Publication): void {
    const { dispatcher, router, interest } = this.#dependencies;
    const topic = router.topics.findName(publication.topic.name);
    publication.durable = true;
    if (what === ForwardedKind.handOn) {
      const { group: name, tries, progress } = readHandOn(terms);
      const group = interest.named(name.filter as TopicFilter, name.shareName);
      this.#tries = tries;
      // The members may be in the middle of a handoff. If so, retry after the next commit.
      const again = group !== null && tries < triesMax;
      if (!again) dispatcher.deliverHandedOn(publication, group, progress);
      else if (!dispatcher.takeHandedOn(publication, group, progress)) this.#retry(publication, group, tries + 1);
      this.#tries = 0;
    } else {
      dispatcher.deliverForwarded(publication, topic);
    }
  }

  #retry(publication: Publication, group: GroupName, tries: number): void {
    const progress: GroupProgress = { kind: "online", position: -1, tried: [], rounds: 0 };
    this.#handOn(publication, this.#dependencies.journal.log.shardIndex ?? 0, { group, tries, progress });
  }
}

import { assert } from "../../../foundation/base/mod.ts";
import { topicMatches } from "../../../foundation/protocol/mod.ts";
import { ownCopy } from "../engine/entries.ts";
import { MessageBit } from "../events/event-type.ts";
import { KeySpace } from "../events/store-keys.ts";
import { type Database, entriesOf, type Entry, pagesOf, readEntries } from "../engine/database.ts";
import { MessageSlab } from "../message-slab.ts";
import { referenceTo } from "./consumer-group.ts";
import type { QueueCounters, QueueDefinition, QueueStatus, QueueTotals, SlotWorkers } from "./destination.ts";
import type { QueueBatch } from "./queue-batch.ts";
import { QueueFeed } from "./queue-feed.ts";
import type { QueueIndex } from "./queue-index.ts";
import { QueueIndexer, type QueueSource, topicIn } from "./queue-indexer.ts";
import type { DeliveryFailure, Release, StreamCommand } from "./stream-command.ts";
import type { AvailableMessage, FailingMessage, QueueDeadLetter, QueuePage, StreamRequest } from "./stream-request.ts";
import { contentOf, jsonValue, type KeyChanges, offsetKey, offsetOf, rangeOf, readJson } from "./stream-values.ts";

/** The state of a message that has been claimed at least once. Other messages have no state. */
interface Delivery {
  readonly attempts: number;
  /** Null while the message waits for a redelivery. */
  readonly holder: { readonly slot: number; readonly claim: number; readonly until: number } | null;
  readonly lastWorker: string;
  readonly returnedAt: number;
  /** See {@link AvailableMessage.wasAbandoned}. Default: false. */
  readonly wasAbandoned?: boolean;
  /** The last failure of a message that waits for the disk space to become a dead letter. */
  readonly failure?: DeliveryFailure | undefined;
}

/** The shard that holds a message reports its timeout. A claim lapses this much later, in case that shard is gone. */
const claimGraceMilliseconds = 10_000;

/** The time after which a dead letter that did not fit on the disk may be tried again. */
const spaceRetryMilliseconds = 1000;

/** A page ends with the message with which it reaches this size. */
const pageBytes = 1024 * 1024;

/** A page also ends after this many skipped messages, so that a long search does not delay the other workers. */
const skippedMax = 4096;

/** Small messages of a page share buffers of this size. */
const slabBytes = 4096;

type Settings = Pick<QueueDefinition, "attemptsMax" | "ackTimeoutSeconds" | "orderBy">;

/** The part of a key space from which a page is read. */
interface PageRange {
  readonly space: KeySpace;
  readonly from: number;
  readonly to: number;
  readonly limit: number;
  /** The offsets to read; null for all. */
  readonly offsets: readonly number[] | null;
}

/** A dead letter is its attempts (4), its failure (1), the time of the failure (6) and the message. */
export const deadLetterHead = 11;
const failures: readonly DeliveryFailure[] = ["rejected", "timeout", "disconnected"];

/** The stored counters of a queue. */
export interface StoredQueueCounters extends QueueCounters {
  next: number;
}

/** The counters that describe the stored messages and dead letters. */
export const sizeNames = ["messages", "bytes", "deadLetters", "deadLetterBytes"] as const;

/** The values of {@link sizeNames}. */
export type QueueSizes = Pick<QueueCounters, (typeof sizeNames)[number]>;

/** Returns the counters of a new queue. */
export function newQueueCounters(): StoredQueueCounters {
  const totals = { acknowledged: 0, redelivered: 0, expired: 0, returns: 0, retries: 0 };
  const sizes = { messages: 0, bytes: 0, deadLetters: 0, deadLetterBytes: 0 };
  return { next: 0, ...sizes, ...totals, mayExpire: false, workersBy: {}, lastClaimant: 0, appendedBy: {} };
}

/**
 * One queue, with a key per message. A shard *claims* messages for its workers with a command. Commands are applied in
 * one order everywhere, so a message has at most one holder without a coordinator.
 */
export class StoredWorkQueue {
  readonly id: number;
  readonly counters: StoredQueueCounters;
  readonly feed: QueueFeed = new QueueFeed();
  /** What readers may see. */
  committed: QueueStatus & { readonly next: number };
  readonly #deliveries = new Map<number, Delivery>();
  /** The offsets whose deliveries have a holder. */
  readonly #claimed = new Set<number>();
  /** The offsets whose deliveries have a failed attempt. */
  readonly #failing = new Set<number>();
  #settings: Settings = { attemptsMax: 1, ackTimeoutSeconds: 0 };
  /** Null until a search needs topics or keys. */
  #indexer: QueueIndexer | null = null;
  /** No message has a lower offset. Starting here saves skipping the deleted keys. */
  #head = 0;

  constructor(id: number, counters: StoredQueueCounters) {
    this.id = id;
    this.counters = counters;
    this.committed = this.#status();
  }

  /** @throws AkasaError `store_damaged` */
  async load(database: Database): Promise<void> {
    for (const [key, stored] of await readEntries(database, rangeOf(KeySpace.delivery, this.id))) {
      this.#track(offsetOf(key), readJson(key, stored) as Delivery);
    }
    this.committed = this.#status();
  }

  /** Estimated memory of the index. */
  get indexBytes(): number {
    return this.#indexer?.index.bytes ?? 0;
  }

  configure(settings: Settings): void {
    if (settings.orderBy !== this.#settings.orderBy) this.#indexer = null;
    this.#settings = settings;
    this.feed.omit("anything");
  }

  /** Appends a message, whose bytes must stay valid during the commit. */
  append(message: Buffer, slot: number, batch: QueueBatch): void {
    const { counters } = this;
    batch.put(this.#key(KeySpace.queueMessage, counters.next++), message);
    this.#add(message, message.length);
    if (this.#indexer === null) this.feed.omit("appends");
    else this.#announce(counters.next - 1, message);
    const [messages, bytes] = counters.appendedBy[slot] ?? [0, 0];
    counters.appendedBy[slot] = [messages + 1, bytes + message.length];
  }

  /** Adds references to the window of a consumer group. */
  fill({ from, to, references, lost }: StreamCommand & { kind: "fill" }, batch: QueueBatch): void {
    if (from !== this.counters.next) return;
    for (const [offset, topic] of references) {
      assert(offset >= this.counters.next, "a window gets each reference once, in order");
      this.advance(offset);
      this.append(referenceTo(topic), 0, batch);
    }
    this.advance(to);
    this.counters.expired += lost;
  }

  claim(command: StreamCommand & { kind: "claim" }, slot: number, batch: QueueBatch): void {
    const { claim, now, skew = 0, count, offsets } = command;
    const until = now + this.#settings.ackTimeoutSeconds * 1000 + claimGraceMilliseconds + skew;
    const holder = { slot, claim, until };
    // Most messages are claimed only once, and those share one state.
    const first: Delivery = { attempts: 1, holder, lastWorker: "", returnedAt: 0 };
    const firstValue = jsonValue(first);
    let left = count;
    for (const offset of offsets) {
      if (left === 0) return;
      const known = this.#deliveries.get(offset);
      if (isHeld(known, now) || batch.get(KeySpace.queueMessage, this.id, offset) === null) continue;
      const attempts = known?.attempts ?? 0;
      if (attempts >= this.#settings.attemptsMax) {
        this.#buryIfFits({ offset, attempts, failure: known?.failure ?? "timeout", failedAt: now }, batch);
        continue;
      }
      if (attempts > 0) this.counters.redelivered++;
      if (known === undefined) this.#setDelivery(offset, first, batch, firstValue);
      else this.#setDelivery(offset, { ...known, failure: undefined, ...first, attempts: attempts + 1 }, batch);
      this.counters.lastClaimant = slot;
      left--;
    }
  }

  settle(command: StreamCommand & { kind: "settle" }, slot: number, batch: QueueBatch): void {
    const { counters } = this;
    // A late acknowledgement counts too, because the work is done.
    for (const offset of command.acknowledged) if (this.#remove(offset, batch) !== null) counters.acknowledged++;
    for (const offset of command.expired) {
      if (!isHeld(this.#deliveries.get(offset), command.now) && this.#remove(offset, batch) !== null)
        counters.expired++;
    }
    for (const offset of command.obsolete ?? []) {
      if (!isHeld(this.#deliveries.get(offset), command.now)) this.#remove(offset, batch);
    }
    for (const release of command.released) {
      const holder = this.#deliveries.get(release.offset)?.holder;
      if (holder?.slot === slot && holder.claim === release.claim) this.#release(release, command.now, batch);
    }
  }

  setWorkers(slot: number, workers: SlotWorkers): void {
    this.#removeWorkers((each) => each === slot);
    if (workers.count > 0) this.counters.workersBy = { ...this.counters.workersBy, [slot]: workers };
  }

  /** Removes the workers of some slots and releases their messages, without an attempt. Returns false if none. */
  releaseSlots(isGone: (slot: number) => boolean, batch: QueueBatch): boolean {
    const { returns } = this.counters;
    for (const [offset, { holder }] of this.#deliveries) {
      if (holder !== null && isGone(holder.slot)) this.#release({ offset, failure: null, worker: "" }, 0, batch);
    }
    return this.#removeWorkers(isGone) || this.counters.returns > returns;
  }

  /** Deletes dead letters, and with `retry` makes their messages available again. */
  resolve({ kind, offsets }: StreamCommand & { kind: "retry" | "discard" | "complete" }, batch: QueueBatch): void {
    const { counters } = this;
    for (const offset of offsets) {
      const letter = batch.take(KeySpace.deadLetter, this.id, offset);
      if (letter === null) continue;
      counters.deadLetters--;
      counters.deadLetterBytes -= letter.size - deadLetterHead;
      if (kind === "complete") counters.acknowledged++;
      if (kind !== "retry") continue;
      const key = this.#key(KeySpace.queueMessage, offset);
      const message = letter.content?.subarray(deadLetterHead) ?? null;
      if (message === null) batch.putCorrupt(key, letter.size - deadLetterHead);
      else batch.put(key, message);
      this.#add(message, letter.size - deadLetterHead);
      this.#announce(offset, message);
      counters.retries++;
      this.#head = Math.min(this.#head, offset);
    }
  }

  purge(offsets: readonly number[], batch: QueueBatch): void {
    const { counters } = this;
    const before = counters.messages + counters.deadLetters;
    for (const offset of offsets) this.#remove(offset, batch);
    this.resolve({ kind: "discard", id: this.id, offsets }, batch);
    counters.purged = (counters.purged ?? 0) + before - counters.messages - counters.deadLetters;
  }

  /** Corrects the counters by the difference between the stored messages and the counters of the same instant. */
  correct(found: QueueSizes, counted: QueueSizes): void {
    for (const name of sizeNames) this.counters[name] += found[name] - counted[name];
    this.counters.lost = Math.max(
      0,
      (this.counters.lost ?? 0) + counted.messages + counted.deadLetters - found.messages - found.deadLetters,
    );
    // A lost message would block its key.
    this.#indexer = null;
    this.feed.omit("anything");
  }

  /** The offsets of the messages that have been claimed at least once. */
  get claimedOffsets(): readonly number[] {
    return [...this.#deliveries.keys()];
  }

  /** Deletes the delivery state of messages that are lost. */
  forgetClaims(offsets: readonly number[], changes: KeyChanges): void {
    for (const offset of offsets) this.#forget(offset, changes);
  }

  /** Raises the next offset. */
  advance(offset: number): void {
    this.counters.next = Math.max(this.counters.next, offset);
  }

  setTotals({ acknowledged, redelivered, expired }: QueueTotals): void {
    Object.assign(this.counters, { acknowledged, redelivered, expired });
  }

  setAttempts({ offset, attempts, failure, failedAt }: StreamCommand & { kind: "attempted" }, batch: QueueBatch): void {
    if (failure === null) this.#setDelivery(offset, { attempts, holder: null, lastWorker: "", returnedAt: 0 }, batch);
    else this.#bury({ offset, attempts, failure, failedAt }, batch);
  }

  /** Makes the applied changes visible. */
  commit(version: number): void {
    this.committed = this.#status();
    this.feed.commit(version);
  }

  async granted(
    source: QueueSource,
    { slot, claim, offsets }: StreamRequest<"granted">,
    now: number,
  ): Promise<(readonly [offset: number, attempt: number, isBlocked: boolean])[]> {
    // Between the search and the claim, a dead letter of the same key may have been retried.
    const index = this.#settings.orderBy === undefined ? null : await this.#index(source);
    return offsets.flatMap((offset) => {
      const known = this.#deliveries.get(offset);
      if (known?.holder?.slot !== slot || known.holder.claim !== claim) return [];
      const isBlocked = this.#isBlocked(index, offset, now);
      assert(isBlocked || (index?.firstOfKey(offset) ?? offset) === offset, "only the oldest message of a key is sent");
      return [[offset, known.attempts, isBlocked] as const];
    });
  }

  async available(
    source: QueueSource,
    { from, limit, includesClaimed = false, search }: StreamRequest<"available">,
    now: number,
  ): Promise<QueuePage<AvailableMessage>> {
    const { filter = null, only = null } = search ?? {};
    const isOrdered = search !== undefined && this.#settings.orderBy !== undefined;
    const index = isOrdered || filter !== null ? await this.#index(source) : null;
    const { retries, next } = this.committed;
    const indexedTo = Math.min(next, index?.end ?? 0);
    // The key of a message beyond the index may be blocked.
    const end = isOrdered ? indexedTo : next;
    const found = only === null && from < indexedTo ? (index?.find(filter, from, limit + 1) ?? null) : null;
    const to = found === null ? end : Math.min(indexedTo, found[limit] ?? Infinity);
    const offsets = only === "lapsed" ? this.#lapsed(now) : (only ?? found);
    const startsAtHead = offsets === null && from <= this.#head;
    let lowest = to;
    const range = { space: KeySpace.queueMessage, from: Math.max(from, this.#head), to, limit, offsets };
    const page = await this.#readPage(source.database, range, (offset, content) => {
      lowest = Math.min(lowest, offset);
      const known = this.#deliveries.get(offset);
      if (!includesClaimed && isHeld(known, now)) return null;
      const message = content();
      const topic = index === null ? null : topicIn(message);
      if (topic !== null && filter !== null && !topicMatches(filter, topic)) return null;
      if (topic !== null && this.#isBlocked(index, offset, now)) return null;
      const { attempts = 0, holder = null, lastWorker = "", returnedAt = 0, wasAbandoned = false } = known ?? {};
      // For the next worker, a lapsed claim is a failed attempt.
      const failedAttempts = holder === null || search !== undefined ? attempts : attempts - 1;
      return { offset, message, isHeld: isHeld(known, now), failedAttempts, wasAbandoned, lastWorker, returnedAt };
    });
    if (startsAtHead && retries === this.counters.retries) this.#head = Math.max(this.#head, lowest);
    return to < end ? { ...page, isLast: false } : page;
  }

  async failing(source: QueueSource, { from, limit }: StreamRequest<"failing">): Promise<QueuePage<FailingMessage>> {
    const index = this.#settings.orderBy === undefined || this.#failing.size === 0 ? null : await this.#index(source);
    const offsets = [...this.#failing].toSorted((one, other) => one - other);
    const range = { space: KeySpace.queueMessage, from, to: this.committed.next, limit, offsets };
    return this.#readPage(source.database, range, (offset, content) => {
      const known = this.#deliveries.get(offset);
      if (known === undefined) return null;
      const failedAttempts = known.attempts - (known.holder === null ? 0 : 1);
      return { offset, message: content(), failedAttempts, heldBack: index?.othersOfKey(offset) ?? 0 };
    });
  }

  deadLetters(database: Database, { from, limit }: StreamRequest<"deadLetters">): Promise<QueuePage<QueueDeadLetter>> {
    const range = { space: KeySpace.deadLetter, from, to: this.committed.next, limit, offsets: null };
    return this.#readPage(database, range, (offset, content) => {
      const letter = content();
      return {
        offset,
        attempts: letter?.readUInt32BE(0) ?? 0,
        failure: failures[letter?.[4] ?? 0] ?? "rejected",
        failedAt: letter?.readUIntBE(5, 6) ?? 0,
        message: letter?.subarray(deadLetterHead) ?? null,
      };
    });
  }

  async #readPage<Message>(
    database: Database,
    range: PageRange,
    read: (offset: number, content: () => Buffer | null) => Message | null,
  ): Promise<QueuePage<Message>> {
    const messages: Message[] = [];
    const slab = new MessageSlab(slabBytes);
    let [bytes, visited] = [0, 0];
    for await (const entries of this.#entriesIn(database, range)) {
      for (const [key, stored] of entries) {
        const isFull = messages.length >= range.limit || bytes >= pageBytes || visited++ - messages.length > skippedMax;
        if (isFull) return { messages, to: offsetOf(key), isLast: false };
        // A view would keep the whole page alive, and would send all of it to another thread.
        const message = read(offsetOf(key), () => contentOf(key, copyOf(stored, slab)));
        if (message === null) continue;
        messages.push(message);
        bytes += stored.length;
      }
    }
    return { messages, to: Math.max(range.from, range.to), isLast: true };
  }

  async *#entriesIn(
    database: Database,
    { space, from, to, limit, offsets }: PageRange,
  ): AsyncGenerator<readonly Entry[]> {
    if (from >= to) return;
    if (offsets === null) {
      // The engine caches empty checkpoint ranges by their end key. A fixed end key lets every search use that cache.
      const range = { ...rangeOf(space, this.id, from), limit: Math.max(16, limit + 1) };
      const end = this.#key(space, to);
      for await (const page of pagesOf(database, range)) {
        const entries = entriesOf(page);
        yield entries.slice(0, entries.findLastIndex(([key]) => key.compare(end) < 0) + 1);
        if (page.next !== null && page.next.compare(end) >= 0) break;
      }
      return;
    }
    const left = offsets.filter((offset) => offset >= from && offset < to);
    const { bytes, messages } = this.committed;
    const perRead = Math.max(1, Math.min(64, Math.floor((pageBytes * (messages + 1)) / (bytes + 1))));
    while (left.length > 0) {
      const keys = left.splice(0, perRead).map((offset) => this.#key(space, offset));
      const values = await database.getMany(keys);
      yield keys.flatMap((key, at): Entry[] => (values[at] ? [[key, values[at]]] : []));
    }
  }

  async #index(source: QueueSource): Promise<QueueIndex> {
    for (;;) {
      const indexer = (this.#indexer ??= new QueueIndexer(this.id, this.#settings.orderBy, this.#claimed, source));
      await indexer.fill();
      if (indexer === this.#indexer) return indexer.index;
    }
  }

  #isBlocked(index: QueueIndex | null, offset: number, now: number): boolean {
    return index?.isBlocked(offset, (other) => isHeld(this.#deliveries.get(other), now)) === true;
  }

  #lapsed(now: number): number[] {
    const lapsed = [...this.#claimed].filter((offset) => !isHeld(this.#deliveries.get(offset), now));
    return lapsed.map((offset) => this.#firstOfKey(offset)).toSorted((one, other) => one - other);
  }

  #firstOfKey(offset: number): number {
    return this.#indexer?.index.firstOfKey(offset) ?? offset;
  }

  /** Adds a new or retried message to the index and the feed. */
  #announce(offset: number, message: Buffer | null): void {
    const topic = topicIn(message);
    this.#indexer?.add(offset, topic, this.counters.next);
    if (this.#firstOfKey(offset) === offset) this.feed.add(offset, topic);
  }

  /** Without a message in the index, it is unknown which other message its release or removal unblocks. */
  #checkIndexed(offset: number): void {
    if (this.#settings.orderBy !== undefined && offset >= (this.#indexer?.index.end ?? 0)) this.feed.omit("anything");
  }

  #removeWorkers(isGone: (slot: number) => boolean): boolean {
    const slots = Object.entries(this.counters.workersBy);
    const kept = slots.filter(([slot]) => !isGone(Number(slot)));
    this.counters.workersBy = Object.fromEntries(kept);
    return kept.length < slots.length;
  }

  #release({ offset, failure, worker }: Omit<Release, "claim">, now: number, batch: QueueBatch): void {
    const known = this.#deliveries.get(offset);
    assert(known !== undefined && known.holder !== null, "only a claimed message is released");
    const attempts = known.attempts - (failure === null && known.failure === undefined ? 1 : 0);
    if (failure !== null && attempts >= this.#settings.attemptsMax) {
      return this.#buryIfFits({ offset, attempts, failure, failedAt: now }, batch);
    }
    const wasAbandoned = failure === null ? known.wasAbandoned === true : failure === "disconnected";
    this.#setDelivery(offset, { attempts, holder: null, lastWorker: worker, returnedAt: now, wasAbandoned }, batch);
    this.counters.returns++;
    this.#checkIndexed(offset);
    const first = this.#firstOfKey(offset);
    const message = batch.get(KeySpace.queueMessage, this.id, first)?.content ?? null;
    this.feed.add(first, this.#indexer?.index.topicOf(first) ?? topicIn(message));
  }

  /** A commit that does not fit would block all later commits. The message then gets a short claim, which lapses. */
  #buryIfFits(letter: Omit<QueueDeadLetter, "message">, batch: QueueBatch): void {
    const { offset, attempts, failure, failedAt } = letter;
    if (batch.reserveCopy(this.id, offset)) return this.#bury(letter, batch);
    const holder = { slot: 0, claim: 0, until: failedAt + spaceRetryMilliseconds };
    return this.#setDelivery(offset, { attempts, holder, lastWorker: "", returnedAt: 0, failure }, batch);
  }

  #bury({ offset, attempts, failure, failedAt }: Omit<QueueDeadLetter, "message">, batch: QueueBatch): void {
    const message = this.#remove(offset, batch);
    if (message === null) return;
    const head = Buffer.alloc(deadLetterHead);
    head.writeUInt32BE(attempts, 0);
    head[4] = failures.indexOf(failure);
    head.writeUIntBE(failedAt, 5, 6);
    const key = this.#key(KeySpace.deadLetter, offset);
    if (message.content === null) batch.putCorrupt(key, deadLetterHead + message.size);
    else batch.put(key, Buffer.concat([head, message.content]));
    this.counters.deadLetters++;
    this.counters.deadLetterBytes += message.size;
  }

  /** @param message null if it is corrupt */
  #add(message: Buffer | null, size: number): void {
    const { counters } = this;
    counters.messages++;
    counters.bytes += size;
    if (((message?.[0] ?? 0) & MessageBit.expires) !== 0) counters.mayExpire = true;
  }

  #remove(offset: number, batch: QueueBatch): ReturnType<QueueBatch["take"]> {
    const { counters } = this;
    this.#forget(offset, batch.changes);
    this.#checkIndexed(offset);
    const unblocked = this.#indexer?.remove(offset);
    if (unblocked !== undefined) this.feed.add(unblocked, this.#indexer?.index.topicOf(unblocked) ?? null);
    const removed = batch.take(KeySpace.queueMessage, this.id, offset);
    if (removed === null) return null;
    counters.messages--;
    counters.bytes -= removed.size;
    if (counters.messages === 0) counters.mayExpire = false;
    return removed;
  }

  #setDelivery(offset: number, delivery: Delivery, batch: QueueBatch, value = jsonValue(delivery)): void {
    this.#track(offset, delivery);
    batch.changes.push([this.#key(KeySpace.delivery, offset), value]);
  }

  #forget(offset: number, changes: KeyChanges): void {
    if (this.#deliveries.delete(offset)) changes.push([this.#key(KeySpace.delivery, offset), null]);
    this.#claimed.delete(offset);
    this.#failing.delete(offset);
  }

  #track(offset: number, delivery: Delivery): void {
    this.#deliveries.set(offset, delivery);
    if (delivery.attempts > (delivery.holder === null ? 0 : 1)) this.#failing.add(offset);
    else this.#failing.delete(offset);
    if (delivery.holder === null) {
      this.#claimed.delete(offset);
      this.#indexer?.index.release(offset);
    } else {
      this.#claimed.add(offset);
      this.#indexer?.index.claim(offset);
    }
  }

  #status(): StoredWorkQueue["committed"] {
    const { counters } = this;
    const inflight = this.#claimed.size;
    assert(inflight <= this.#deliveries.size, "each claimed message has a delivery");
    return { ...counters, appendedBy: { ...counters.appendedBy }, inflight, failing: this.#failing.size };
  }

  #key(space: KeySpace, offset: number): Buffer {
    return offsetKey(space, this.id, offset);
  }
}

function copyOf(stored: Buffer, slab: MessageSlab): Buffer {
  if (stored.length > slabBytes / 4) return ownCopy(stored);
  const start = slab.take(stored.length);
  slab.bytes.set(stored, start);
  return slab.bytes.subarray(start, start + stored.length);
}

function isHeld(delivery: Delivery | undefined, now: number): boolean {
  return now < (delivery?.holder?.until ?? -Infinity);
}

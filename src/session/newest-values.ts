// Keeps only the latest unsent message of each topic in a session's queue (`newest_value_only`).
import { localName, type Qos, type TopicFilter, topicMatches, type TopicName } from "../protocol/mod.ts";
import type { DeliveryOptions } from "../router/mod.ts";
import type { Publication, StoredMessage } from "../store/mod.ts";
import { durableHandle } from "../store/mod.ts";
import { countUnread } from "./drop-message.ts";
import type { DurableQueue } from "./durable-queue.ts";
import { type Outbox, OutState } from "./outbox.ts";
import { hasQueueRoom, type SessionContext } from "./session-context.ts";
import type { Session } from "./session.ts";
import type { SessionSettings } from "./settings.ts";
import { DropReason } from "./statistics.ts";
import type { StoredName } from "./stored-slots.ts";

/** The queued message of a topic. */
export interface QueuedValue extends Readonly<StoredName> {
  /** The position in the outbox; null if the message is only in the store. */
  position: number | null;
  /** See `Publication.queuedBytes`. */
  readonly storedBytes: number;
}

/** Approximate memory of one index entry, without its key. */
const entryBytes = 200;

/** Returns true if a filter of `newest_value_only` matches the topic, in any tenant. */
export function isNewestValueTopic(
  { newestValueFilters }: { readonly newestValueFilters?: readonly TopicFilter[] | undefined },
  topic: TopicName,
): boolean {
  if (newestValueFilters === undefined) return false;
  const name = localName(topic);
  for (const filter of newestValueFilters) if (topicMatches(filter, name)) return true;
  return false;
}

/**
 * Returns the key under which messages replace each other, or null if this message is never replaced. The messages of
 * a shared subscription move between members, so their order in one queue does not tell which is the newest.
 */
export function newestValueKey(
  settings: SessionSettings,
  { topic }: Publication,
  { group, identifiers }: Pick<DeliveryOptions, "group" | "identifiers">,
): string | null {
  if (group !== null || !isNewestValueTopic(settings, topic.name)) return null;
  // Each subscription may get its own copy of a message.
  return identifiers === null ? topic.name : `${topic.name}\0${identifiers.join()}`;
}

/**
 * An index of one session's unsent messages by {@link newestValueKey}. The index is not stored or handed off. It is
 * built from the queue when a message needs it, and discarded when the queue is evicted to the store.
 */
export class NewestValues {
  /** The memory of the index, which counts towards `max_queued_bytes`. */
  bytes = 0;
  readonly #session: Session;
  readonly #outbox: Outbox;
  readonly #context: SessionContext;
  readonly #values = new Map<string, QueuedValue>();
  /** The value of `Outbox.generation` for which the positions are valid. */
  #generation = -1;
  #isDiscarded = false;
  /**
   * Not null while the stored messages up to `lastSequence` are being indexed. `excess` has the keys of the messages
   * that were queued beyond a limit, and have not replaced a stored message so far.
   */
  #indexing: { readonly lastSequence: number; readonly excess: Set<string> } | null = null;

  constructor(session: Session, outbox: Outbox, context: SessionContext) {
    this.#session = session;
    this.#outbox = outbox;
    this.#context = context;
    const { durable } = session;
    if (durable === null || durable.messages === 0) return;
    const { lastSequence } = durable;
    const excess = new Set<string>();
    this.#indexing = { lastSequence, excess };
    context.readInTurn(session, async () => {
      try {
        if (!this.#isDiscarded) await this.#indexStored(durable, lastSequence);
      } finally {
        this.#indexing = null;
      }
      if (!this.#isDiscarded) this.#dropExcess(excess);
    });
  }

  /**
   * Returns true if a message that exceeds a limit is queued anyway, because it may replace a stored message that is
   * not indexed yet. At most half of a queue can be such messages, so the queue stays within twice its limits.
   */
  admitsExcess(key: string, moreBytes: number): boolean {
    if (this.#indexing === null) return false;
    const { queued, queuedBytes } = this.#session;
    const isNew = !this.#values.has(key);
    if (this.#limitAfter((Number(isNew) - queued) / 2, (moreBytes - queuedBytes) / 2) !== null) return false;
    if (isNew) this.#indexing.excess.add(key);
    return true;
  }

  /** Drops the messages from {@link admitsExcess} that have replaced nothing, latest first, until the queue fits. */
  #dropExcess(excess: ReadonlySet<string>): void {
    for (const key of [...excess].toReversed()) {
      const limit = this.#limitAfter(0, 0);
      if (limit === null) return;
      const value = this.get(key);
      if (value === null) continue;
      this.#forget(key);
      this.#remove(value, limit);
      this.#session.accountQueuedBytes();
    }
  }

  /** Returns the limit that the stored queue would exceed after a change of its size, or null. */
  #limitAfter(moreMessages: number, moreBytes: number): DropReason | null {
    const session = this.#session;
    return session.queued + moreMessages > session.queuedMessagesMax
      ? DropReason.queueFull
      : session.queue.limitFor(moreBytes);
  }

  /** Stops reading the store. */
  discard(): void {
    this.#isDiscarded = true;
  }

  /** Returns the queued message that a new message with this key replaces, or null. */
  get(key: string): QueuedValue | null {
    if (this.#generation !== this.#outbox.generation) this.#indexOutbox();
    return this.#values.get(key) ?? null;
  }

  /**
   * Puts a message in the place of the message that it replaces, so that a topic that changes often still gets its
   * turn. Only for a session that is not stored: the store orders messages by their arrival.
   */
  overwrite(key: string, publication: Publication, options: DeliveryOptions, as: { qos: Qos; retain: boolean }): void {
    const position = this.get(key)?.position as number;
    const replaced = this.#outbox.publication(position) as Publication;
    this.#outbox.replace(position, publication, options, as);
    this.#values.set(key, this.#valueAt(position));
    this.#session.drop(DropReason.replaced, replaced);
  }

  /**
   * Indexes the message that was just added under `Outbox.name`, and removes the older message of its topic.
   * @param storedBytes null if the message is at the end of the outbox, and its size if it is only in the store
   */
  added(key: string, storedBytes: number | null): void {
    const outbox = this.#outbox;
    // Indexing the outbox again includes a message at its end.
    const isIndexed = this.#generation !== outbox.generation && storedBytes === null;
    if (this.#generation !== outbox.generation) this.#indexOutbox();
    if (isIndexed) return;
    this.#note(
      key,
      storedBytes === null ? this.#valueAt(outbox.last) : { ...outbox.name, position: null, storedBytes },
    );
  }

  /** Called before the message at `position` is sent or dropped. From then on, nothing replaces the message. */
  leaves(key: string, position: number): void {
    if (this.get(key)?.position === position) this.#forget(key);
  }

  #forget(key: string): void {
    this.#indexing?.excess.delete(key);
    this.#values.delete(key);
    this.bytes -= entryBytes + key.length;
  }

  #valueAt(position: number): QueuedValue {
    const outbox = this.#outbox;
    const { identifiers } = outbox.subscription(position);
    const storedBytes = (outbox.publication(position) as Publication).queuedBytes(identifiers);
    const name = { sequence: outbox.sequence(position), handle: outbox.handle(position), body: outbox.body(position) };
    return { ...name, position, storedBytes };
  }

  #indexOutbox(): void {
    const outbox = this.#outbox;
    this.#generation = outbox.generation;
    const found: [key: string, value: QueuedValue][] = [];
    outbox.forEach((position) => {
      if (outbox.state(position) !== OutState.queued) return;
      const publication = outbox.publication(position) as Publication;
      const key = newestValueKey(this.#context.settings, publication, outbox.subscription(position));
      if (key === null) return;
      const value = this.#valueAt(position);
      // Update all positions before anything is removed.
      if (this.#values.get(key)?.sequence === value.sequence) this.#values.set(key, value);
      else found.push([key, value]);
    });
    for (const [key, value] of found) this.#note(key, value);
  }

  /** Indexes a message. If the queue has another message of its topic, the older of the two is removed. */
  #note(key: string, value: QueuedValue): void {
    const known = this.#values.get(key);
    if (known === undefined) {
      // Without memory for the entry, the message stays in the queue like any other.
      if (value.position === null && !hasQueueRoom(this.#context, entryBytes)) return;
      this.bytes += entryBytes + key.length;
    }
    const isNewest = known === undefined || known.sequence <= value.sequence;
    if (isNewest) this.#values.set(key, value);
    if (known === undefined || known.sequence === value.sequence) return;
    const older = isNewest ? known : value;
    if (this.#indexing !== null && older.sequence <= this.#indexing.lastSequence) this.#indexing.excess.delete(key);
    this.#remove(older, DropReason.replaced);
  }

  #remove(value: QueuedValue, reason: DropReason): void {
    const session = this.#session;
    if (value.position === null) {
      session.durable?.replaced(value);
      if (reason !== DropReason.replaced) session.lostMessages++;
      countUnread(this.#context, reason, session.clientId, 1);
      session.writer?.pumpLater();
      return;
    }
    const publication = this.#outbox.publication(value.position) as Publication;
    session.durable?.finished(this.#outbox, value.position);
    this.#outbox.remove(value.position);
    session.drop(reason, publication);
  }

  /** Indexes the messages that were already in the store. Later messages go through {@link added}. */
  async #indexStored(durable: DurableQueue, lastSequence: number): Promise<void> {
    let unsure = durable.unsureCount;
    for await (const messages of durable.pages()) {
      if (this.#isDiscarded) return;
      for (const message of messages) {
        const mayBeSent = message.sequence <= durable.sentTo || (unsure-- > 0 && message.sequence <= durable.unsureTo);
        if (!mayBeSent && message.sequence > durable.loadedTo && message.sequence <= lastSequence) this.#found(message);
      }
      this.#session.accountQueuedBytes();
      if ((messages.at(-1)?.sequence ?? 0) >= lastSequence) return;
    }
  }

  #found({ publication, identifiers, shared, sequence, body, storedBytes }: StoredMessage): void {
    if (publication === null || shared !== "") return;
    const key = newestValueKey(this.#context.settings, publication, { group: null, identifiers });
    if (key === null) return;
    if (this.#generation !== this.#outbox.generation) this.#indexOutbox();
    this.#note(key, { sequence, body, handle: durableHandle, position: null, storedBytes });
  }
}

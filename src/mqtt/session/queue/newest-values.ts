// Keeps only the latest unsent message of each topic in a session's queue (`newest_value_only`).
import { localName, topicMatches } from "../../../foundation/protocol/mod.ts";
import type { DeliveryOptions, Subscription } from "../../router/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { BacklogEntry } from "./backlog.ts";
import type { Mailbox } from "./mailbox.ts";

/** A message as it reaches a queue. */
export interface Arrival {
  readonly publication: Publication;
  readonly subscription: Subscription;
  readonly retain: boolean;
}

/** The queued message of a topic. */
interface QueuedValue extends BacklogEntry {
  readonly key: string;
  /** The message itself, while it may still have to take the place of an inherited message. */
  arrival: Arrival | null;
}

/** Approximate memory of one index entry, without its key. */
const entryBytes = 200;

/**
 * Returns the key under which messages replace each other, or null if this message is never replaced. The messages of
 * a shared subscription move between members, so their order in one queue does not tell which is the newest.
 */
export function newestValueKey(
  mailbox: Mailbox,
  { topic }: Publication,
  { group, identifiers }: Pick<DeliveryOptions, "group" | "identifiers">,
): string | null {
  const { newestValueFilters } = mailbox.context.settings;
  // An in-process client, which raises the QoS, must get every message.
  if (group !== null || newestValueFilters === undefined || mailbox.isInProcess) return null;
  const name = localName(topic.name);
  // Each subscription may get its own copy of a message.
  for (const filter of newestValueFilters)
    if (topicMatches(filter, name)) return identifiers === null ? topic.name : `${topic.name}\0${identifiers.join()}`;
  return null;
}

/**
 * An index of one session's unsent messages by {@link newestValueKey}. The index is not stored or handed off. While a
 * queue that was restored or handed off is read, its *inherited* messages are indexed apart from the new messages.
 */
export class NewestValues {
  /** The memory of the index, which counts towards `max_queued_bytes`. */
  bytes = 0;
  readonly #byKey = new Map<string, QueuedValue>();
  readonly #bySequence = new Map<number, QueuedValue>();
  #inherited: Map<string, QueuedValue> | null = null;
  #pinned: QueuedValue | null = null;

  /** Returns the queued message that a new message with this key replaces, or null. */
  get(key: string): BacklogEntry | null {
    return this.#byKey.get(key) ?? null;
  }

  /** Returns the size of the key's message, or 0. A pinned message is as good as sent, so its room can be reused. */
  supersededBytes(key: string): number {
    return this.#byKey.get(key)?.storedBytes ?? (this.#pinned?.key === key ? this.#pinned.storedBytes : 0);
  }

  set(key: string, entry: BacklogEntry, arrival: Arrival | null): void {
    this.delete(this.#byKey.get(key)?.sequence ?? 0);
    this.#byKey.set(key, this.#add(key, entry, arrival));
  }

  getInherited(key: string): BacklogEntry | null {
    return this.#inherited?.get(key) ?? null;
  }

  setInherited(key: string, entry: BacklogEntry): void {
    (this.#inherited ??= new Map()).set(key, this.#add(key, entry, null));
  }

  #add(key: string, { sequence, handle, body, storedBytes }: BacklogEntry, arrival: Arrival | null): QueuedValue {
    const value = { sequence, handle, body, storedBytes, key, arrival };
    this.delete(sequence);
    this.#bySequence.set(sequence, value);
    this.bytes += memoryOf(value);
    return value;
  }

  delete(sequence: number): void {
    if (this.#pinned?.sequence === sequence) this.#pinned = null;
    const value = this.#bySequence.get(sequence);
    if (value === undefined) return;
    this.#bySequence.delete(sequence);
    (this.#byKey.get(value.key) === value ? this.#byKey : this.#inherited)?.delete(value.key);
    this.bytes -= memoryOf(value);
  }

  /** Ends the replacement of the first message of the queue. */
  pin(sequence: number): void {
    const value = this.#bySequence.get(sequence);
    if (value === undefined) return;
    this.delete(sequence);
    this.#pinned = value;
  }

  /** Joins both parts of the index. For a key that is in both, `resolve` must leave only one message. */
  mergeInherited(
    resolve: (key: string, old: BacklogEntry, recent: BacklogEntry, arrival: Arrival | null) => void,
  ): void {
    for (const [key, old] of this.#inherited ?? []) {
      const recent = this.#byKey.get(key);
      if (recent === undefined) this.#byKey.set(key, old);
      else resolve(key, old, recent, recent.arrival);
    }
    this.#inherited = null;
    for (const value of this.#byKey.values()) {
      if (value.arrival !== null) this.bytes -= value.storedBytes;
      value.arrival = null;
    }
  }
}

function memoryOf({ key, arrival, storedBytes }: QueuedValue): number {
  return entryBytes + key.length + (arrival === null ? 0 : storedBytes);
}

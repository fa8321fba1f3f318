// The inbox entries that the store's thread has passed to their shards without writing them.
// docs/internals/live-forwarding.md has the protocol.
import { assert } from "../../../foundation/base/mod.ts";
import { forwardedLayout } from "../events/event-type.ts";
import { eventEnd, forwardedContent } from "../events/stored-event.ts";
import type { InboxChange } from "../writer/read-forwarded.ts";
import type { LivePage } from "./store-message.ts";

/** The `forwarded` events of one turn of a shard. */
export interface LiveBatch {
  readonly shardIndex: number;
  readonly events: Buffer;
  /** True if a write of the events needs an fsync. */
  readonly fsync: boolean;
  /** Called when every message is confirmed or written. */
  readonly onWritten: () => void;
}

/** Changes for the next commit. */
export interface InboxWrite {
  readonly inbox: readonly InboxChange[];
  readonly fsync: boolean;
  readonly onWritten: () => void;
}

/** The messages of a batch for one shard. */
interface Part {
  count: number;
  bytes: number;
  /** Start and end of each run of consecutive events. */
  readonly runs: number[];
}

/** A part that has been sent. Its messages are numbered from `first`. */
interface SentPart extends Part {
  readonly batch: LiveBatch;
  readonly first: number;
  readonly onSafe: () => void;
}

/** The live messages that one shard has not confirmed. */
export class LiveInbox {
  readonly #shardIndex: number;
  readonly #send: (page: LivePage) => void;
  #unwritten: SentPart[] = [];
  /** The numbers of the parts that were written after all. */
  readonly #written: Pick<SentPart, "first" | "count">[] = [];
  #sentTo = 0;

  constructor(shardIndex: number, send: (page: LivePage) => void) {
    this.#shardIndex = shardIndex;
    this.#send = send;
  }

  /** A shard that is behind gets no live messages, which bounds their memory and spares their senders the timeout. */
  get isBehind(): boolean {
    return this.#written.length > 0;
  }

  get hasUnwritten(): boolean {
    return this.#unwritten.length > 0;
  }

  add(part: SentPart): void {
    const { runs, batch, first } = part;
    const events = Buffer.allocUnsafeSlow(part.bytes);
    for (let run = 0, at = 0; run < runs.length; run += 2)
      at += batch.events.copy(events, at, runs[run], runs[run + 1]);
    this.#unwritten.push(part);
    this.#sentTo = first + part.count - 1;
    this.#send({ kind: "live", first, events });
  }

  /** Returns the write of all unconfirmed messages; null if there are none. */
  write(): InboxWrite | null {
    const parts = this.#unwritten;
    if (parts.length === 0) return null;
    this.#unwritten = [];
    const inbox: InboxChange[] = [];
    for (const part of parts) {
      this.#written.push({ first: part.first, count: part.count });
      this.#addEntries(inbox, part);
    }
    return { inbox, fsync: parts.some(({ batch }) => batch.fsync), onWritten: () => release(parts) };
  }

  /** Removes the messages up to a number. The result deletes the written ones, and completes the others. */
  confirm(last: number): InboxWrite {
    assert(last <= this.#sentTo, "a shard confirms only messages that it has received");
    const inbox: InboxChange[] = [];
    for (const { first, count } of takeUpTo(this.#written, last)) {
      for (let number = first; number < first + count; number++) {
        inbox.push({ shardIndex: this.#shardIndex, number, value: null });
      }
    }
    const parts = takeUpTo(this.#unwritten, last);
    return { inbox, fsync: false, onWritten: () => release(parts) };
  }

  #addEntries(inbox: InboxChange[], { batch: { events }, runs, first }: SentPart): void {
    for (let run = 0, number = first; run < runs.length; run += 2) {
      for (let at = runs[run] as number, end = at; at < (runs[run + 1] as number); at = end) {
        end = eventEnd(events, at, events.length);
        inbox.push({ shardIndex: this.#shardIndex, number: number++, value: events.subarray(at, end) });
      }
    }
  }
}

/**
 * Sends a batch to all of its receivers. Returns false, and sends nothing, if one of them cannot take it.
 * @param reserve allocates inbox numbers, and returns the first
 */
export function sendLive(
  batch: LiveBatch,
  inboxOf: (shardIndex: number) => LiveInbox | undefined,
  reserve: (count: number) => number,
): boolean {
  const parts = partsOf(batch.events);
  for (const shardIndex of parts.keys()) if (inboxOf(shardIndex)?.isBehind !== false) return false;
  let left = parts.size;
  const onSafe = (): void => {
    if (--left === 0) batch.onWritten();
  };
  for (const [shardIndex, { count, bytes, runs }] of parts) {
    inboxOf(shardIndex)?.add({ count, bytes, runs, batch, first: reserve(count), onSafe });
  }
  return true;
}

function partsOf(events: Buffer): Map<number, Part> {
  const parts = new Map<number, Part>();
  for (let at = 0, end = 0; at < events.length; at = end) {
    end = eventEnd(events, at, events.length);
    const receiversEnd = forwardedContent(events, at, end);
    for (let next = at + forwardedLayout.shardIndexes; next < receiversEnd; next += 2) {
      const shardIndex = events.readUInt16BE(next);
      let part = parts.get(shardIndex);
      if (part === undefined) parts.set(shardIndex, (part = { count: 0, bytes: 0, runs: [] }));
      part.count++;
      part.bytes += end - at;
      if (part.runs.at(-1) === at) part.runs[part.runs.length - 1] = end;
      else part.runs.push(at, end);
    }
  }
  return parts;
}

function takeUpTo<T extends Pick<SentPart, "first" | "count">>(parts: T[], last: number): T[] {
  const end = parts.findIndex(({ first }) => first > last);
  const taken = parts.splice(0, end < 0 ? parts.length : end);
  const newest = taken.at(-1);
  assert(newest === undefined || newest.first + newest.count - 1 <= last, "a shard confirms whole pages");
  return taken;
}

function release(parts: readonly SentPart[]): void {
  for (const { onSafe } of parts) onSafe();
}

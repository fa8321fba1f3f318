// Accumulates the messages of one topic, and knows where some are missing. It needs no browser.
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import type { Gap, Message } from "./message-content.ts";

type Detail = ApiSchemas["TopicDetail"];

/** A topic, with the messages since its pane was first opened. */
export interface TopicHistory {
  readonly level: Detail["level"];
  /** Oldest first. */
  readonly messages: readonly Message[];
  readonly retained: Message | null;
  /**
   * Whether the last message is the topic's current value. "interrupted": nothing was recorded for some time after it.
   * "removed": it was retained, and was deleted or has expired.
   */
  readonly last: "current" | "interrupted" | "removed";
}

/** Limits of the messages that the browser keeps for one topic. */
const messagesMax = 2000;
const charactersMax = 16_000_000;
/** The broker derives a message's time from a monotonic clock, so two copies of a message may differ by this much. */
const sameTimeMilliseconds = 1000;

/** The recording of one topic. */
export class TopicRecording {
  readonly #request: (after: number | null) => Promise<Detail>;
  #history: TopicHistory = { level: null, messages: [], retained: null, last: "current" };
  /** The broker's index that the cursor belongs to, and the newest message that was read from it. */
  #cursor: { readonly since: string; readonly id: number; readonly position: number | null } | null = null;
  #needsRetained = true;
  /** Retained messages that the index has not seen get negative IDs. */
  #ownId = 0;
  #reading: Promise<TopicHistory> | null = null;

  /** @param request requests the messages after a cursor; with null, all messages and the retained message */
  constructor(request: (after: number | null) => Promise<Detail>) {
    this.#request = request;
  }

  /** Reads the new messages. Overlapping calls share one request. */
  read(): Promise<TopicHistory> {
    return (this.#reading ??= this.#read().finally(() => (this.#reading = null)));
  }

  async #read(): Promise<TopicHistory> {
    const after = this.#needsRetained ? null : (this.#cursor?.id ?? null);
    const detail = await this.#request(after);
    if (this.#cursor !== null && this.#cursor.since !== detail.status.since) {
      // The broker has restarted, or has discarded its index because no request renewed the lease.
      this.#cursor = null;
      if (this.#history.messages.length > 0) this.#history = { ...this.#history, last: "interrupted" };
      if (after !== null) return this.#read();
    }
    this.#append(detail);
    if (after === null) this.#setRetained(detail.retained);
    this.#history = { ...this.#history, messages: withinLimits(this.#history.messages) };
    return this.#history;
  }

  #append({ level, messages, next, status }: Detail): void {
    const before = this.#history;
    const fresh = messages.filter(({ id }) => id > (this.#cursor?.id ?? 0));
    let position = this.#cursor?.position ?? null;
    let isInterrupted = before.last === "interrupted";
    const gaps = new Map<number, Gap>();
    // The list is in order of time, but the messages of several shards are counted in order of their IDs.
    for (const message of fresh.toSorted((one, other) => one.id - other.id)) {
      const count = position === null ? 0 : message.position - position - 1;
      if (isInterrupted) gaps.set(message.id, { kind: "interrupted" });
      else if (count > 0) gaps.set(message.id, { kind: "skipped", count });
      isInterrupted = false;
      position = message.position;
    }
    const added = fresh.map((message): Message => ({ ...message, gapBefore: gaps.get(message.id) }));
    const isRetained = level?.isRetained === true;
    const retained = isRetained ? (added.findLast(({ retain }) => retain) ?? before.retained) : null;
    const isRemoved = !isRetained && before.retained !== null && before.retained.id === before.messages.at(-1)?.id;
    const last = added.length > 0 ? "current" : isRemoved && before.last === "current" ? "removed" : before.last;
    this.#history = {
      level,
      messages: added.length > 0 ? [...before.messages, ...added] : before.messages,
      retained,
      last,
    };
    // The broker counts from the start again when a removed topic returns.
    const id = Math.max(next, this.#cursor?.id ?? 0);
    this.#cursor = { since: status.since, id, position: level?.isTopic === true ? position : null };
    // The retained message may be among the messages that this recording lacks.
    this.#needsRetained = isRetained && (retained === null || (gaps.size > 0 && added.at(-1)?.retain !== true));
  }

  #setRetained(stored: Message | null): void {
    const { messages, last } = this.#history;
    if (stored === null) return;
    this.#needsRetained = false;
    const time = Date.parse(stored.time);
    const twin = messages.findLast((each) => isSame(each, stored));
    if (twin !== undefined) {
      // The broker's copy of the retained message is longer than a copy from before the pane was opened.
      const retained = twin.truncated ? { ...stored, id: twin.id, gapBefore: twin.gapBefore } : twin;
      this.#history = { ...this.#history, retained, messages: messages.with(messages.indexOf(twin), retained) };
      return;
    }
    const at = messages.findLastIndex((each) => Date.parse(each.time) < time) + 1;
    const isLast = at === messages.length;
    const gapBefore = isLast && last === "interrupted" ? ({ kind: "interrupted" } as const) : undefined;
    const retained = { ...stored, id: --this.#ownId, gapBefore };
    this.#history = {
      ...this.#history,
      retained,
      messages: messages.toSpliced(at, 0, retained),
      last: isLast ? "current" : last,
    };
  }
}

function isSame(message: Message, stored: Message): boolean {
  if (!message.retain || message.payloadBytes !== stored.payloadBytes) return false;
  const isSimultaneous = Math.abs(Date.parse(message.time) - Date.parse(stored.time)) <= sameTimeMilliseconds;
  return isSimultaneous && (message.truncated || message.payload === stored.payload);
}

function withinLimits(messages: readonly Message[]): readonly Message[] {
  let characters = 0;
  const tooOld = messages.findLastIndex(
    ({ payload, decoded }) => (characters += (payload?.length ?? 0) + (decoded?.json?.length ?? 0)) > charactersMax,
  );
  const start = Math.max(tooOld + 1, messages.length - messagesMax);
  return start === 0 ? messages : messages.slice(start);
}

// Each shard of a stateless node reads its own pages of forwarded and retained messages, so the same message is in the
// pages of several shards. Both ends of the link therefore remember the latest messages, and a message that has already
// crossed the network is replaced by its number.
import { crc32 } from "node:zlib";
import { assert } from "../../../foundation/base/mod.ts";
import { asBuffer, eventEnd, joinBytes } from "../../../storage/store/mod.ts";
import type { FromReplica, ReplicaResponse } from "./replica-message.ts";

/** A response whose page may have been reduced to the messages that the receiver does not have. */
export type PackedResponse = FromReplica & {
  /** For each message: its size if the page contains it, or else its negated number. Omitted for a whole page. */
  readonly pieces?: Float64Array;
};

/** Limits of the remembered messages. A shard that lags further gets a message again. */
const rememberedMax = { count: 65_536, bytes: 16 * 1024 * 1024 } as const;

/** The latest messages, numbered from 1. Both ends add the same messages, and therefore forget the same messages. */
class RecentMessages {
  last = 0;
  readonly #messages = new Map<number, Buffer>();
  readonly #onForgotten: (message: Buffer, number: number) => void;
  #bytes = 0;

  constructor(onForgotten: (message: Buffer, number: number) => void = () => {}) {
    this.#onForgotten = onForgotten;
  }

  get(number: number): Buffer | undefined {
    return this.#messages.get(number);
  }

  add(message: Buffer): void {
    // A copy, because a view would keep its whole page in memory.
    this.#messages.set(++this.last, Buffer.from(message));
    this.#bytes += message.length;
    const messages = this.#messages;
    while (messages.size > 1 && (messages.size > rememberedMax.count || this.#bytes > rememberedMax.bytes)) {
      const number = this.last - messages.size + 1;
      const oldest = messages.get(number) as Buffer;
      messages.delete(number);
      this.#bytes -= oldest.length;
      this.#onForgotten(oldest, number);
    }
  }
}

/** Packs and unpacks the responses on one link, which must deliver them exactly once and in order. */
export class ReplicaPages {
  /** The numbers of the sent messages, by checksum. */
  readonly #numbers = new Map<number, number>();
  readonly #sent = new RecentMessages((message, number) => {
    const checksum = crc32(message);
    if (this.#numbers.get(checksum) === number) this.#numbers.delete(checksum);
  });
  readonly #received = new RecentMessages();

  /** Removes the messages that were sent recently from a response. */
  pack(response: FromReplica): PackedResponse {
    const page = response.kind === "answer" ? pageOf(response.message) : null;
    if (response.kind !== "answer" || page === null || page.length === 0) return response;
    const hasEvents = response.message.kind === "retainedChanges";
    const pieces: number[] = [];
    const unsent: Buffer[] = [];
    for (let at = 0, end = 0; at < page.length; at = end) {
      end = hasEvents ? eventEnd(page, at, page.length) : at + 4 + page.readUInt32BE(at);
      const message = page.subarray(at, end);
      const checksum = crc32(message);
      const number = this.#numbers.get(checksum) ?? 0;
      if (this.#sent.get(number)?.equals(message) === true) {
        pieces.push(-number);
        continue;
      }
      this.#sent.add(message);
      this.#numbers.set(checksum, this.#sent.last);
      pieces.push(message.length);
      unsent.push(message);
    }
    return { ...response, message: withPage(response.message, unsent), pieces: Float64Array.from(pieces) };
  }

  /** Restores a response from {@link pack}. */
  unpack({ pieces, ...response }: PackedResponse): FromReplica {
    if (pieces === undefined || response.kind !== "answer") return response;
    const page = pageOf(response.message) as Buffer;
    let at = 0;
    const messages = Array.from(pieces, (piece) => {
      const message = piece < 0 ? this.#received.get(-piece) : page.subarray(at, (at += piece));
      assert(message !== undefined, "both ends of a link remember the same messages");
      if (piece > 0) this.#received.add(message);
      return message;
    });
    return { ...response, message: withPage(response.message, messages) };
  }
}

function pageOf(message: ReplicaResponse): Buffer | null {
  if (message.kind === "retainedChanges") return asBuffer(message.events);
  if (message.kind === "forwardedMessages") return asBuffer(message.page.values);
  return message.kind === "part" ? asBuffer(message.values) : null;
}

function withPage(message: ReplicaResponse, messages: readonly Buffer[]): ReplicaResponse {
  const page = joinBytes(messages);
  if (message.kind === "forwardedMessages") return { ...message, page: { ...message.page, values: page } };
  if (message.kind === "part") return { ...message, values: page };
  return message.kind === "retainedChanges" ? { ...message, events: page } : message;
}

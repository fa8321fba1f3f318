import { EventType, ForwardedContentKind } from "./event-type.ts";
import { readMessage } from "./message-bytes.ts";
import { forwardedContent, readWillCondition } from "./stored-event.ts";

/** A client's connection that has retained a message without a response from the fenced slot. */
interface WillFence {
  readonly slot: number;
  readonly clientId: string;
  /** Claim clock timestamp of the connection. */
  readonly claimedAt: number;
}

/**
 * The will fences that are in effect at the current position in the log. A fence is an inbox entry. Until its slot
 * deletes the entry, the wills of the client's earlier connections in that slot change no retained message. The result
 * depends only on the log, so it is the same on every replica. See docs/internals/session-handoff.md.
 */
export class WillFences {
  /** By the number of the inbox entry. */
  readonly #byNumber = new Map<number, WillFence>();
  readonly #byClient = new Map<string, Set<WillFence>>();

  /** Starts a fence if the forwarded event, which is in the slot's inbox under this number, defines one. */
  added(slot: number, number: number, event: Buffer): void {
    const contentAt = forwardedContent(event, 0, event.length);
    if (event[contentAt] !== ForwardedContentKind.willFence) return;
    const messageAt = contentAt + 3 + event.readUInt16BE(contentAt + 1);
    const { payload } = readMessage(event, messageAt, event.length, { monotonicOf: Number, topics: null });
    const clientIdEnd = 2 + payload.readUInt16LE(0);
    const clientId = payload.toString("utf8", 2, clientIdEnd);
    const fence = { slot, clientId, claimedAt: payload.readDoubleLE(clientIdEnd) };
    this.#byNumber.set(number, fence);
    this.#byClient.set(clientId, (this.#byClient.get(clientId) ?? new Set<WillFence>()).add(fence));
  }

  /** Ends the fence that the deleted inbox entry defined, if any. */
  deleted(number: number): void {
    const fence = this.#byNumber.get(number);
    if (fence === undefined) return;
    this.#byNumber.delete(number);
    const fences = this.#byClient.get(fence.clientId);
    fences?.delete(fence);
    if (fences?.size === 0) this.#byClient.delete(fence.clientId);
  }

  /** Makes the `retained` or `cleared` event from `at` to `end` void if it is a fenced will. Returns true if it is. */
  reject(bytes: Buffer, at: number, end: number): boolean {
    const will = this.#byNumber.size === 0 ? null : readWillCondition(bytes, end);
    if (will === null) return false;
    for (const { slot, claimedAt } of this.#byClient.get(will.clientId) ?? []) {
      if (slot === will.slot && claimedAt > will.claimedAt) bytes[at] = EventType.void;
    }
    return bytes[at] === EventType.void;
  }
}

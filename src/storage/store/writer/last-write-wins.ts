import type { EventTarget } from "../events/apply-events.ts";
import { KeySpace } from "../events/store-keys.ts";

/**
 * Reduces the changes of a batch to the last change of each key, so that a retained topic that was updated many times
 * is written once. Queue entries pass through: the event log has already cancelled the delivered ones.
 */
export class LastWriteWins implements EventTarget {
  readonly #target: EventTarget;
  /** By key in Latin-1. Null: the key is deleted. */
  readonly #values = new Map<string, Buffer | null>();

  constructor(target: EventTarget) {
    this.#target = target;
  }

  get redirects(): EventTarget["redirects"] {
    return this.#target.redirects;
  }

  get lastForwarded(): number {
    return this.#target.lastForwarded;
  }

  put(key: Buffer, source: Buffer, from: number, to: number): void {
    if (isOfQueues(key)) this.#target.put(key, source, from, to);
    else this.#values.set(key.toString("latin1"), source.subarray(from, to));
  }

  delete(key: Buffer): void {
    if (isOfQueues(key)) this.#target.delete(key);
    else this.#values.set(key.toString("latin1"), null);
  }

  sessionEnded(session: number): void {
    this.#target.sessionEnded(session);
  }

  retainedExpired(): void {
    this.#target.retainedExpired?.();
  }

  streamEvent(kind: "own" | "cursor"): void {
    this.#target.streamEvent?.(kind);
  }

  bodyHeld(body: number, references: number): void {
    this.#target.bodyHeld(body, references);
  }

  bodyReleased(body: number): boolean {
    return this.#target.bodyReleased(body);
  }

  forwardedNumber(shardIndex: number, event: Buffer): number {
    return this.#target.forwardedNumber(shardIndex, event);
  }

  /** Passes the remaining changes to the target. The source buffers must still be valid. */
  finish(): void {
    for (const [text, value] of this.#values) {
      const key = Buffer.from(text, "latin1");
      if (value === null) this.#target.delete(key);
      else this.#target.put(key, value, 0, value.length);
    }
  }
}

function isOfQueues(key: Buffer): boolean {
  return key[0] === KeySpace.queued || key[0] === KeySpace.body;
}

// A flow has two dead-letter queues, each with the flow's whole limit. A fleet whose keys come and go causes evictions
// without end. In the queue of the rejected messages, they would pause a healthy flow, or leave those messages no room.
import type { Clock } from "../../../foundation/base/mod.ts";
import type { FlowDefinition } from "../definition/flow-definition.ts";
import { wrap } from "../retry-envelope.ts";
import { type AbandonedWindow, messageOfWindow, removedPosition } from "../windows/closed-window.ts";
import { type DeadLetter, DeadLetterQueue, type DeadLetterQueueOptions } from "./dead-letter-queue.ts";
import { isOutOfRoom } from "./pause-policy.ts";

/** The client identifiers of the sessions with a flow's rejected messages, and with its evicted windows. */
export function deadLetterClientIdsOf(flow: string): readonly [rejected: string, evicted: string] {
  return [`$dead/${flow}`, `$dead/${flow}/evicted`];
}

/** Settings and dependencies of {@link DeadLetters}. */
export interface DeadLettersOptions extends Omit<DeadLetterQueueOptions, "clientId"> {
  readonly flow: string;
  /** True if the store has the session for the flow's evicted windows. */
  readonly hasEvictions?: boolean | undefined;
}

/** All dead letters of a flow. The rejected messages precede the evicted windows, which cannot be retried. */
export class DeadLetters {
  readonly rejected: DeadLetterQueue;
  readonly #options: DeadLettersOptions;
  /** Null until the first eviction. */
  #evicted: DeadLetterQueue | null = null;
  #droppedWindows = 0;

  constructor(options: DeadLettersOptions) {
    this.#options = options;
    this.rejected = new DeadLetterQueue({ ...options, clientId: deadLetterClientIdsOf(options.flow)[0] });
    if (options.hasEvictions === true) this.#openEvicted();
  }

  get messages(): number {
    return this.rejected.messages + (this.#evicted?.messages ?? 0);
  }

  /** The evicted windows for which there was no room. */
  get droppedWindows(): number {
    return this.#droppedWindows;
  }

  /** Call in the turn that stores the deletion of these windows. They bypass the flow's queue, which may be full. */
  addWindows(windows: readonly AbandonedWindow[], limits: FlowDefinition, clock: Clock): void {
    for (const { head, payload, at, reason } of windows) {
      const closed = { head, payload, start: at, offset: 0, firstId: null, position: removedPosition };
      const { publication, retry } = messageOfWindow(closed, clock.now());
      const [letter, evicted] = [wrap(publication, retry), this.#openEvicted()];
      if (evicted.hasRoomFor(letter) && !isOutOfRoom(limits, evicted)) evicted.add(letter, reason);
      else {
        // The loss is reported under the name that an operator knows.
        this.rejected.drop(letter);
        this.#droppedWindows++;
      }
    }
  }

  /** Returns the first dead letters without removing them. */
  async list(count: number): Promise<readonly DeadLetter[]> {
    const rejected = await this.rejected.list(count);
    return [...rejected, ...((await this.#evicted?.list(count - rejected.length)) ?? [])];
  }

  /** Deletes the first dead letters, and returns their number. */
  async delete(count: number): Promise<number> {
    const rejected = await this.rejected.remove(count, () => {});
    return rejected + ((await this.#evicted?.remove(count - rejected, () => {})) ?? 0);
  }

  /** Deletes one dead letter for each of `ids`, and returns their number. */
  async deleteChosen(ids: readonly string[]): Promise<number> {
    let left = await this.rejected.removeChosen(ids, () => true);
    if (left.length > 0 && this.#evicted !== null) left = await this.#evicted.removeChosen(left, () => true);
    return ids.length - left.length;
  }

  /** Releases the sessions, so that a new flow with this name can open them. */
  close(): void {
    this.rejected.close();
    this.#evicted?.close();
  }

  #openEvicted(): DeadLetterQueue {
    const [, clientId] = deadLetterClientIdsOf(this.#options.flow);
    return (this.#evicted ??= new DeadLetterQueue({ ...this.#options, clientId }));
  }
}

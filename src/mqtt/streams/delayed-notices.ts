import type { Loop, Timer } from "../../foundation/base/mod.ts";
import type { QueueNotice } from "../../storage/store/mod.ts";

/** Notices that are due within this interval share a timer. */
const stepMilliseconds = 50;

/** Reports the messages of a queue when their retry delays end. */
export class DelayedNotices {
  readonly #loop: Loop;
  readonly #onDue: (notices: Iterable<QueueNotice>) => void;
  readonly #steps = new Map<number, { readonly timer: Timer; readonly topics: Map<number, QueueNotice[1]> }>();

  constructor(loop: Loop, onDue: (notices: Iterable<QueueNotice>) => void) {
    this.#loop = loop;
    this.#onDue = onDue;
  }

  add([offset, topic]: QueueNotice, milliseconds: number): void {
    const now = this.#loop.now();
    const due = Math.ceil((now + milliseconds) / stepMilliseconds) * stepMilliseconds;
    const known = this.#steps.get(due);
    if (known !== undefined) return void known.topics.set(offset, topic);
    const topics = new Map([[offset, topic]]);
    const timer = this.#loop.after(due - now, () => {
      this.#steps.delete(due);
      this.#onDue(topics);
    });
    this.#steps.set(due, { timer, topics });
  }

  /** Reports all notices now. */
  flush(): void {
    for (const { timer, topics } of this.#steps.values()) {
      timer.cancel();
      this.#onDue(topics);
    }
    this.#steps.clear();
  }
}

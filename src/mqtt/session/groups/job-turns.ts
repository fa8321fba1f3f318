// A group member's own messages and its jobs take turns. See "The order of sending" in docs/internals/delivery.md.
import { hasAffinity } from "../../router/mod.ts";
import type { Backlog } from "../queue/backlog.ts";
import type { Mailbox } from "../queue/mailbox.ts";
import { OutState } from "../queue/outbox.ts";
import { exceededLimit } from "../limits/queue-admission.ts";
import type { WaitingQos0 } from "../queue/waiting-qos0.ts";
import { turnMessages } from "../queue/window-sizes.ts";

/** Decides how many jobs a member takes now, and where they enter its queue. It never changes the queue. */
export class JobTurns {
  readonly #mailbox: Mailbox;
  readonly #backlog: Backlog;
  /** The jobs that may still pass the own messages, which have the first turn. */
  #jobsLeft = 0;
  /** The own messages that are sent until the jobs get their next turn. */
  #ownLeft = turnMessages;
  /** The sequence number of the last job that joined the end of the queue. No other job may pass it. */
  #lastJob: number;

  constructor(backlog: Backlog) {
    this.#backlog = backlog;
    this.#mailbox = backlog.mailbox;
    // Only a strategy with affinity leaves jobs deep in a queue, where they may not have been read yet.
    this.#lastJob = hasAffinity(this.#mailbox.context.settings.sharedStrategy) ? backlog.last : 0;
  }

  /** True while it is the turn of the jobs. */
  get isDue(): boolean {
    return this.#jobsLeft > 0;
  }

  tookJob(): void {
    this.#jobsLeft = Math.max(0, this.#jobsLeft - 1);
  }

  appendedJob(sequence: number): void {
    this.#lastJob = Math.max(this.#lastJob, sequence);
  }

  /** Call when an own message has left the queue or the waiting QoS 0 messages. */
  sentOwn(): void {
    if (--this.#ownLeft > 0) return;
    const mailbox = this.#mailbox;
    // Jobs are safe in their backlog, so a queue that is in danger of overflowing gets longer turns.
    const isHalfFull = exceededLimit(mailbox, mailbox.queued, mailbox.queuedBytes) !== null;
    this.#ownLeft = isHalfFull ? turnMessages ** 2 : turnMessages;
    this.#jobsLeft = turnMessages;
  }

  /** Returns how many QoS 1 and 2 jobs the client can take now. */
  room(waiting: WaitingQos0 | null): number {
    const { writer, sendRoom, queued, unloaded, context } = this.#mailbox;
    if (writer?.congested !== false || this.#mailbox.isWindowFull()) return 0;
    const outbox = this.#mailbox.openOutbox();
    // Streams take turns with the queue, so one job waits there even if streams fill the window.
    const window = writer.consumers ? sendRoom + 1 : sendRoom;
    const sharedRoom = context.settings.sharedInflightMax - outbox.shared;
    const place = this.place(waiting);
    if (place >= 0) return Math.max(0, Math.min(sharedRoom, window - (place - outbox.next)));
    // Messages that are only in the store may belong to a group too.
    return Math.max(0, Math.min(sharedRoom - unloaded, window - queued));
  }

  /** Returns the position of the own message that the next job passes; -1 if the job has to join the end. */
  place(waiting: WaitingQos0 | null): number {
    const { outbox, isInProcess, sendRoom } = this.#mailbox;
    // An in-process client relies on the order of its sequence numbers.
    if (!this.isDue || isInProcess || (waiting?.jobs ?? 0) > 0 || !outbox?.queued) return -1;
    for (let at = outbox.next, last = Math.min(outbox.last, at + sendRoom); at <= last; at++) {
      if (outbox.state(at) !== OutState.queued || outbox.subscription(at).group !== null) continue;
      return outbox.sequence(at) > this.#lastJob && this.#backlog.hasPlaceBefore(at) ? at : -1;
    }
    return -1;
  }
}

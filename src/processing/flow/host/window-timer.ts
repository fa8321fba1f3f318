// The shard's side of time windows. A key counts as silent until some time only when the flow has processed all
// messages that had arrived by then, which may be much later.
import type { Clock, Timer } from "../../../foundation/base/mod.ts";
import type { LocalClient } from "../../../mqtt/session/mod.ts";
import { wrap } from "../retry-envelope.ts";
import { messageOfWindow } from "../windows/closed-window.ts";
import type { WindowOutcome } from "../windows/window-step.ts";
import { syntheticSubscription } from "./dead-letter-queue.ts";
import type { StreamSources } from "./stream-sources.ts";

/** Dependencies of a {@link WindowTimer}. */
export interface WindowTimerDependencies {
  /** The flow's queue. */
  readonly client: LocalClient;
  readonly sources: StreamSources | null;
  readonly clock: Clock;
  readonly wallTimeOf: (timestamp: number) => number;
  /** Called when {@link WindowTimer.take} has a time. */
  readonly onDue: () => void;
}

/** What the timer waits for. `time` is in milliseconds since 1970. */
type Wait =
  | { readonly for: "deadline" }
  | { readonly for: "streams"; readonly time: number; readonly areRead: () => boolean }
  | { readonly for: "queue"; readonly time: number; readonly finished: number }
  | { readonly for: "thread"; readonly time: number };

const pollMilliseconds = 500;

/** Tells a flow when to close the windows of silent keys, and queues the closed windows. */
export class WindowTimer {
  readonly #dependencies: WindowTimerDependencies;
  #timer: Timer;
  #wait: Wait = { for: "deadline" };
  #dueAt = -Infinity;
  /** The messages that have left the queue. */
  #finished = 0;
  #committed: Promise<void> = Promise.resolve();

  constructor(dependencies: WindowTimerDependencies) {
    this.#dependencies = dependencies;
    this.#timer = dependencies.clock.after(pollMilliseconds, () => this.#poll());
  }

  /** Resolves when the closed windows are durable. After a crash, another window could replace a written window. */
  get committed(): Promise<void> {
    return this.#committed;
  }

  /** Call in the turn that acknowledges a batch of `messages`. */
  onBatch(messages: number, { closed, dueAt }: WindowOutcome): void {
    const { client, clock } = this.#dependencies;
    this.#finished += messages;
    this.#dueAt = dueAt;
    if (closed.length === 0) return;
    this.#committed = this.#committed.then(() => client.committed());
    const subscription = syntheticSubscription(client.session);
    for (const window of closed) {
      const { publication, retry } = messageOfWindow(window, clock.now());
      client.session.takeOver(wrap(publication, retry), subscription);
    }
  }

  /** Returns, once, the time up to which windows can close; otherwise null. */
  take(): number | null {
    const wait = this.#wait;
    if (wait.for !== "thread") return null;
    this.#wait = { for: "deadline" };
    return wait.time;
  }

  close(): void {
    this.#timer.cancel();
    this.#wait = { for: "deadline" };
  }

  #poll(): void {
    const { client, sources, clock, wallTimeOf, onDue } = this.#dependencies;
    const [now, { load }] = [wallTimeOf(clock.now()), client.session];
    this.#timer = clock.after(pollMilliseconds, () => this.#poll());
    let wait = this.#wait;
    if (wait.for === "deadline" && now >= this.#dueAt)
      wait = { for: "streams", time: now, areRead: sources?.markEnd() ?? (() => true) };
    if (wait.for === "streams" && wait.areRead())
      wait = { for: "queue", time: wait.time, finished: this.#finished + load };
    // Messages that expire in the queue are never part of a batch.
    if (wait.for === "queue" && (this.#finished >= wait.finished || load === 0))
      wait = { for: "thread", time: wait.time };
    this.#wait = wait;
    if (wait.for === "thread") onDue();
  }
}

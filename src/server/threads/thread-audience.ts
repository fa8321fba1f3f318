import { errorStack, guardCallback, type Logger } from "../../foundation/base/mod.ts";
import type {
  EventOf,
  LocalSubscription,
  ObservingPoint,
  ReadonlyMessage,
  SubscribeOptions,
} from "../../mqtt/hooks/mod.ts";
import { readEvent } from "./plain-event.ts";
import { readMessage } from "./plain-message.ts";
import type { ShardThread, ThreadEvent } from "./shard-thread-handle.ts";

/** A subscription of the embedding application. */
export interface AudienceSubscription {
  readonly filter: string;
  readonly receive: (message: ReadonlyMessage) => void;
  readonly options: SubscribeOptions | undefined;
}

type Listener = (event: EventOf<ObservingPoint>) => void;

/**
 * Delivers messages and observer events from the shard threads to the embedding application. Subscriptions live on one
 * shard, which receives matching messages from all shards, and move to another shard if it crashes. Each shard reports
 * its own observer events.
 */
export class ThreadAudience {
  readonly #logger: Logger;
  readonly #threads = new Set<ShardThread>();
  readonly #subscriptions = new Map<number, AudienceSubscription>();
  readonly #listeners = new Map<ObservingPoint, Set<Listener>>();
  /** The shard that holds all subscriptions; null while no shard is running. */
  #home: ShardThread | null = null;
  #last = 0;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Registers a shard that has started. */
  join(thread: ShardThread): void {
    this.#threads.add(thread);
    for (const point of this.#listeners.keys()) ignoreFailure(thread.call("listen", point, true));
    if (this.#home === null) this.#settle(thread);
    void thread.ended.then(() => this.#gone(thread));
  }

  async subscribe(subscription: AudienceSubscription): Promise<LocalSubscription> {
    const number = ++this.#last;
    this.#subscriptions.set(number, subscription);
    const unsubscribe = (): void => {
      if (this.#subscriptions.delete(number) && this.#home !== null)
        ignoreFailure(this.#home.call("unsubscribe", number));
    };
    const { filter, options } = subscription;
    if (this.#home !== null) await this.#home.call("subscribe", number, filter, options).catch(() => {});
    return { filter, unsubscribe, [Symbol.dispose]: unsubscribe };
  }

  listen<Name extends ObservingPoint>(point: Name, listener: (event: EventOf<Name>) => void): Disposable {
    const listeners = this.#listeners.get(point) ?? new Set();
    this.#listeners.set(point, listeners);
    // Wrap the listener, so that the same function can be registered twice.
    const entry: Listener = (event) => listener(event);
    listeners.add(entry);
    if (listeners.size === 1) this.#setListening(point, true);
    const dispose = (): void => {
      if (!listeners.delete(entry) || listeners.size > 0 || this.#listeners.get(point) !== listeners) return;
      this.#listeners.delete(point);
      this.#setListening(point, false);
    };
    return { [Symbol.dispose]: dispose };
  }

  /** Dispatches a notification from a shard. */
  dispatch(notification: ThreadEvent): void {
    if (notification.kind === "message") {
      const subscription = this.#subscriptions.get(notification.subscription);
      if (subscription === undefined) return;
      this.#run(`subscription to ${subscription.filter}`, () =>
        subscription.receive(readMessage(notification.message)),
      );
      return;
    }
    const event = readEvent<ObservingPoint>(notification.event);
    for (const listener of this.#listeners.get(notification.point) ?? []) {
      this.#run(`listener of ${notification.point}`, () => listener(event));
    }
  }

  #setListening(point: ObservingPoint, wanted: boolean): void {
    for (const thread of this.#threads) ignoreFailure(thread.call("listen", point, wanted));
  }

  #settle(thread: ShardThread): void {
    this.#home = thread;
    for (const [number, { filter, options }] of this.#subscriptions) {
      // The retained messages were already delivered to the original subscription.
      ignoreFailure(thread.call("subscribe", number, filter, { ...options, retainHandling: 2 }));
    }
  }

  #gone(thread: ShardThread): void {
    this.#threads.delete(thread);
    if (this.#home !== thread) return;
    this.#home = null;
    const [next] = this.#threads;
    if (next !== undefined) this.#settle(next);
  }

  /** Isolates an application callback, so that an exception does not prevent the other callbacks. */
  #run(what: string, run: () => void): void {
    guardCallback(run, (error) =>
      this.#logger.warn(`application callback failed: ${what}`, { error: errorStack(error) }),
    )();
  }
}

/** Ignores a call that fails because the shard exits. Its subscriptions then move to another shard. */
function ignoreFailure(call: Promise<void>): void {
  call.catch(() => {});
}

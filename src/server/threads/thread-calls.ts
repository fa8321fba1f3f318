import type { Config } from "../../foundation/config/mod.ts";
import type { LocalSubscription, ObservingPoint, SubscribeOptions } from "../../mqtt/hooks/mod.ts";
import type { OperationArgs } from "../operations/mod.ts";
import type { Broker, OneShard, BrokerStats } from "../shard/mod.ts";
import { plainEvent } from "./plain-event.ts";
import { plainMessage } from "./plain-message.ts";
import type { FromThread, ThreadCalls } from "./shard-thread-message.ts";

/** The bounded queue through which a shard sends notifications to the supervisor. */
export interface EventQueue {
  readonly post: (message: FromThread) => void;
  readonly eventBytesWaiting: SharedArrayBuffer;
  /** Capacity of the queue in bytes. */
  readonly eventBytesMax: number;
}

/** Estimated size of a message or event without its payload. */
const eventBytes = 512;

/** Implements the supervisor's calls inside the shard thread. */
export class ShardCalls implements ThreadCalls {
  readonly #broker: OneShard;
  readonly #queue: EventQueue;
  readonly #waiting: Int32Array;
  readonly #onConfig: (config: Config) => void;
  /** Number of messages and events dropped because the queue was full. */
  #dropped = 0;
  readonly #subscriptions = new Map<number, LocalSubscription>();
  readonly #listening = new Map<ObservingPoint, Disposable>();

  /** @param onConfig called when a new configuration is applied */
  constructor(broker: OneShard, queue: EventQueue, onConfig: (config: Config) => void = () => {}) {
    this.#onConfig = onConfig;
    this.#broker = broker;
    this.#queue = queue;
    this.#waiting = new Int32Array(queue.eventBytesWaiting);
  }

  readonly respond: ThreadCalls["respond"] = () => Promise.resolve();
  readonly read: ThreadCalls["read"] = async () => this.#withDropped(await this.#broker.read());
  readonly readCounters: ThreadCalls["readCounters"] = async () => this.#withDropped(await this.#broker.readCounters());
  readonly reload: ThreadCalls["reload"] = () => this.#broker.reload();
  readonly setClusterBans: ThreadCalls["setClusterBans"] = (text) => this.#broker.setClusterBans(text);
  readonly setClusterNodes: ThreadCalls["setClusterNodes"] = (names) => this.#broker.setClusterNodes(names);
  readonly drain: ThreadCalls["drain"] = () => Promise.resolve(this.#broker.drain());
  readonly moveClients: ThreadCalls["moveClients"] = (step) => this.#broker.moveClients(step);
  readonly applyConfig: ThreadCalls["applyConfig"] = (config) => {
    this.#onConfig(config);
    return this.#broker.applyConfig(config);
  };
  readonly reloadHooks: ThreadCalls["reloadHooks"] = (...args) => this.#broker.reloadHooks(...args);
  readonly acceptPort: ThreadCalls["acceptPort"] = (...args) => this.#broker.acceptPort(...args);
  readonly operate: ThreadCalls["operate"] = (name, words) =>
    this.#broker.call(name, words as OperationArgs<typeof name>);

  async subscribe(subscription: number, filter: string, options?: SubscribeOptions): Promise<void> {
    const receive: Parameters<Broker["subscribe"]>[1] = (message) => {
      const bytes = this.#reserve(message.payloadBytes);
      if (bytes > 0) this.#queue.post({ kind: "message", subscription, message: plainMessage(message), bytes });
    };
    this.#subscriptions.set(subscription, await this.#broker.subscribe(filter, receive, options));
  }

  unsubscribe(subscription: number): Promise<void> {
    this.#subscriptions.get(subscription)?.unsubscribe();
    this.#subscriptions.delete(subscription);
    return Promise.resolve();
  }

  listen(point: ObservingPoint, wanted: boolean): Promise<void> {
    this.#listening.get(point)?.[Symbol.dispose]();
    this.#listening.delete(point);
    if (wanted) {
      const listener: Parameters<Broker["on"]>[1] = (event) => {
        const message = "message" in event ? event.message : null;
        const bytes = this.#reserve(message?.payloadBytes ?? 0);
        if (bytes > 0) this.#queue.post({ kind: "event", point, event: plainEvent(event), bytes });
      };
      this.#listening.set(point, this.#broker.on(point, listener));
    }
    return Promise.resolve();
  }

  #withDropped(reading: BrokerStats): BrokerStats {
    return { ...reading, eventsDropped: this.#dropped };
  }

  /**
   * Reserves queue space for a notification and returns its size. Returns 0, and counts a drop, if the queue is full.
   */
  #reserve(payloadBytes: number): number {
    const bytes = payloadBytes + eventBytes;
    if (Atomics.load(this.#waiting, 0) + bytes > this.#queue.eventBytesMax) {
      this.#dropped++;
      return 0;
    }
    Atomics.add(this.#waiting, 0, bytes);
    return bytes;
  }
}

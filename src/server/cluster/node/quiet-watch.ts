import type { Clock } from "../../../foundation/base/mod.ts";
import { timeouts } from "../../../mqtt/mesh/mod.ts";
import type { EtcdClient, Stream } from "../etcd/etcd-client.ts";
import { keyPrefix, paddingKey, Prefix, prefixEnd } from "../etcd/etcd-keys.ts";
import { type KeyRange, readWatched, watch } from "../log/log-messages.ts";
import { pollMilliseconds } from "../poll-intervals.ts";

/** The prefixes that change with the traffic or hold large values, in ascending order. */
const unwatched = [`${keyPrefix}config/`, Prefix.log, paddingKey, Prefix.part, Prefix.position];

const configHeads: KeyRange = { from: Prefix.configHead, to: prefixEnd(Prefix.configHead) };

const otherKeys = [keyPrefix, ...unwatched.map(prefixEnd)].map((from, index): KeyRange => ({
  from,
  to: unwatched[index] ?? prefixEnd(keyPrefix),
}));

/** A read of the cluster's state that is this late suggests a failing member. */
const lateMilliseconds = pollMilliseconds.idle + 2 * pollMilliseconds.normal;

/**
 * Tells a node's polls of etcd when they may slow down: while a watch shows no change of the cluster's state, and the
 * node sees no sign of a failure. The polls remain the only source of facts, so a lost event only delays them.
 */
export class QuietWatch {
  readonly #client: Pick<EtcdClient, "stream">;
  readonly #clock: Clock;
  #stream: Stream | null = null;
  #openedAt = -Infinity;
  #disturbedAt = -Infinity;
  #readAt = -Infinity;

  constructor(client: Pick<EtcdClient, "stream">, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  readonly isQuiet = (): boolean => {
    const now = this.#clock.now();
    return (
      this.#stream !== null && now - this.#disturbedAt > timeouts.progress && now - this.#readAt < lateMilliseconds
    );
  };

  /** False while the last read of the cluster's state is recent enough. */
  get isReadDue(): boolean {
    return !this.isQuiet() || this.#clock.now() - this.#readAt >= pollMilliseconds.idle;
  }

  /** Call for any sign of a change or a failure. */
  disturb(): void {
    this.#disturbedAt = this.#clock.now();
  }

  /** Call after each successful read of the cluster's state. */
  noteRead(): void {
    const now = this.#clock.now();
    // The client has moved on to another member. A frozen member would keep its watch open and silent.
    if (now - this.#readAt > lateMilliseconds + timeouts.response / 2) this.close();
    this.#readAt = now;
    if (this.#stream === null && now - this.#openedAt >= timeouts.progress) this.#open();
  }

  close(): void {
    this.#stream?.close();
    this.#stream = null;
  }

  #open(): void {
    this.#openedAt = this.#clock.now();
    this.disturb();
    this.#stream = this.#client.stream("Watch/Watch", watch(configHeads, 0), {
      onAnswer: (answer) => (readWatched(answer).isCanceled ? this.close() : this.disturb()),
      onEnd: () => this.close(),
    });
    for (const keys of otherKeys) this.#stream.send(watch(keys, 0));
  }
}

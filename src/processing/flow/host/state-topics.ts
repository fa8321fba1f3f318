import type { Clock, Timer } from "../../../foundation/base/mod.ts";
import type { FlowsDependencies } from "./flows-dependencies.ts";

/** The connection state of a bridge, and where it is published. */
export interface BridgeState {
  readonly topic: string;
  readonly isConnected: boolean;
  readonly publisherId: string;
}

const retryMilliseconds = 1000;

/** Publishes the connection states of bridges on this broker as retained messages, in order and only on a change. */
export class StateTopics {
  readonly #dependencies: Pick<FlowsDependencies, "publish" | "logger"> & { readonly clock: Clock };
  /** The latest state by topic, and whether this broker has accepted it. */
  readonly #states = new Map<string, BridgeState & { isPublished: boolean }>();
  #last: Promise<void> = Promise.resolve();
  #retry: Timer | null = null;
  #isStopped = false;

  constructor(dependencies: Pick<FlowsDependencies, "publish" | "logger" | "clock">) {
    this.#dependencies = dependencies;
  }

  set(state: BridgeState): void {
    if (this.#states.get(state.topic)?.isConnected === state.isConnected) return;
    this.#states.set(state.topic, { ...state, isPublished: false });
    this.#publish(state.topic);
  }

  /** Resolves when the pending attempts have ended, and cancels later ones. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#retry?.cancel();
    await this.#last;
  }

  #publish(topic: string): void {
    const { publish, logger, clock } = this.#dependencies;
    const state = this.#states.get(topic);
    if (state === undefined || state.isPublished) return;
    const { isConnected, publisherId } = state;
    const payload = Buffer.from(isConnected ? "1" : "0");
    const onImpossible = (_: unknown, reason: string): void =>
      logger.warn("bridge state topic rejected by this broker", { topic, reason });
    const attempt = async (): Promise<void> => {
      const message = { topic, payload, qos: 1, retain: true, properties: {}, publisherId } as const;
      state.isPublished = (await publish([message], onImpossible)) === 1;
      if (state.isPublished || this.#isStopped) return;
      this.#retry ??= clock.after(retryMilliseconds, () => {
        this.#retry = null;
        for (const each of this.#states.keys()) this.#publish(each);
      });
    };
    this.#last = this.#last.then(attempt);
  }
}

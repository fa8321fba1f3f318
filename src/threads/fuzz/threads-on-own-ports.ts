import { setImmediate as turn } from "node:timers/promises";
import { ManualClock, silentLogger, systemClock } from "../../base/mod.ts";
import type { Config } from "../../config/mod.ts";
import type { ThreadChannel } from "../shard-thread-handle.ts";
import type { ThreadData } from "../shard-thread-message.ts";
import { ThreadedBroker } from "../threaded-broker.ts";
import { ownPorts } from "../thread-listeners.ts";
import { ThreadPool } from "./thread-pool.ts";

/** A multi-threaded broker whose shards listen on separate ports, so that a test can choose each client's shard. */
export interface ThreadsOnOwnPorts {
  /** The first listener's port on each shard. */
  readonly ports: readonly number[];
  readonly transport: ThreadedBroker["transport"];
  /** Advances the clocks of all shards and waits for them to settle. Requires `manualClock`. */
  advance(milliseconds: number): Promise<void>;
  readonly stats: ThreadedBroker["stats"];
  readonly applyConfig: ThreadedBroker["applyConfig"];
  stop(): Promise<void>;
}

const pool = new ThreadPool();

/** Enough rounds over all shards for a message to be relayed through an intermediate shard. */
const rounds = 3;

/** Starts the broker, with manual clocks or the system clock. */
export async function startThreadsOnOwnPorts(
  config: Config,
  { count, manualClock }: { readonly count: number; readonly manualClock: boolean },
): Promise<ThreadsOnOwnPorts> {
  const open = (data: ThreadData): ThreadChannel => pool.run(data, manualClock);
  // Disable the watchdog: a thread does not respond while it simulates days in one turn.
  const pace = manualClock ? new ManualClock() : systemClock;
  const services = { logger: silentLogger, clock: systemClock, pace, listeners: ownPorts, open };
  const broker = await ThreadedBroker.start({ ...services, config, count });
  const [first] = broker.listeners;
  const threads = broker.threads.running.map(({ worker }) => new ClockThread(worker));
  const advanceAll = async (milliseconds: number): Promise<void> => {
    await Promise.all(threads.map((thread) => thread.advance(milliseconds)));
  };
  const settle = async (): Promise<void> => {
    for (let round = 0; round < rounds; round++) await advanceAll(0);
  };
  return {
    ports: broker.listeners.filter(({ name }) => name === first?.name).map(({ port }) => port),
    transport: broker.transport,
    stats: () => broker.stats(),
    applyConfig: (changed) => broker.applyConfig(changed),
    async advance(milliseconds) {
      await settle();
      await advanceAll(milliseconds);
      await settle();
    },
    async stop() {
      const progress = { stopped: !manualClock };
      const stopping = broker.stop().finally(() => {
        progress.stopped = true;
      });
      // Skip the shutdown grace period for clients that do not read.
      while (!progress.stopped) {
        for (const { worker } of broker.threads.running) worker.postMessage({ kind: "advance", milliseconds: 1000 });
        await turn();
      }
      await stopping;
    },
  };
}

/** A thread whose clock a test moves. */
class ClockThread {
  readonly #thread: ThreadChannel;
  readonly #waiting: (() => void)[] = [];

  constructor(thread: ThreadChannel) {
    this.#thread = thread;
    thread.on("message", ({ kind }: { readonly kind: string }) => {
      if (kind === "advanced") this.#waiting.shift()?.();
    });
    thread.on("exit", () => {
      for (const resolve of this.#waiting.splice(0)) resolve();
    });
  }

  /** Resolves when the due timers have run or the thread has exited. */
  advance(milliseconds: number): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      this.#thread.postMessage({ kind: "advance", milliseconds });
    });
  }
}

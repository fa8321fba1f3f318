import { type Clock, type Logger, within } from "../../../foundation/base/mod.ts";
import type { InboxOptions } from "../bridge/inbox.ts";
import type { RecordStore } from "../bridge/remote-subscriptions.ts";
import type { WriterUpdate } from "../worker/flow-writer.ts";
import { problemOf } from "../../sink/mod.ts";

/** Receives messages from an external system. */
export interface Source {
  /**
   * Skips the backoff and reconnects now. An open connection is kept, because reconnecting would cause redeliveries.
   */
  tryNow(): void;
  /** Acknowledges what this broker has stored, and disconnects. */
  close(): Promise<void>;
}

/** Settings and dependencies of a source. */
export interface SourceOptions<Settings> {
  readonly flow: string;
  /** Returns the connection settings with the current secrets. */
  readonly settings: () => Settings;
  readonly topics: readonly string[];
  readonly qos: 0 | 1;
  readonly clock: Clock;
  readonly store: InboxOptions["store"];
  /** Resolves when the previous source of the flow has disconnected. */
  readonly after?: Promise<void>;
  readonly onUpdate: (update: WriterUpdate) => void;
  /** The record of an MQTT source's remote session. Absent: nothing is remembered after the source closes. */
  readonly record?: RecordStore;
  /** Called for messages that cannot be received. The reason must not quote their content. */
  readonly onLost?: (messages: number, reason: string) => void;
  readonly logger?: Logger;
}

/** The part of a source that depends on its system. */
export interface Receiver {
  /**
   * Receives messages over one connection. Rejects when that connection fails, and resolves to connect again at once.
   * @param onConnected call this once the source is ready to receive
   */
  receive(signal: AbortSignal, onConnected: () => void): Promise<void>;
  /** Stores no further messages. Resolves when the stored messages are acknowledged. */
  finish(): Promise<void>;
}

/** How long a closing source waits for its acknowledgements, without which messages are received twice. */
const finishMilliseconds = 1000;

const pauseMilliseconds = 1000;

/** Retry interval for configuration errors. */
const setupRetryMilliseconds = 60_000;

/** Runs a {@link Receiver}, and reconnects whenever it fails. */
export class ReceivingLoop implements Source {
  readonly #closing = new AbortController();
  readonly #clock: Clock;
  readonly #receiver: Receiver;
  readonly #after: Promise<void> | undefined;
  #isFinishing = false;
  #wake: () => void = () => {};

  constructor(
    receiver: Receiver,
    { clock, onUpdate, after }: Pick<SourceOptions<unknown>, "clock" | "onUpdate" | "after">,
  ) {
    this.#clock = clock;
    this.#receiver = receiver;
    this.#after = after;
    void this.#run(onUpdate);
  }

  tryNow(): void {
    this.#wake();
  }

  async close(): Promise<void> {
    this.#isFinishing = true;
    await within(this.#clock, finishMilliseconds, this.#receiver.finish());
    this.#closing.abort(new Error("the flow was closed"));
    this.#wake();
    // The next source waits only for this one.
    await this.#after;
  }

  async #run(onUpdate: (update: WriterUpdate) => void): Promise<void> {
    const { signal } = this.#closing;
    const isOver = (): boolean => this.#isFinishing;
    await this.#after;
    while (!isOver()) {
      const receiving = this.#receiver.receive(signal, () => onUpdate({ state: "running" }));
      const error: unknown = await receiving.catch((reason: unknown) => reason);
      if (error === undefined || isOver()) continue;
      const { text, isPermanent } = problemOf(error);
      const milliseconds = isPermanent ? setupRetryMilliseconds : pauseMilliseconds;
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#wake = resolve;
      const timer = this.#clock.after(milliseconds, resolve);
      onUpdate({ state: isPermanent ? "paused" : "retrying", error: text, nextTryMilliseconds: milliseconds });
      await promise;
      timer.cancel();
    }
  }
}

import { type Clock, type Logger, unpredictableRandom } from "../../../foundation/base/mod.ts";
import { firstFlowNumber, type Publication } from "../../../storage/store/mod.ts";
import { BatchWriter } from "../batch.ts";
import type { RecordStore } from "../bridge/remote-subscriptions.ts";
import type { WriterUpdate } from "../worker/flow-writer.ts";
import { problemOf } from "../../sink/mod.ts";

/** Receives messages from an external system. */
export interface Source {
  /**
   * Skips the backoff and reconnects now. An open connection is kept, because reconnecting would cause redeliveries.
   */
  tryNow(): void;
  close(): void;
}

/** Settings and dependencies of a source. */
export interface SourceOptions<Settings> {
  readonly flow: string;
  /** Returns the connection settings with the current secrets. */
  readonly settings: () => Settings;
  readonly topics: readonly string[];
  readonly qos: 0 | 1;
  readonly clock: Clock;
  /** Resolves when this broker has stored the messages. Only then may the source acknowledge them. */
  readonly take: (batch: Uint8Array) => Promise<void>;
  readonly onUpdate: (update: WriterUpdate) => void;
  /** The record of an MQTT source's remote session. Absent: nothing is remembered after the source closes. */
  readonly record?: RecordStore;
  /** Called for a message that is acknowledged but not taken, because it matches none of `topics`. */
  readonly onIgnored?: (topic: string) => void;
  /** Called for a message that is skipped because MQTT cannot carry it. The reason must not quote its content. */
  readonly onRejected?: (reason: string) => void;
  readonly logger?: Logger;
}

/** Batches incoming messages, and numbers them consecutively from a start that differs in each run. */
export class IncomingBatch {
  readonly #writer = new BatchWriter();
  #last = firstFlowNumber(unpredictableRandom());

  get messages(): number {
    return this.#writer.messages;
  }

  get bytes(): number {
    return this.#writer.bytes;
  }

  /** @param arrived arrival time in milliseconds since 1970 */
  add(publication: Publication, arrived: number): void {
    this.#writer.add(publication, ++this.#last, arrived);
  }

  take(): Buffer<ArrayBuffer> {
    return this.#writer.take();
  }
}

/**
 * Receives messages over one connection, and rejects when that connection ends.
 * @param onConnected call this once the source is ready to receive
 */
export type Receive = (signal: AbortSignal, onConnected: () => void) => Promise<never>;

const pauseMilliseconds = 1000;

/** Retry interval for configuration errors. */
const setupRetryMilliseconds = 60_000;

/** Runs a {@link Receive} function, and reconnects whenever it fails. */
export class ReceivingLoop implements Source {
  readonly #closing = new AbortController();
  readonly #clock: Clock;
  #wake: () => void = () => {};

  constructor(receive: Receive, { clock, onUpdate }: Pick<SourceOptions<unknown>, "clock" | "onUpdate">) {
    this.#clock = clock;
    void this.#run(receive, onUpdate);
  }

  tryNow(): void {
    this.#wake();
  }

  close(): void {
    this.#closing.abort(new Error("the flow was closed"));
    this.#wake();
  }

  async #run(receive: Receive, onUpdate: (update: WriterUpdate) => void): Promise<void> {
    const { signal } = this.#closing;
    for (;;) {
      const error = await receive(signal, () => onUpdate({ state: "running" })).catch((reason: unknown) => reason);
      if (signal.aborted) return;
      const { text, isPermanent } = problemOf(error);
      const milliseconds = isPermanent ? setupRetryMilliseconds : pauseMilliseconds;
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#wake = resolve;
      const timer = this.#clock.after(milliseconds, resolve);
      onUpdate({ state: isPermanent ? "paused" : "retrying", error: text, nextTryMilliseconds: milliseconds });
      await promise;
      timer.cancel();
      if (this.#closing.signal.aborted) return;
    }
  }
}

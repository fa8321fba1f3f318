// Collects the messages of a flow into batches, and decides when the flow thread gets the next batch.
import type { Clock, Timer } from "../../../foundation/base/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import { BatchWriter } from "../batch.ts";
import type { FlowDefinition, StepDefinition } from "../definition/flow-definition.ts";
import { overlapOf } from "../sinks/mod.ts";
import type { Treatment } from "./crash-suspects.ts";

/** A complete batch. Unless it is `normal`, it has one message. */
export interface ReadyBatch {
  readonly bytes: Buffer<ArrayBuffer>;
  readonly treatment: Treatment;
}

/** A failing sink gets no batches ahead. */
export type SinkState = "running" | "failing";

/** Additional batches read ahead from the session. This bounds memory use while the sink is unavailable. */
const readAheadMax = 2;

/** The wait of a flow that otherwise has none, while its batches have several messages. It bounds their rate. */
const busyMilliseconds = 3;

/** Batches that may be in flight to a broker. The window of the session still bounds their memory. */
const pipelinedMax = 64;

/** The batches of one flow, from their first message until their result. */
export class FlowBatches {
  readonly #limits: FlowDefinition["batch"];
  readonly #clock: Clock;
  readonly #onReady: () => void;
  /** Batches that the flow thread may write at a time. It has one more, which it prepares meanwhile. */
  readonly #writesMax: number;
  /** True if a batch may follow earlier batches that the sink has not confirmed yet; see `PipelinedWrites`. */
  readonly #pipelines: boolean;
  /** False if a batch is sent as soon as the sink is idle. */
  readonly #waits: boolean;
  readonly #batch = new BatchWriter();
  readonly #ready: ReadyBatch[] = [];
  #treatment: Treatment = "normal";
  #inFlight = 0;
  /** When the last batch that was not full was sent, in monotonic milliseconds. */
  #sentAt = -Infinity;
  /** True if the last batch that was not full had several messages. */
  #isBusy = false;
  /** True if the batch that is not full has waited long enough. */
  #isDue = false;
  #timer: Timer | null = null;

  /** @param onReady called when {@link take} may have a batch */
  constructor({ connection: { system }, target, batch, steps }: FlowDefinition, clock: Clock, onReady: () => void) {
    const isToBroker = ["broker", "mqtt"].includes(system);
    this.#limits = batch;
    this.#clock = clock;
    this.#onReady = onReady;
    this.#writesMax = overlapOf(system, target)?.batchesMax ?? 1;
    this.#waits = batch.isWaitStated === true || !isToBroker;
    this.#pipelines = isToBroker && steps.every(runsAhead);
  }

  /** The number of full batches that the flow may take from its queue before it acknowledges the oldest batch. */
  get heldMax(): number {
    return this.#writesMax + 1 + readAheadMax;
  }

  /** The number of batches in the flow thread. */
  get inFlight(): number {
    return this.#inFlight;
  }

  /** The treatment of the batch that was sent last. */
  get treatment(): Treatment {
    return this.#treatment;
  }

  /** @param arrived in milliseconds since 1970 */
  add(publication: Publication, number: number, arrived: number, treatment: Treatment): void {
    if (treatment !== "normal" && this.#batch.messages > 0)
      this.#ready.push({ bytes: this.#batch.take(), treatment: "normal" });
    this.#batch.add(publication, number, arrived);
    const { messages, bytes, milliseconds } = this.#limits;
    if (treatment !== "normal" || this.#batch.messages >= messages || this.#batch.bytes >= bytes) {
      this.#ready.push({ bytes: this.#batch.take(), treatment });
      this.#onReady();
    } else if (!this.#waits && !this.#isBusy) {
      // The other messages of this turn join the batch, and so do the messages that arrive while the sink is busy.
      this.#isDue = true;
      if (this.#batch.messages === 1) void Promise.resolve().then(this.#onReady);
    } else {
      this.#becomeDueAfter(this.#waits ? milliseconds : busyMilliseconds);
    }
  }

  /** True if the flow thread can take a further batch or call. */
  hasCapacity(sink: SinkState): boolean {
    if (this.#inFlight > this.#writesMaxFor(sink)) return false;
    // A suspect is alone in the flow thread, so that a crash cannot be the fault of its neighbors.
    const next = this.#ready[0]?.treatment ?? "normal";
    return this.#inFlight === 0 || (this.#treatment === "normal" && next === "normal");
  }

  /** Returns the next batch that is full or due, and counts it as in flight. Call only if there is capacity. */
  take(sink: SinkState): ReadyBatch | null {
    const next = this.#ready.shift() ?? this.#takeDue(sink);
    if (next === null) return null;
    this.#inFlight++;
    this.#treatment = next.treatment;
    return next;
  }

  /** Counts a call to which the flow thread responds as to a batch. */
  addCall(): void {
    this.#inFlight++;
    this.#treatment = "normal";
  }

  finishOldest(): void {
    this.#inFlight--;
  }

  close(): void {
    this.#inFlight = 0;
    this.#timer?.cancel();
  }

  #writesMaxFor(sink: SinkState): number {
    return this.#pipelines && sink === "running" ? pipelinedMax : this.#writesMax;
  }

  #takeDue(sink: SinkState): ReadyBatch | null {
    if (!this.#isDue || this.#inFlight >= this.#writesMaxFor(sink) || this.#batch.messages === 0) return null;
    const now = this.#clock.now();
    // While the sink is busy, batches keep a distance, because each costs as much as many messages.
    const wait = this.#inFlight < this.#writesMax ? 0 : this.#sentAt + busyMilliseconds - now;
    if (wait > 0) {
      this.#becomeDueAfter(Math.ceil(wait));
      return null;
    }
    this.#sentAt = now;
    this.#isBusy = this.#batch.messages > 1;
    this.#isDue = false;
    return { bytes: this.#batch.take(), treatment: "normal" };
  }

  #becomeDueAfter(milliseconds: number): void {
    this.#timer ??= this.#clock.after(milliseconds, () => {
      this.#timer = null;
      this.#isDue = true;
      this.#onReady();
    });
  }
}

/** True for a step without state, which may run on a batch before the previous batch is written. */
function runsAhead({ where, select, time, for_each: list }: StepDefinition): boolean {
  return (where ?? select ?? time ?? list) !== undefined;
}

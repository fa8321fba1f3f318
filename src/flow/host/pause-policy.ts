// Decides when dead letters pause a flow. A pause keeps messages in the queue while the flow is misconfigured, but it
// stops the flow for all devices, so bad messages from a few devices must not cause it.
import type { Publication } from "../../store/mod.ts";
import type { FlowDefinition } from "../definition/flow-definition.ts";
import { topicFilterOf } from "../definition/stream-address.ts";

/** Consecutive dead letters that suggest a configuration error. */
const suspiciousLetters = 100;

/** The same number of rejections from fewer devices may be the fault of those devices. */
const suspiciousDevices = 3;

/** A flow that has written nothing pauses after this many dead letters of any kind: half the default capacity. */
const unprovenLetters = 5000;

/** Tracks the dead letters of a flow since its last write. */
export class PausePolicy {
  /** Null: automatic. */
  readonly #pauseAfter: number | null;
  readonly #hasOneTopic: boolean;
  #hasWritten = false;
  #dead = 0;
  /** Dead letters that are not explained by a missing field, and some of the devices that sent them. */
  #rejected = 0;
  readonly #devices = new Set<string>();

  constructor({ from, dead_letters: deadLetters }: Pick<FlowDefinition, "from" | "dead_letters">) {
    this.#pauseAfter = deadLetters.pause_after;
    this.#hasOneTopic = from.length === 1 && !/[+#]/.test(topicFilterOf(from[0] ?? ""));
  }

  get shouldPause(): boolean {
    if (this.#pauseAfter !== null) return this.#dead >= this.#pauseAfter;
    if (this.#rejected >= suspiciousLetters && this.#devices.size >= suspiciousDevices) return true;
    return !this.#hasWritten && this.#dead >= (this.#hasOneTopic ? suspiciousLetters : unprovenLetters);
  }

  onDead({ topic, publisherId }: Publication, { lacksField = false }: { readonly lacksField?: boolean }): void {
    this.#dead++;
    if (lacksField) return;
    this.#rejected++;
    // A gateway publishes for many devices, so the topic identifies a device unless all devices share one.
    if (this.#devices.size < suspiciousDevices) this.#devices.add(this.#hasOneTopic ? publisherId : topic.name);
  }

  /** Call after the dead letters of a batch in which a message was written. */
  onWritten(): void {
    this.#hasWritten = true;
    this.reset();
  }

  /** Call after the dead letters of a batch in which the sink took only parts of messages. */
  onPartlyWritten(): void {
    if (this.#pauseAfter === null) this.onWritten();
  }

  reset(): void {
    this.#dead = 0;
    this.#rejected = 0;
    this.#devices.clear();
  }
}

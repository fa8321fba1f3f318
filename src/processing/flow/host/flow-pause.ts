import type { Logger } from "../../../foundation/base/mod.ts";
import type { FlowDefinition } from "../definition/flow-definition.ts";
import type { DeadMessage } from "../worker/dead-message.ts";
import type { DeadLetterQueue } from "./dead-letter-queue.ts";
import { hasFailedTooOften, isOutOfRoom } from "./pause-policy.ts";

/** Whether a flow is paused, and why: by its file, by an operator, by its dead letters, or because it closes. */
export class FlowPause {
  readonly #definition: FlowDefinition;
  readonly #logger: Logger;
  readonly #onPause: () => void;
  #isPaused: boolean;
  #isByOperator = false;
  #error = "";
  /** The dead letter that caused the pause. */
  #cause: DeadMessage | undefined;
  /** Dead letters since the last written message. */
  #consecutiveDead = 0;

  constructor(definition: FlowDefinition, logger: Logger, onPause: () => void) {
    this.#definition = definition;
    this.#logger = logger;
    this.#onPause = onPause;
    this.#isPaused = definition.paused;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  get isByOperator(): boolean {
    return this.#isByOperator;
  }

  /** Why the flow has paused itself; empty if it has not. */
  get error(): string {
    return this.#error;
  }

  /** It may quote a payload. */
  get errorDetail(): string | undefined {
    return this.#cause?.reason;
  }

  /** See `StoredPauses.read`. */
  get stored(): string | null | undefined {
    if (this.#isByOperator) return "";
    if (!this.#isPaused) return null;
    return this.#error === "" ? undefined : this.#error;
  }

  /** @param error empty for an operator's pause */
  begin(error: string): void {
    this.#isPaused = true;
    if (error === "") this.#isByOperator = true;
    else this.#error = error;
    this.#onPause();
  }

  end(): void {
    this.#isPaused = false;
    this.#isByOperator = false;
    this.#error = "";
    this.#cause = undefined;
    this.#consecutiveDead = 0;
  }

  /** Stops the flow without a reason that would be stored. */
  close(): void {
    this.#isPaused = true;
  }

  /** Call for each group of rejected messages. @param grown their queue; null if it has stored none of them */
  onRejected(messages: number, summary: string, grown: DeadLetterQueue | null): void {
    this.#consecutiveDead += messages;
    if (grown === null || this.#isPaused || !isOutOfRoom(this.#definition, grown)) return;
    this.begin("too many dead letters; retry or delete them, and resume the flow");
    const fields = { flow: this.#definition.name, reason: summary };
    this.#logger.error("flow paused: its dead letters have reached the limits of its queue", fields);
  }

  /** Call at the end of each batch. */
  onBatch(written: number, dead: readonly DeadMessage[], summary: string): void {
    if (written > 0) this.#consecutiveDead = 0;
    if (dead.length === 0 || !hasFailedTooOften(this.#definition, this.#consecutiveDead)) return;
    this.#cause = dead.at(-1);
    this.begin(summary);
    const fields = { flow: this.#definition.name, reason: summary };
    this.#logger.error("flow paused: too many consecutive dead letters", fields);
  }
}

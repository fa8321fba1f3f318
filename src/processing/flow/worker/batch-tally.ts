// Gives each message of a batch exactly one outcome, from the outcomes of its parts and rows.
import { assert } from "../../../foundation/base/mod.ts";
import type { BirthRecord } from "../../rules/mod.ts";
import type { BatchMessage } from "../batch.ts";
import type { Refusal, Row } from "../driver.ts";
import type { StepsResult } from "../steps/flow-steps.ts";
import { StepRow } from "../steps/step-message.ts";
import { addUnparsable, noUnparsable, samplesOf, type UnparsableCount } from "../steps/unparsable.ts";
import type { WindowOutcome } from "../windows/window-step.ts";
import { type DeadMessage, deadMessageOf, type Rejection, withoutValues } from "./dead-message.ts";
import type { HeldMessage, HeldRows } from "./held-rows.ts";

/** The final result of a batch. Each message is counted once. The unparsable fields are absent if there is none. */
export interface BatchResult extends Partial<UnparsableCount> {
  readonly written: number;
  readonly filtered: number;
  /** Indexes of the messages that expired before the sink accepted them. */
  readonly expired: readonly number[];
  readonly dead: readonly DeadMessage[];
  /** Messages to append to the queue again. A message with several parts may also be in `dead`. Absent: none. */
  readonly deferred?: readonly DeadMessage[];
  /** Messages that stay queued, because their topics are held back, in ascending order. Absent: none. */
  readonly held?: readonly HeldMessage[];
  /** Why the first message is deferred. Safe for the log. */
  readonly deferredSummary?: string;
  /** Replaces the reason of the last dead message in the log and for viewers. Absent: there is no dead message. */
  readonly deadSummary?: string;
  /** Changes of the Sparkplug births, which must be stored when the batch is acknowledged. */
  readonly births?: readonly BirthRecord[];
  /** Like `births`, for the windows. */
  readonly windows?: WindowOutcome;
  /** With `listsRows`: the indexes of the messages that have had rows. */
  readonly withRows?: readonly number[];
}

/** Callbacks for rows that are not written. */
export interface Outcome {
  readonly expire: (row: Row) => void;
  readonly refuse: (refusal: Refusal) => void;
  /** Holds a row back if it has failed for `reason`, or if its topic is held back. Returns true if it does. */
  readonly hold: (row: Row, reason?: string) => boolean;
}

/** The outcomes of one batch. Messages are identified by their index in the batch. */
export class BatchTally {
  readonly #messages: readonly BatchMessage[];
  readonly #held: HeldRows;
  readonly #redact: (text: string) => string;
  readonly #rejections: Rejection[] = [];
  readonly #deferrals: (Rejection & { readonly row: Row })[] = [];
  /** The held messages, each with its reason if it has failed. */
  readonly #holds = new Map<number, string | undefined>();
  readonly #expired = new Set<number>();
  /** The number of rows by message. A message may produce several rows, or none. */
  readonly #written = new Map<number, number>();
  readonly #unparsable = new Set<number>();
  #sampled = noUnparsable;

  /** @param redact removes the connection's secrets from a reason */
  constructor(messages: readonly BatchMessage[], held: HeldRows, redact: (text: string) => string) {
    this.#messages = messages;
    this.#held = held;
    this.#redact = redact;
  }

  get hasHeld(): boolean {
    return this.#holds.size > 0;
  }

  /** Adds one slice of the steps' output. Its rows count as written, unless the returned callbacks get them. */
  add({ rows, failures, unparsable }: StepsResult): Outcome {
    for (const { step, ...failure } of failures)
      this.#rejections.push(withoutValues({ ...failure, summary: `${step} failed` }));
    for (const index of rows.values()) this.#written.set(index, (this.#written.get(index) ?? 0) + 1);
    for (const { message } of unparsable) this.#unparsable.add(message.source.place);
    this.#sampled = addUnparsable(this.#sampled, { unparsableSamples: samplesOf(unparsable) });
    return {
      expire: (row) => void this.#expired.add(rows.get(row) ?? 0),
      hold: (row, reason) => this.#hold(rows.get(row) ?? 0, row, reason),
      refuse: (refusal) => this.#refuse(rows, refusal),
    };
  }

  /** Call once, after the last slice. `unwritten` has the messages that may be retried. */
  finish({ listsRows }: { readonly listsRows: boolean }): { result: BatchResult; unwritten: ReadonlySet<number> } {
    const [written, expired, unparsable, sampled] = [this.#written, this.#expired, this.#unparsable, this.#sampled];
    const reasons = Map.groupBy(this.#rejections, ({ message }) => message.source.place);
    const deferredParts = Map.groupBy(this.#deferrals, ({ message }) => message.source.place);
    // A held message takes its rejected and deferred parts along, because it is acknowledged as a whole.
    const held = Array.from(this.#holds, ([index, reason]) => {
      const message = this.#messageAt(index);
      for (const { row } of deferredParts.get(index) ?? []) this.#held.add(message, row);
      return { index, ...this.#held.complete(message, reasons.get(index) ?? [], reason) };
    });
    for (const index of this.#holds.keys()) for (const parts of [reasons, deferredParts]) parts.delete(index);
    const dead = Array.from(reasons, ([index, some]) =>
      deadMessageOf(index, this.#messageAt(index), some, this.#redact),
    );
    dead.sort((one, other) => one.index - other.index);
    const deferred = Array.from(deferredParts, ([index, some]) =>
      deadMessageOf(index, this.#messageAt(index), some, (text) => text),
    );
    const unwritten = new Set([...dead, ...deferred, ...held].map(({ index }) => index));
    for (const index of unwritten) expired.delete(index);
    const withRows = listsRows && { withRows: [...written.keys()] };
    // The parts of a message may have different outcomes. It counts as written only if nothing went wrong.
    for (const index of [...unwritten, ...expired]) unparsable.delete(index);
    for (const index of [...unwritten, ...expired, ...unparsable]) written.delete(index);
    const last = reasons.get(dead.at(-1)?.index ?? -1)?.at(-1);
    const result: BatchResult = {
      written: written.size,
      filtered: this.#messages.length - written.size - expired.size - unwritten.size - unparsable.size,
      expired: [...expired],
      dead,
      ...(deferred.length > 0 && { deferred, deferredSummary: this.#deferrals[0]?.summary ?? "" }),
      ...(held.length > 0 && { held: held.toSorted((one, other) => one.index - other.index) }),
      ...(sampled.unparsableSamples.length > 0 && { ...sampled, unparsable: unparsable.size }),
      ...withRows,
      ...(last !== undefined && { deadSummary: this.#redact(last.summary ?? "the sink rejected the message") }),
    };
    return { result, unwritten };
  }

  #messageAt(index: number): BatchMessage {
    return this.#messages[index] as BatchMessage;
  }

  #hold(index: number, row: Row, reason: string | undefined): boolean {
    const message = this.#messageAt(index);
    if (reason === undefined && !this.#held.holdsTopicOf(message)) return false;
    this.#held.add(message, row);
    this.#holds.set(index, this.#holds.get(index) ?? reason);
    return true;
  }

  #refuse(rows: StepsResult["rows"], { row, isSkipped = false, isDeferred = false, ...why }: Refusal): void {
    assert(row instanceof StepRow, "a driver may refuse only rows that it was given");
    if (isSkipped) {
      const index = rows.get(row) ?? 0;
      const left = (this.#written.get(index) ?? 0) - 1;
      if (left > 0) this.#written.set(index, left);
      else this.#written.delete(index);
    } else if (isDeferred) this.#deferrals.push({ ...why, row, message: row.input });
    else this.#rejections.push(withoutValues({ ...why, message: row.input }));
  }
}

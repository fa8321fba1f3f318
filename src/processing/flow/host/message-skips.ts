// The shard side of `akasa flows skip`: passes the request to the flow thread, and describes its outcome.
import type { Clock } from "../../../foundation/base/mod.ts";
import { PendingCalls } from "../../../foundation/async/mod.ts";
import type { SkipOutcome } from "../worker/blocking-rows.ts";

/** The result of a request to skip the message that blocks a flow. */
export type SkipResult =
  | {
      readonly ok: true;
      /** 0 if the message was written after all, or if the skip is not complete. */
      readonly messages: number;
      /** False if the flow is still looking for the message, because its writes are slow. */
      readonly isComplete: boolean;
    }
  | { readonly ok: false; readonly error: string };

/** How long a request waits for its outcome. */
const waitMilliseconds = 4000;

const results: Readonly<Record<SkipOutcome | "pending", SkipResult>> = {
  skipped: { ok: true, messages: 1, isComplete: true },
  recovered: { ok: true, messages: 0, isComplete: true },
  pending: { ok: true, messages: 0, isComplete: false },
  notBlocked: { ok: false, error: "the flow is not retrying a failed write" },
  notConnected: { ok: false, error: "the flow cannot connect to its sink or load a module; no message is the cause" },
};

/** The pending skip requests of one flow. */
export class MessageSkips {
  readonly #calls = new PendingCalls<SkipResult>();
  readonly #clock: Clock;
  readonly #send: (request: number) => void;

  constructor(clock: Clock, send: (request: number) => void) {
    this.#clock = clock;
    this.#send = send;
  }

  request(): Promise<SkipResult> {
    const timeout = { clock: this.#clock, milliseconds: waitMilliseconds, reply: results.pending };
    return this.#calls.call(this.#send, { timeout });
  }

  settle(request: number, outcome: SkipOutcome): void {
    this.#calls.resolve(request, results[outcome]);
  }

  close(): void {
    this.#calls.resolveAll({ ok: false, error: "the flow was stopped or restarted; try again" });
  }
}

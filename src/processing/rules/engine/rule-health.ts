import { FaultLogger, type Logger, type Timer } from "../../../foundation/base/mod.ts";
import type { HookBroker } from "../../../mqtt/hooks/mod.ts";
import { TooManySteps } from "../expressions/step-budget.ts";
import { GuestTrap, type TrapReason } from "../wasm/guest.ts";

const quietMilliseconds = 60_000;

/** /health is unauthenticated, so it shows these fixed texts and never the error. */
const trapCauses: Readonly<Record<TrapReason, string>> = {
  fuel: "its module runs out of fuel",
  time: "its module exceeds its time limit",
  memory: "its module runs out of memory",
  room: "a message exceeds its module's memory",
  trap: "its module traps",
  output: "its module returns invalid output",
  busy: "its module's queue is full",
  input: "a message does not suit its model",
  refuse_unless: "an expression fails",
  drop_unless: "an expression fails",
  change: "an expression fails",
  disabled: "its module is disabled",
};

/** Returns one of a few fixed descriptions of a rule's error. */
export function causeOf(error: unknown): string {
  if (error instanceof GuestTrap) return trapCauses[error.reason];
  return error instanceof TooManySteps ? "an expression exceeds the step limit" : "an expression fails";
}

/** Reports a rule as failing until a minute after its last failure. */
export class RuleHealth {
  #failing: { readonly logger: Logger; readonly timer: Timer } | null = null;

  fail(rule: string, error: unknown, { clock, logger }: HookBroker): void {
    // A dry run has no health.
    if (!(logger instanceof FaultLogger)) return;
    this.#failing?.timer.cancel();
    this.#failing = { logger, timer: clock.after(quietMilliseconds, () => this.clear()) };
    FaultLogger.report(logger, this, [{ kind: "ruleFailing", subject: `${rule}: ${causeOf(error)}` }]);
  }

  clear(): void {
    if (this.#failing === null) return;
    this.#failing.timer.cancel();
    FaultLogger.report(this.#failing.logger, this, []);
    this.#failing = null;
  }
}

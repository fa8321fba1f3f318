import { type Clock, type Logger, nextTurn } from "../../../foundation/base/mod.ts";
import type { GuestResult } from "../../rules/mod.ts";
import type { ShadowStats } from "../../rules/mod.ts";
import type { StepMessage } from "./step-message.ts";
import type { ModuleRunner } from "../worker/unhandled-errors.ts";

/** One output of a module. A null field keeps the input's value. Inputs without an output are filtered out. */
export type ModuleResult = Omit<GuestResult, "payload" | "payloadStart" | "payloadEnd"> & {
  readonly payload: Uint8Array | null;
  /** The tenant of a new message. Default: none. */
  readonly tenant?: string | undefined;
};

/** The results of one call. Null passes all messages on unchanged. */
export type ModuleCallResult = readonly ModuleResult[] | null;

/** A loaded module in a flow. It may change, drop and create messages. */
export interface StepModule {
  readonly together: {
    /** The most messages and bytes that it accepts in one call. */
    readonly messages: number;
    readonly bytes: number;
    /** How to retry after a call with several messages fails. True: one by one. False: by bisection. */
    readonly triesEach: boolean;
  };
  /** Changes whenever the module's file changes. */
  readonly version: string;
  /**
   * Processes messages. A synchronous module does not return a promise.
   * @throws Error if the module fails on any of the messages
   */
  run(messages: readonly StepMessage[]): ModuleCallResult | Promise<ModuleCallResult>;
  /** Checks the module's file for changes immediately. */
  reload(): Promise<void>;
  /** Why the last reload failed; null if it succeeded. */
  readonly problem?: string | null;
  /** Returns the state for the next version as plain data; null or undefined if there is none. */
  handOver(): unknown;
  close(): void;
}

/** Dependencies of a flow's modules. */
export interface ModuleDependencies {
  /** Base directory for relative paths. */
  readonly directory: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called when a module starts and stops running. */
  readonly onRun?: (isRunning: boolean) => void;
  /** Wraps calls into JavaScript modules. If absent, they are called directly. */
  readonly runner?: ModuleRunner;
  /** Receives shadow module statistics. If absent, shadow modules do not run. */
  readonly onShadow?: (reading: ShadowStats) => void;
}

/** Time slice after which a module yields, because all flows share one thread. */
const turnMilliseconds = 10;

/** Tracks how long a module has run without yielding. */
export class TimeSlice {
  readonly #clock: Clock;
  readonly #onRun: (isRunning: boolean) => void;
  #since: number;

  /** @param onRun called with false before yielding, and with true afterwards */
  constructor(clock: Clock, onRun: (isRunning: boolean) => void) {
    this.#clock = clock;
    this.#onRun = onRun;
    this.#since = clock.now();
  }

  /** True if the module has run long enough for {@link end} to yield. */
  isOver(now: number): boolean {
    return now - this.#since >= turnMilliseconds;
  }

  /** Yields to other flows if the time slice is used up. */
  async end(): Promise<void> {
    if (!this.isOver(this.#clock.now())) return;
    this.#onRun(false);
    await nextTurn();
    this.#onRun(true);
    this.#since = this.#clock.now();
  }
}

/** Maximum number of messages derived from one input, across all steps of a flow. */
export const derivedMessagesMax = 32_767;

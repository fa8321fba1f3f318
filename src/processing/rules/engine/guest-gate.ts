import { stat } from "node:fs/promises";

import { assert, type Clock, errorDetail, errorSummary, pause } from "../../../foundation/base/mod.ts";
import { GuestTrap, type TrapReason } from "../wasm/guest.ts";
import type { GuestMessage } from "../wasm/guest-message.ts";
import { LiveGuest } from "../wasm/live-guest.ts";
import { ruleFuelDefault, ruleTimeDefault, type TimeLimits } from "../wasm/module-limits.ts";
import { readModule } from "../wasm/read-module.ts";
import { threadGuest } from "../wasm/thread-guest.ts";
import { LiveModel, type ModelOptions } from "../models/live-model.ts";
import type { ModelExpressions } from "../models/model-expressions.ts";
import { bodyBytes, type Outcome, type ThreadMessage } from "../thread/batch.ts";
import type { RuleThread } from "../thread/rule-thread.ts";
import type { HookBroker, Message } from "../../../mqtt/hooks/mod.ts";
import { type BreakerMessage, FailureBreaker } from "./failure-breaker.ts";
import { type GuestVerdict, inputOf, verdictOf } from "./guest-verdict.ts";
import { WaitingLine } from "./waiting-line.ts";

/** A rule's WebAssembly module and its resource limits. */
export interface GuestGateOptions {
  readonly file: string;
  readonly dataFile: string | undefined;
  /** A fixed limit per message; null for the default. */
  readonly fuel: number | null;
  readonly memoryMegabytes: number;
  /** Null: only a large module has a thread. */
  readonly hasThread: boolean | null;
  /** Present if the file is an ONNX model. */
  readonly model?: Omit<ModelOptions, "file" | "memoryMegabytes">;
}

/** A module's state for its next version. A module in a thread hands it over after its waiting messages. */
export type GuestState = Uint8Array | null | Promise<Uint8Array | null>;

/** A module of this size has a runtime, like a Go program, whose garbage collection would block clients. */
const largeModuleBytes = 1024 * 1024;

/** The default fuel of a module in its own thread, where an endless loop delays only the rule's own messages. */
const threadFuelDefault = { ...ruleFuelDefault, fuel: 2_000_000_000 };

/** The default time limits in a thread. A model can take far longer, so they do not apply with a data file. */
const threadTimeDefault: TimeLimits = {
  message: 50,
  perKibibyte: 10,
  perGrownMebibyte: 20,
  messageMax: 3000,
  other: 10_000,
};

/** Loading a model parses and optimizes it, and often runs it once. */
const threadStartFuel = 10_000_000_000;

/** Fuel for starting a module and for handing over its state. The Go runtime needs several million units. */
const startFuel = 200_000_000;

/**
 * Fuel for a memory page that is not preallocated. On a busy virtual machine, faulting in a page takes up to 0.2 ms,
 * which blocks all clients.
 */
const pageFuel = 25_000;

/** A rule returns at most one message. `bytes` covers its topic, payload and properties. */
const output = { messages: 1, bytes: 16 * 1024 * 1024, inPlace: true };

/** Each connection has few waiting messages. This limit also bounds the messages of closed connections. */
const waitingBytesMax = 256 * 1024 * 1024;
const bytesPerMessage = 1024;

/** The result for a message that the circuit breaker excludes while the message waits for a thread. */
export const disabled: GuestTrap = new GuestTrap("disabled", "the rule's module is disabled after repeated failures");

/** Runs a WebAssembly module on one message at a time, with a circuit breaker for repeated failures. */
export class GuestGate {
  readonly options: GuestGateOptions;
  readonly #guest: LiveGuest | RuleThread | LiveModel;
  #breaker = new FailureBreaker();
  /** The version that the breaker has counted. A new version is used immediately. */
  #breakerDigest = "";
  /** Null unless a module without a thread waits for the state of a version that had a thread. */
  #stateArrival: Promise<void> | null = null;
  /** The messages that wait for that state. */
  readonly #line = new WaitingLine();
  /** The messages of a disabled size class, which first wait for the breaker's pause. */
  readonly #pacedLine = new WaitingLine();
  #waitingBytes = 0;

  private constructor(options: GuestGateOptions, guest: LiveGuest | RuleThread | LiveModel) {
    this.options = options;
    this.#guest = guest;
  }

  /**
   * @param expressions required for a model, which must fit them
   * @throws AkasaError if the module cannot be read or is invalid
   */
  static async open(options: GuestGateOptions, expressions: ModelExpressions | null = null): Promise<GuestGate> {
    const { file, dataFile, fuel, memoryMegabytes, hasThread } = options;
    if (options.model !== undefined) {
      assert(expressions !== null, "a model has an input");
      return new GuestGate(options, await LiveModel.open({ ...options.model, file, memoryMegabytes }, expressions));
    }
    const source = { file, dataFile, name: "rule module" };
    if (hasThread ?? (await isLarge(file))) {
      const limits = {
        ...(fuel === null ? threadFuelDefault : { fuel }),
        ...(fuel === null && dataFile === undefined && { time: threadTimeDefault }),
        startFuel: threadStartFuel + (fuel ?? 0),
        memoryMegabytes,
      };
      const inThread = { ...source, limits, output: { ...output, inPlace: false } };
      return new GuestGate(options, threadGuest(inThread, await readModule(inThread, null)));
    }
    // Weighted instructions cost more at the start too.
    const budget =
      fuel === null ? { ...ruleFuelDefault, time: ruleTimeDefault, startFuel: 4 * startFuel } : { fuel, startFuel };
    const limits = { ...budget, pageFuel, memoryMegabytes };
    return new GuestGate(options, await LiveGuest.open({ ...source, limits, output, isOnClientPath: true }));
  }

  /** Validates `candidate` as the next version of the module or model. @throws AkasaError */
  static async checkUpdate(
    options: GuestGateOptions,
    expressions: ModelExpressions | null,
    candidate: string,
  ): Promise<void> {
    const { file, memoryMegabytes, model } = options;
    if (model === undefined || expressions === null) await GuestGate.open({ ...options, file: candidate });
    else await LiveModel.checkUpdate({ ...model, file, memoryMegabytes }, expressions, candidate);
  }

  /** SHA-256 of the active version. */
  get digest(): string {
    return this.#guest.digest;
  }

  /** SHA-256 of the active data file; empty if there is none. */
  get dataDigest(): string {
    return this.#guest.dataDigest;
  }

  /** True if messages go to {@link submit}, and false if they go to {@link run}. */
  get hasThread(): boolean {
    return !(this.#guest instanceof LiveGuest);
  }

  /** Null for a WebAssembly module. */
  get model(): LiveModel | null {
    return this.#guest instanceof LiveModel ? this.#guest : null;
  }

  /** The recent CPU time per message in the module's thread; null without a thread. */
  get threadMilliseconds(): number | null {
    return this.#guest instanceof LiveGuest ? null : this.#guest.messageMilliseconds;
  }

  /** The memory that the waiting messages take. */
  get waitingBytes(): number {
    return this.#waitingBytes;
  }

  get #version(): string {
    return this.digest + this.dataDigest;
  }

  /** Checks the file for changes immediately. */
  reload(): Promise<void> {
    return this.#guest.reload();
  }

  /** Starts watching the file. */
  start({ clock, logger }: HookBroker, rule: string): Promise<void> {
    const services = { clock, logger, logFields: { rule } };
    return this.#guest.watch(services);
  }

  /** Resolves when the spare memory is ready, or the thread has handled its waiting messages. */
  ready(): Promise<void> {
    return this.#guest.ready();
  }

  stop(): void {
    this.#guest.close();
  }

  /** Returns whose repeated failures have disabled the module for this message, or null if it may run. */
  disabledFor(message: BreakerMessage, { clock }: HookBroker): "client" | "size" | null {
    if (!this.#breaker.mayBeDisabled || this.#version !== this.#breakerDigest) return null;
    return this.#breaker.disabledFor(message, clock.now());
  }

  /** True if the message must go through {@link wait}. A module in a thread has its own queue. */
  mustWait(message: Message, broker: HookBroker): boolean {
    if (this.hasThread) return false;
    return !this.#line.isEmpty || this.#stateArrival !== null || this.disabledFor(message, broker) === "size";
  }

  /**
   * Calls `task` when the message need not wait any longer, and after the messages that have waited for the same
   * reason. Rejects with a GuestTrap if too many bytes are waiting.
   */
  async wait<Result>(message: Message, broker: HookBroker, task: () => Result | Promise<Result>): Promise<Result> {
    const whenReady = (): Promise<Result> => this.#line.enter(() => this.#stateArrival, task);
    const isPaced = this.disabledFor(message, broker) === "size";
    const bytes = this.#admit(inputOf(message, broker));
    try {
      return await (isPaced ? this.#pacedLine.enter(() => this.#pause(broker.clock), whenReady) : whenReady());
    } finally {
      this.#waitingBytes -= bytes;
    }
  }

  #pause(clock: Clock): Promise<void> | null {
    const milliseconds = this.#breaker.pausedUntil - clock.now();
    return milliseconds > 0 ? pause(clock, milliseconds) : null;
  }

  /** Counts a message as waiting, and returns its size. @throws GuestTrap if too many bytes are waiting */
  #admit(input: GuestMessage): number {
    if (this.#waitingBytes > waitingBytesMax) {
      throw this.#withRemedy(new GuestTrap("busy", "more than 256 MiB of messages are waiting for the module"));
    }
    const bytes = bodyBytes(input) + input.topic.length + bytesPerMessage;
    this.#waitingBytes += bytes;
    return bytes;
  }

  /** Runs a module without a thread on a message. @throws GuestTrap if the module fails */
  run(message: Message, broker: HookBroker): GuestVerdict {
    const guest = this.#guest;
    assert(guest instanceof LiveGuest, "a module in a thread cannot run synchronously");
    const begin = broker.clock.now();
    try {
      const input = inputOf(message, broker);
      const isSuspect = this.#breaker.isSuspect(message, begin) && this.#version === this.#breakerDigest;
      const results = guest.run([input], broker, isSuspect ? "suspect" : "ordinary");
      const verdict = results === null ? null : verdictOf(results[0], input);
      if (this.#breaker.mayBeDisabled) this.#breaker.countSuccess(message);
      return verdict;
    } catch (error) {
      throw this.#failure(error, message, begin, broker);
    }
  }

  /**
   * Queues a message for the module's thread. `onResult` is called later and in order, and must not throw.
   * @throws GuestTrap if too many bytes are waiting
   */
  submit(input: ThreadMessage, broker: HookBroker, onResult: (result: GuestVerdict | GuestTrap) => void): void {
    assert(!(this.#guest instanceof LiveGuest), "the module must have a thread");
    const bytes = this.#admit(input);
    this.#guest.run(input, {
      check: () => (this.disabledFor(senderOf(input), broker) === "client" ? disabled : null),
      onOutcome: (outcome) => {
        this.#waitingBytes -= bytes;
        onResult(this.#resultOf(outcome, input, broker));
      },
    });
  }

  #resultOf(outcome: Outcome, input: ThreadMessage, broker: HookBroker): GuestVerdict | GuestTrap {
    if (outcome === null || outcome === "dropped") return outcome;
    try {
      if (!(outcome instanceof GuestTrap)) return verdictOf(outcome, input);
      if (outcome === disabled || outcome.isBadMessage) return outcome;
      throw outcome;
    } catch (error) {
      // The time in the queue is not the cost of this failure.
      return this.#failure(error, senderOf(input), broker.clock.now(), broker);
    }
  }

  /** Counts a failure, and returns its error with the remedy. */
  #failure(error: unknown, message: BreakerMessage, begin: number, broker: HookBroker): GuestTrap {
    const trap =
      error instanceof GuestTrap
        ? error
        : new GuestTrap("output", errorDetail(error), "the module returned invalid properties");
    // An oversized message is not a fault of the module.
    if (trap.reason !== "room") this.#countFailure(message, begin, broker);
    return this.#withRemedy(trap);
  }

  #withRemedy(trap: GuestTrap): GuestTrap {
    const remedy = remedyFor(trap.reason, { ...this.options, hasThread: this.hasThread });
    return new GuestTrap(trap.reason, `${trap.message}; ${remedy}`, `${errorSummary(trap)}; ${remedy}`);
  }

  /**
   * Takes the module's state for the next version. Returns null if there is none, it was already taken, or the call
   * fails.
   */
  handOver(): GuestState {
    if (this.#stateArrival === null && this.#line.isEmpty) return this.#guest.handOver();
    return this.#line.enter(
      () => this.#stateArrival,
      () => this.#guest.handOver(),
    );
  }

  takeOver(state: GuestState): void {
    const guest = this.#guest;
    if (!(guest instanceof LiveGuest)) guest.takeOver(state);
    else if (!(state instanceof Promise)) guest.takeOver(state);
    else {
      this.#stateArrival ??= state
        .then((arrived) => guest.takeOver(arrived))
        .finally(() => (this.#stateArrival = null));
    }
  }

  #countFailure(message: BreakerMessage, begin: number, { clock }: HookBroker): void {
    if (this.#version !== this.#breakerDigest) this.#breaker = new FailureBreaker();
    this.#breakerDigest = this.#version;
    const now = clock.now();
    this.#breaker.count(message, now, now - begin);
  }
}

/** False for a file that cannot be read, which loading it then reports. */
function isLarge(file: string): Promise<boolean> {
  return stat(file).then(
    ({ size }) => size >= largeModuleBytes,
    () => false,
  );
}

function senderOf({ publisherId, tenant, payloadStart, payloadEnd }: ThreadMessage): BreakerMessage {
  return { publisherId, tenant: tenant === "" ? undefined : tenant, payloadBytes: payloadEnd - payloadStart };
}

function remedyFor(reason: TrapReason, { fuel, memoryMegabytes, hasThread, model }: GuestGateOptions): string {
  switch (reason) {
    case "fuel":
      return fuel === null && hasThread !== true
        ? "look for an endless loop, or set `thread: true` for an expensive module"
        : `look for an endless loop, or raise \`fuel\` (now ${fuel ?? threadFuelDefault.fuel})`;
    case "time":
      if (model !== undefined) return "raise `timeout_milliseconds` for a slow model";
      return hasThread === true
        ? "look for an endless loop, or set `fuel` for an expensive module"
        : "look for an endless loop, or set `thread: true` for an expensive module";
    case "memory":
    case "room":
      return `raise \`memory_mb\` (now ${memoryMegabytes})`;
    case "busy":
      return "limit the size or the rate of its messages";
    default:
      return "reproduce the failure with `akasa rules test`, and fix the module";
  }
}

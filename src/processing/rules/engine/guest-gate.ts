import { assert, type Clock, errorDetail, errorSummary, pause } from "../../../foundation/base/mod.ts";
import { GuestTrap, type TrapReason } from "../wasm/guest.ts";
import type { GuestMessage } from "../wasm/guest-message.ts";
import { LiveGuest } from "../wasm/live-guest.ts";
import { ruleFuelDefault, ruleTimeDefault, type TimeLimits } from "../wasm/module-limits.ts";
import { ThreadGuest } from "../wasm/thread-guest.ts";
import type { HookBroker, Message } from "../../../mqtt/hooks/mod.ts";
import { FailureBreaker } from "./failure-breaker.ts";
import { type GuestVerdict, inputOf, verdictOf } from "./guest-verdict.ts";
import { WaitingLine } from "./waiting-line.ts";

/** A rule's WebAssembly module and its resource limits. */
export interface GuestGateOptions {
  readonly file: string;
  readonly dataFile: string | undefined;
  /** A fixed limit per message; null for the default. */
  readonly fuel: number | null;
  readonly memoryMegabytes: number;
  readonly hasThread: boolean;
}

/** A module's state for its next version. A module in a thread hands it over after its waiting messages. */
export type GuestState = Uint8Array | null | Promise<Uint8Array | null>;

/** The default fuel of a module in its own thread, where an endless loop delays only the rule's own messages. */
const threadFuelDefault = { fuel: 2_000_000_000, isWeighted: true };

/** The default time limits in a thread. A model can take far longer, so they do not apply with a data file. */
const threadTimeDefault: TimeLimits = { message: 50, perKibibyte: 2, messageMax: 1000, other: 10_000 };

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

/** Each connection has at most one waiting message. This limit also bounds the messages of closed connections. */
const waitingBytesMax = 256 * 1024 * 1024;
const bytesPerMessage = 1024;

const uncountedTraps: ReadonlySet<TrapReason> = new Set(["room", "busy"]);

/**
 * Runs a WebAssembly module on one message at a time, with a circuit breaker for repeated failures. After a failure,
 * other messages wait for the next instance, and so pause their publishers.
 */
export class GuestGate {
  readonly options: GuestGateOptions;
  readonly #guest: LiveGuest | ThreadGuest;
  #breaker = new FailureBreaker();
  /** The version that the breaker has counted. A new version is used immediately. */
  #breakerDigest = "";
  /** The messages that wait for the next instance. */
  readonly #line = new WaitingLine();
  /** The messages of a disabled size class, which first wait for the breaker's pause. */
  readonly #pacedLine = new WaitingLine();
  #waitingBytes = 0;

  private constructor(options: GuestGateOptions, guest: LiveGuest | ThreadGuest) {
    this.options = options;
    this.#guest = guest;
  }

  /** @throws AkasaError if the module cannot be read or is invalid */
  static async open(options: GuestGateOptions): Promise<GuestGate> {
    const { file, dataFile, fuel, memoryMegabytes, hasThread } = options;
    const source = { file, dataFile, name: "rule module" };
    if (hasThread) {
      const limits = {
        ...(fuel === null ? threadFuelDefault : { fuel }),
        ...(fuel === null && dataFile === undefined && { time: threadTimeDefault }),
        startFuel: threadStartFuel + (fuel ?? 0),
        memoryMegabytes,
      };
      return new GuestGate(
        options,
        await ThreadGuest.open({ ...source, limits, output: { ...output, inPlace: false } }),
      );
    }
    // Weighted instructions cost more at the start too.
    const budget =
      fuel === null ? { ...ruleFuelDefault, time: ruleTimeDefault, startFuel: 4 * startFuel } : { fuel, startFuel };
    const limits = { ...budget, pageFuel, memoryMegabytes };
    return new GuestGate(options, await LiveGuest.open({ ...source, limits, output, isOnClientPath: true }));
  }

  /** SHA-256 of the active version. */
  get digest(): string {
    return this.#guest.digest;
  }

  /** SHA-256 of the active data file; empty if there is none. */
  get dataDigest(): string {
    return this.#guest.dataDigest;
  }

  get #version(): string {
    return this.digest + this.dataDigest;
  }

  /** Checks the file for changes immediately. */
  reload(): Promise<void> {
    return this.#guest.reload();
  }

  /** Starts watching the file. */
  start({ clock, logger }: HookBroker): Promise<void> {
    return this.#guest.watch({ clock, logger });
  }

  /** Resolves when the next instance and its memory are ready. */
  ready(): Promise<void> {
    return this.#guest.ready();
  }

  stop(): void {
    this.#guest.close();
  }

  /** Returns whose repeated failures have disabled the module for this message, or null if it may run. */
  disabledFor(message: Message, { clock }: HookBroker): "client" | "size" | null {
    if (!this.#breaker.mayBeDisabled || this.#version !== this.#breakerDigest) return null;
    return this.#breaker.disabledFor(message, clock.now());
  }

  /** True if running the module on this message now would block clients. A module in a thread never does. */
  mustWait(message: Message, broker: HookBroker): boolean {
    const guest = this.#guest;
    if (guest instanceof ThreadGuest) return false;
    return !this.#line.isEmpty || guest.nextInstance !== null || this.disabledFor(message, broker) === "size";
  }

  /**
   * Calls `task` when the message need not wait any longer, and after the messages that have waited for the same
   * reason. Rejects with a GuestTrap if too many bytes are waiting.
   */
  async wait<Result>(message: Message, broker: HookBroker, task: () => Result | Promise<Result>): Promise<Result> {
    const guest = this.#guest;
    assert(guest instanceof LiveGuest, "a module in a thread has its own queue");
    const whenReady = (): Promise<Result> => this.#line.enter(() => guest.nextInstance, task);
    const isPaced = this.disabledFor(message, broker) === "size";
    try {
      using _ = this.#countWaiting(inputOf(message, broker));
      return await (isPaced ? this.#pacedLine.enter(() => this.#pause(broker.clock), whenReady) : whenReady());
    } catch (error) {
      throw error instanceof GuestTrap ? this.#failure(error, message, broker.clock.now(), broker) : error;
    }
  }

  #pause(clock: Clock): Promise<void> | null {
    const milliseconds = this.#breaker.pausedUntil - clock.now();
    return milliseconds > 0 ? pause(clock, milliseconds) : null;
  }

  /** Counts a message as waiting until the result is disposed. @throws GuestTrap if too many bytes are waiting */
  #countWaiting({ payloadStart, payloadEnd, properties, topic }: GuestMessage): Disposable {
    if (this.#waitingBytes > waitingBytesMax) {
      throw new GuestTrap("busy", "more than 256 MiB of messages are waiting for the module");
    }
    const bytes = payloadEnd - payloadStart + properties.length + topic.length + bytesPerMessage;
    this.#waitingBytes += bytes;
    return { [Symbol.dispose]: () => void (this.#waitingBytes -= bytes) };
  }

  /** Runs the module on a message. Returns a promise if the module has a thread. @throws Error if the module fails */
  run(message: Message, broker: HookBroker): GuestVerdict | Promise<GuestVerdict> {
    const guest = this.#guest;
    if (guest instanceof ThreadGuest) return this.#runInThread(guest, message, broker);
    const begin = broker.clock.now();
    try {
      const results = guest.run([inputOf(message, broker)], broker);
      const verdict = results === null ? null : verdictOf(results[0], message);
      if (this.#breaker.mayBeDisabled) this.#breaker.countSuccess(message);
      return verdict;
    } catch (error) {
      guest.discard();
      throw this.#failure(error, message, begin, broker);
    }
  }

  async #runInThread(guest: ThreadGuest, message: Message, broker: HookBroker): Promise<GuestVerdict> {
    try {
      const input = inputOf(message, broker);
      using _ = this.#countWaiting(input);
      const results = await guest.run(input);
      return results === null ? null : verdictOf(results[0], message);
    } catch (error) {
      // The time in the queue is not the cost of this failure.
      throw this.#failure(error, message, broker.clock.now(), broker);
    }
  }

  /** Counts a failure, and returns its error with the remedy. */
  #failure(error: unknown, message: Message, begin: number, broker: HookBroker): GuestTrap {
    const trap =
      error instanceof GuestTrap
        ? error
        : new GuestTrap("output", errorDetail(error), "the module returned invalid properties");
    // Oversized messages do not count, nor do messages that the module has not received.
    if (!uncountedTraps.has(trap.reason)) this.#countFailure(message, begin, broker);
    const remedy = remedyFor(trap.reason, this.options);
    return new GuestTrap(trap.reason, `${trap.message}; ${remedy}`, `${errorSummary(trap)}; ${remedy}`);
  }

  /**
   * Takes the module's state for the next version. Returns null if there is none, it was already taken, or the call
   * fails.
   */
  handOver(): GuestState {
    return this.#guest.handOver();
  }

  /** A module on the clients' thread cannot wait for the state of a module in a thread, and starts without it. */
  takeOver(state: GuestState): void {
    if (this.#guest instanceof ThreadGuest) this.#guest.takeOver(state);
    else if (!(state instanceof Promise)) this.#guest.takeOver(state);
  }

  #countFailure(message: Message, begin: number, { clock }: HookBroker): void {
    if (this.#version !== this.#breakerDigest) this.#breaker = new FailureBreaker();
    this.#breakerDigest = this.#version;
    const now = clock.now();
    this.#breaker.count(message, now, now - begin);
  }
}

function remedyFor(reason: TrapReason, { fuel, memoryMegabytes, hasThread }: GuestGateOptions): string {
  switch (reason) {
    case "fuel":
      return fuel === null && !hasThread
        ? "look for an endless loop, or set `thread: true` for an expensive module"
        : `look for an endless loop, or raise \`fuel\` (now ${fuel ?? threadFuelDefault.fuel})`;
    case "time":
      return `look for an endless loop, or set ${hasThread ? "`fuel`" : "`thread: true`"} for an expensive module`;
    case "memory":
    case "room":
      return `raise \`memory_mb\` (now ${memoryMegabytes})`;
    case "busy":
      return "limit the size or the rate of its messages";
    default:
      return "reproduce the failure with `akasa rules test`, and fix the module";
  }
}

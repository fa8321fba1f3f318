// One instance of a WebAssembly module (a guest): calls into it, manages its memory, and converts its failures to
// traps.
import {
  errorDetail,
  errorSummary,
  finishNow,
  type Steps,
  systemClock,
  withSummary,
} from "../../../foundation/base/mod.ts";
import { CallTimer } from "./call-timer.ts";
import {
  askedExport,
  dataExport,
  debtExport,
  fuelExport,
  memoryFullExport,
  pagesExport,
  startExport,
  tablesExport,
  timerExport,
  warmUpExport,
} from "./guest-exports.ts";
import { GuestCheckpoint, type InputBuffer } from "./guest-checkpoint.ts";
import { type GuestImage, type ImageExports, restoreImage, takeImage, touchMemory } from "./guest-image.ts";
import { GuestMemory } from "./guest-memory.ts";
import type { GuestMessage, GuestResult, OutputLimits } from "./guest-message.ts";
import { inputBytes, writeInput } from "./guest-input.ts";
import type { GuestModule } from "./guest-module.ts";
import { type GuestDependencies, type GuestFuel, HostFunctions } from "./host-functions.ts";
import { pageBytes, type TimeLimits } from "./module-limits.ts";
import { OutputReader } from "./guest-output.ts";
import { WebAssembly } from "./web-assembly.ts";

/**
 * Why a call failed. `fuel`: out of fuel. `memory`: out of memory. `trap`: any other trap. `output`: invalid output.
 * `room`: no memory for an input of this size. `busy`: the queue is full.
 * `time`: over the time limit. `input`: the message does not suit a model. `disabled`: the circuit breaker is open.
 * `refuse_unless`, `drop_unless`: that condition cannot be evaluated on a model's outputs.
 * `change`: a change fails after the message has passed a model's guards.
 */
export type TrapReason =
  | "fuel"
  | "time"
  | "memory"
  | "trap"
  | "output"
  | "room"
  | "busy"
  | "input"
  | "disabled"
  | "change"
  | "refuse_unless"
  | "drop_unless";

/** A call into a module failed. The state of the instance may be inconsistent. */
export class GuestTrap extends Error {
  override readonly name = "GuestTrap";
  readonly reason: TrapReason;

  /** @param summary replaces the message in the log, if the module can make the message quote a payload */
  constructor(reason: TrapReason, message: string, summary: string = message) {
    super(message);
    this.reason = reason;
    withSummary(this, summary);
  }

  /** True if a model's thread has rejected the message at no cost, so that the circuit breaker need not count it. */
  get isBadMessage(): boolean {
    return ["input", "refuse_unless", "drop_unless", "change"].includes(this.reason);
  }

  /** True if the call has used up its fuel or its time. */
  get isOverBudget(): boolean {
    return this.reason === "fuel" || this.reason === "time";
  }
}

interface Exports extends ImageExports {
  readonly [fuelExport]: GuestFuel;
  readonly [debtExport]: GuestFuel;
  readonly [pagesExport]: { readonly value: number };
  readonly [askedExport]: { value: number };
  readonly [tablesExport]: { value: number };
  readonly [memoryFullExport]: { readonly value: number };
  readonly [timerExport]: { set(index: number, check: unknown): void };
  readonly [dataExport]?: () => void;
  readonly [startExport]?: () => void;
  readonly [warmUpExport]: (index: number) => void;
  readonly akasa_1_alloc: (bytes: number) => number;
  readonly akasa_1_run: (at: number, bytes: number) => bigint;
  readonly akasa_1_hand_over?: () => bigint;
  readonly akasa_1_take_over?: (at: number, bytes: number) => void;
  readonly akasa_1_load?: (at: number, bytes: number) => void;
  readonly _initialize?: () => void;
}

const invalidOutput = "the module returned invalid output";

/** Initial size of the input buffer. `akasa_1_alloc` is called again only for a larger input. */
const inputBytesMin = 4096;

/** Bounds for preallocated spare pages. The spare amount equals the memory in use, within 1 to 64 MB. */
const [readyPagesMin, readyPagesMax] = [16, 1024];

/** Maximum size of the state that a module hands over to its next version. */
export const stateBytesMax: number = 16 * 1024 * 1024;

/** A running instance of a module. After a {@link GuestTrap}, it must be rolled back or discarded. */
export class Guest {
  /** While true, `TimeLimits.suspectMax` applies. */
  isSuspect = false;
  readonly #exports: Exports;
  readonly #memory: GuestMemory;
  readonly #output: OutputReader;
  readonly #result: BigInt64Array = new BigInt64Array(1);
  readonly #resultHalves: Uint32Array = new Uint32Array(this.#result.buffer);
  readonly #memoryPagesMax: number;
  readonly #timer = new CallTimer((bytes) => this.#millisecondsFor(bytes));
  readonly #time: TimeLimits | undefined;
  /** Bytes of memory that have been prefaulted. */
  #readyBytes = 0;
  #input: InputBuffer = { address: 0, capacity: 0 };
  readonly #host: HostFunctions;
  /** Null if the instance cannot be rolled back. */
  #checkpoint: GuestCheckpoint | null = null;
  #checkpointPagesMax = 0;
  /** The memory size before the module has grown it. */
  readonly #initialPages: number;

  /** Instantiates the module without loading its data or starting it. */
  private constructor(program: GuestModule, services: GuestDependencies, output: OutputLimits) {
    this.#memoryPagesMax = program.memoryPagesMax;
    const host = new HostFunctions(services);
    this.#exports = instanceOf(program, host);
    this.#host = host;
    this.#initialPages = this.#exports[pagesExport].value;
    this.#memory = new GuestMemory(this.#exports.memory);
    this.#output = new OutputReader(this.#memory, output);
    host.memory = this.#memory;
    host.fuel = this.#exports[fuelExport];
    this.#time = program.limits.time;
    if (this.#time !== undefined) this.#exports[timerExport].set(0, this.#timer.createCheck());
  }

  /** Creates and starts an instance. @throws GuestTrap if it fails to start */
  static start(program: GuestModule, services: GuestDependencies, output: OutputLimits): Guest {
    const guest = new Guest(program, services, output);
    guest.#call(() => guest.#exports[dataExport]?.());
    guest.#call(() => guest.#exports[startExport]?.());
    guest.#call(() => guest.#exports._initialize?.());
    guest.#load(program.data);
    return guest;
  }

  #load(data: Uint8Array | undefined): void {
    const { akasa_1_load: load } = this.#exports;
    if (data === undefined && load === undefined) return;
    if (data === undefined) throw new GuestTrap("trap", "it exports akasa_1_load, so it needs a data file");
    if (load === undefined) throw new GuestTrap("trap", "it has a data file, but does not export akasa_1_load");
    try {
      const at = this.#inputBufferFor(data.length + 1);
      this.#memory.now.bytes.set(data, at);
      this.#call(() => load(at, data.length));
    } catch (error) {
      if (!(error instanceof GuestTrap)) throw error;
      const hint = error.reason === "room" || error.reason === "memory" ? "; raise memory_mb" : "";
      throw new GuestTrap(error.reason, `it cannot load its data file (${error.message})${hint}`, errorSummary(error));
    }
  }

  /**
   * Creates an instance from the image of a started instance of the same module.
   * @throws GuestTrap if memory cannot be allocated
   */
  static resume(program: GuestModule, services: GuestDependencies, output: OutputLimits, image: GuestImage): Guest {
    return finishNow(Guest.resumeInSteps(program, services, output, image));
  }

  /** Like {@link resume}, in short steps that do not block the event loop. @throws GuestTrap */
  static *resumeInSteps(
    program: GuestModule,
    services: GuestDependencies,
    output: OutputLimits,
    image: GuestImage,
  ): Steps<Guest> {
    const guest = new Guest(program, services, output);
    yield;
    try {
      yield* restoreImage(image, guest.#exports);
    } catch (error) {
      throw new GuestTrap("trap", errorDetail(error));
    }
    return guest;
  }

  /** Makes V8 compile the module's functions, for all instances and threads. Runs none of the module's code. */
  warmUp({ warmUpCount }: GuestModule): void {
    for (let index = 0; index < warmUpCount; index++) {
      try {
        this.#exports[warmUpExport](index);
      } catch {
        // Expected: each function traps at its first fuel check.
      }
    }
  }

  /** Takes a snapshot of this instance. Returns null if its state is more than memory and numeric globals. */
  takeImage(program: GuestModule): GuestImage | null {
    return program.hasImage && this.#exports[tablesExport].value === 0 ? takeImage(this.#exports) : null;
  }

  /** Makes {@link rollBack} possible, for as long as the module uses at most `bytesMax` of memory. */
  enableRollback({ hasImage }: GuestModule, bytesMax: number): void {
    this.#checkpoint = hasImage ? new GuestCheckpoint(this.#exports) : null;
    this.#checkpointPagesMax = bytesMax / pageBytes;
    this.#saveCheckpoint();
  }

  #saveCheckpoint(): void {
    if (this.#exports[pagesExport].value > this.#checkpointPagesMax) this.#checkpoint = null;
    try {
      this.#checkpoint?.save(this.#input);
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      this.#checkpoint = null;
    }
    this.#exports[tablesExport].value = 0;
    this.#host.tape.clear();
  }

  /** Returns to the state before the failed call of {@link run}. Returns false if the instance must be discarded. */
  rollBack(): boolean {
    const checkpoint = this.#checkpoint;
    if (checkpoint === null || this.#exports[tablesExport].value !== 0) return false;
    const { askedPages } = this;
    this.#input = checkpoint.restore();
    this.#host.tape.rewind();
    this.#exports[debtExport].value = 0n;
    try {
      for (const { address, capacity, input } of checkpoint.calls()) {
        if (this.#inputBufferFor(capacity) !== address) return false;
        this.#memory.now.bytes.set(input, address);
        this.#call(() => this.#exports.akasa_1_run(address, input.length));
      }
    } catch (error) {
      if (error instanceof GuestTrap) return false;
      throw error;
    }
    this.#exports[debtExport].value = 0n;
    this.#host.tape.clear();
    this.expectPages(askedPages);
    return true;
  }

  /** The number of pages to have allocated, including `bytes` of additional input from the host. */
  #wantedPages(bytes = 0): number {
    const { value: pages } = this.#exports[pagesExport];
    const ready = Math.min(Math.max(pages, readyPagesMin), readyPagesMax);
    const wanted = Math.max(pages + ready, this.askedPages) + Math.ceil(bytes / pageBytes);
    return Math.min(wanted, this.#memoryPagesMax);
  }

  /** The page count that the module requested but lacked the fuel for, or 0. */
  get askedPages(): number {
    return this.#exports[askedExport].value;
  }

  /** Raises the preallocation target to a page count that another instance has requested. */
  expectPages(pages: number): void {
    this.#exports[askedExport].value = Math.max(pages, this.askedPages);
  }

  #growTo(pages: number): void {
    const { memory } = this.#exports;
    const missing = pages - memory.buffer.byteLength / pageBytes;
    try {
      if (missing > 0) memory.grow(missing);
    } catch {
      // Out of memory. The module's own `memory.grow` will return -1.
    }
  }

  /** True if less memory is prefaulted than the module may soon request. */
  get needsMemory(): boolean {
    return this.#wantedPages() * pageBytes > this.#readyBytes;
  }

  /**
   * Preallocates and prefaults twice the memory in use, because allocators usually grow by doubling. Page faults during
   * a call would block all clients.
   */
  *prepareMemory(): Steps<void> {
    const { memory } = this.#exports;
    const pages = this.#wantedPages();
    this.#growTo(pages);
    const start = this.#readyBytes;
    this.#readyBytes = pages * pageBytes;
    yield* touchMemory(memory, start);
  }

  /**
   * Runs the module on a batch of messages.
   * @returns null if all messages pass unchanged
   * @throws GuestTrap
   */
  run(messages: readonly GuestMessage[]): readonly GuestResult[] | null {
    if (this.#checkpoint !== null && (this.#checkpoint.isDue || this.#host.tape.isFull)) this.#saveCheckpoint();
    const begin = systemClock.now();
    const address = this.#inputBufferFor(inputBytes(messages));
    const bytes = writeInput(this.#memory.now, address, messages);
    this.#checkpoint?.beginCall(this.#memory.bytes, this.#input, bytes);
    const results = this.#resultsOf(this.#run(address, bytes), messages.length);
    this.#checkpoint?.endCall(systemClock.now() - begin);
    return results;
  }

  #resultsOf(result: bigint, inputs: number): readonly GuestResult[] | null {
    if (result === -1n) return null;
    if (result === 0n) return [];
    try {
      const [at, size] = this.#rangeOf(result);
      return this.#output.read(at, size, inputs);
    } catch (error) {
      throw new GuestTrap("output", errorDetail(error), invalidOutput);
    }
  }

  /** Like `#call`, but without allocating a closure, because it runs for every message. */
  #run(at: number, bytes: number): bigint {
    this.#timer.begin(bytes);
    try {
      return this.#exports.akasa_1_run(at, bytes);
    } catch (error) {
      throw this.#trapOf(error);
    } finally {
      this.#host.flush();
    }
  }

  /** @param bytes the size of the input; null for a call without a new message */
  #millisecondsFor(bytes: number | null): number {
    const time = this.#time;
    if (time === undefined || bytes === null) return time?.other ?? 0;
    const grownMebibytes = (this.#exports[pagesExport].value - this.#initialPages) >>> 4;
    const added = time.perKibibyte * (bytes >>> 10) + time.perGrownMebibyte * grownMebibytes;
    return Math.min(time.message + added, this.isSuspect ? (time.suspectMax ?? time.messageMax) : time.messageMax);
  }

  /** The state for the next version, or null if the module has none. @throws GuestTrap */
  handOver(): Uint8Array | null {
    const { akasa_1_hand_over: handOver } = this.#exports;
    if (handOver === undefined) return null;
    const [at, bytes] = this.#rangeOf(this.#call(handOver));
    return checked(() => {
      const memory = this.#memory.now.bytes;
      if (at + bytes > memory.length) throw new RangeError("the state is out of bounds");
      if (bytes > stateBytesMax) throw new RangeError(`the state has more than ${stateBytesMax} bytes`);
      return Buffer.copyBytesFrom(memory, at, bytes);
    });
  }

  /** Passes the previous version's state to the module, if it accepts state. @throws GuestTrap */
  takeOver(state: Uint8Array): void {
    const { akasa_1_take_over: takeOver } = this.#exports;
    if (takeOver === undefined) return;
    const at = this.#inputBufferFor(state.length);
    this.#memory.now.bytes.set(state, at);
    this.#call(() => takeOver(at, state.length));
    this.#saveCheckpoint();
  }

  /** Returns the address of an input buffer of at least this size. */
  #inputBufferFor(bytes: number): number {
    if (bytes <= this.#input.capacity) return this.#input.address;
    const size = Math.max(inputBytesMin, bytes);
    // The host grows the memory for a large message, so that the module is not charged for it.
    if (size > inputBytesMin) this.#growTo(this.#wantedPages(size));
    try {
      return this.#allocate(size);
    } catch (error) {
      if (size === inputBytesMin || !(error instanceof GuestTrap) || error.isOverBudget) throw error;
      // The message may simply exceed the memory limit, which is not a fault of the module.
      throw new GuestTrap("room", error.message, "the input does not fit into the module's memory");
    }
  }

  #allocate(size: number): number {
    const at = this.#call(() => this.#exports.akasa_1_alloc(size), size) >>> 0;
    return checked(() => {
      // Preallocated memory beyond the module's own pages does not count.
      if (at === 0 || at + size > this.#exports[pagesExport].value * pageBytes) {
        throw new RangeError(`akasa_1_alloc failed to allocate ${size} bytes`);
      }
      this.#input = { address: at, capacity: size };
      return at;
    });
  }

  /** Splits a result into address (upper half) and length (lower half), without allocating bigints. */
  #rangeOf(result: bigint): readonly [at: number, bytes: number] {
    this.#result[0] = result;
    return [this.#resultHalves[1] as number, this.#resultHalves[0] as number];
  }

  #call<Result>(run: () => Result, bytes: number | null = null): Result {
    this.#timer.begin(bytes);
    try {
      return run();
    } catch (error) {
      throw this.#trapOf(error);
    } finally {
      this.#host.flush();
    }
  }

  #trapOf(error: unknown): GuestTrap {
    const { [fuelExport]: fuel, memory } = this.#exports;
    const { exceeded } = this.#timer;
    if (exceeded !== null) return new GuestTrap("time", `the module exceeded its time limit of ${exceeded} ms`);
    if (fuel.value < 0n) return new GuestTrap("fuel", "the module ran out of fuel");
    if (this.askedPages * pageBytes > memory.buffer.byteLength) {
      return new GuestTrap("fuel", "the module ran out of fuel while growing its memory");
    }
    if (this.#exports[memoryFullExport].value === 1) return new GuestTrap("memory", "the module ran out of memory");
    // The engine words these errors. A RangeError is usually a stack overflow.
    const isFromEngine = error instanceof WebAssembly.RuntimeError || error instanceof RangeError;
    return new GuestTrap(
      "trap",
      errorDetail(error),
      `the module trapped: ${isFromEngine ? error.message : errorSummary(error)}`,
    );
  }
}

/** @throws GuestTrap there is no memory for it */
function instanceOf({ module }: GuestModule, host: HostFunctions): Exports {
  const imports = host.importsOf(module);
  try {
    return new WebAssembly.Instance(module, imports).exports as unknown as Exports;
  } catch (error) {
    throw new GuestTrap("trap", errorDetail(error));
  }
}

function checked<Result>(run: () => Result): Result {
  try {
    return run();
  } catch (error) {
    throw new GuestTrap("output", errorDetail(error), invalidOutput);
  }
}

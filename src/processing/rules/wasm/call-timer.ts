// Limits the duration of a call into a module. Fuel alone cannot, because an instruction that misses the CPU caches
// takes a thousand times as long as others.
import { systemClock } from "../../../foundation/base/mod.ts";
import { WasmWriter } from "./wasm-bytes.ts";
import { WebAssembly } from "./web-assembly.ts";

/** The CPU time of shorter calls is never read, because that takes a system call. */
const unmeasuredMilliseconds = 1;

/** A module that exports its only import, of the type `() -> i32`. A table cannot hold a JavaScript function. */
function adapterBytes(): Uint8Array {
  const module = new WasmWriter().raw(0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0);
  module.section(1, new WasmWriter().raw(1, 0x60, 0, 1, 0x7f));
  module.section(2, new WasmWriter().raw(1).name("host").name("isLate").raw(0, 0));
  module.section(7, new WasmWriter().raw(1).name("isLate").raw(0, 0));
  return module.result();
}

/** The CPU time of the calling thread. */
export function cpuMilliseconds(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

/** Times the calls of one instance. It measures CPU time, so that a busy machine does not make a module fail. */
export class CallTimer {
  #state: "begun" | "running" | "measured" | "late" = "begun";
  readonly #limitFor: (inputBytes: number | null) => number;
  #inputBytes: number | null = null;
  #limit = 0;
  /** The monotonic time at which the CPU time is read next. */
  #checkAt = 0;
  /** The thread's CPU time at which the call is late. */
  #lateAt = 0;

  /** @param limitFor returns the milliseconds for the current call. Only a long call needs them. */
  constructor(limitFor: (inputBytes: number | null) => number) {
    this.#limitFor = limitFor;
  }

  /** The limit that the last call has exceeded, in milliseconds, or null. */
  get exceeded(): number | null {
    return this.#state === "late" ? this.#limit : null;
  }

  /** Returns the WebAssembly function that an instance calls after each slice of fuel. */
  createCheck(): unknown {
    const host = { isLate: () => Number(this.#isLate()) };
    return new WebAssembly.Instance(new WebAssembly.Module(adapterBytes()), { host }).exports["isLate"];
  }

  /** Call before each call. The clock starts after the first slice of fuel, so that a short call costs nothing. */
  begin(inputBytes: number | null): void {
    this.#state = "begun";
    this.#inputBytes = inputBytes;
  }

  #isLate(): boolean {
    const now = systemClock.now();
    if (this.#state === "begun") {
      this.#state = "running";
      this.#checkAt = now + unmeasuredMilliseconds;
    }
    if (now < this.#checkAt) return false;
    const used = cpuMilliseconds();
    if (this.#state === "running") {
      this.#limit = this.#limitFor(this.#inputBytes);
      this.#lateAt = used + this.#limit - unmeasuredMilliseconds;
    }
    this.#checkAt = now + this.#lateAt - used;
    this.#state = used >= this.#lateAt ? "late" : "measured";
    return this.#state === "late";
  }
}

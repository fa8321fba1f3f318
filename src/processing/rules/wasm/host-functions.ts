import {
  assert,
  type Clock,
  type LogFields,
  type Logger,
  type Random,
  withSummary,
} from "../../../foundation/base/mod.ts";
import { HostTape } from "./guest-checkpoint.ts";
import type { GuestMemory } from "./guest-memory.ts";
import { ModuleError } from "./wasm-bytes.ts";
import { type CompiledModule, type ModuleImports, WebAssembly } from "./web-assembly.ts";

/** The host services that a module can use. */
export interface GuestDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Identifies the module in its log entries. */
  readonly logFields?: LogFields;
}

/** Maximum log lines per module and minute. Further lines are dropped. */
export const logLinesMax = 100;

/** Longer log lines are truncated. */
const lineBytesMax = 1000;

/** The standard error of a call is truncated to this length, which fits the stack trace of a panic. */
const errorCharactersMax = 4000;

/** Maximum random bytes per call, so that a call cannot block the shard. */
const randomBytesMax = 65_536;

/** Fuel per host call. Each random byte costs one more unit. */
const callUnits = 200;

/** Error numbers of WASI preview 1. */
const Errno = { success: 0, badDescriptor: 8, invalid: 28, notSupported: 52 } as const;

const levels = ["debug", "info", "warn", "error"] as const;

/** The module's global with the remaining fuel. */
export interface GuestFuel {
  value: bigint;
}

type HostFunction = (...parameters: never[]) => number | bigint | void;

/**
 * The functions that a module may import: the host's log and clock, AssemblyScript's standard imports, and the parts of
 * WASI preview 1 that runtimes need to start. File and network functions return "not supported".
 */
export class HostFunctions {
  readonly tape: HostTape = new HostTape();
  /** The standard error of the current call. Go writes a panic in dozens of pieces. */
  #errorText = "";
  readonly #services: GuestDependencies;
  #memory: GuestMemory | null = null;
  #fuel: GuestFuel | null = null;
  #lines = 0;
  #minute = 0;
  readonly #own: Readonly<Record<string, Readonly<Record<string, HostFunction>>>>;

  constructor(services: GuestDependencies) {
    this.#services = services;
    const { clock, random } = services;
    const now = (): number => this.tape.pass(clock.wallTime());
    this.#own = {
      akasa_1: {
        log: (level: number, at: number, bytes: number) => this.#log(level, this.#text(at, bytes)),
        now,
      },
      env: {
        abort: (message: number, file: number, line: number) => {
          const text = `aborted: ${this.#utf16Text(message)} (${this.#utf16Text(file)}:${line})`;
          throw withSummary(new Error(text), `abort in line ${line}`);
        },
        [nameOf("console", "log")]: (at: number) => this.#log(1, this.#utf16Text(at)),
        trace: (at: number) => this.#log(0, this.#utf16Text(at)),
        seed: () => this.tape.pass(random.below(2 ** 32)),
        [nameOf("Date", "now")]: now,
      },
      wasi_snapshot_preview1: this.#wasi(),
    };
  }

  /** The module's memory. Set after instantiation. */
  set memory(memory: GuestMemory) {
    this.#memory = memory;
  }

  /** The module's fuel. Set after instantiation. */
  set fuel(fuel: GuestFuel) {
    this.#fuel = fuel;
  }

  /** Resolves a module's imports. @throws ModuleError if the host does not provide one of them */
  importsOf(module: CompiledModule): ModuleImports {
    const imports: Record<string, Record<string, HostFunction>> = {};
    for (const { module: from, name, kind } of WebAssembly.Module.imports(module)) {
      const known = Object.hasOwn(this.#own, from) ? this.#own[from] : undefined;
      const found = known !== undefined && Object.hasOwn(known, name) ? known[name] : undefined;
      const use = from === "wasi_snapshot_preview1" ? (found ?? notSupported) : found;
      if (kind !== "function" || use === undefined) {
        const available = Object.keys(known ?? {});
        const names =
          available.length > 0 ? `available: ${available.join(", ")}` : `it may import from ${this.#modules()}`;
        throw new ModuleError(`imports the ${kind} ${from}.${name}, which the host does not provide; ${names}`);
      }
      (imports[from] ??= {})[name] = (...parameters) => {
        this.#charge(callUnits);
        return use(...parameters);
      };
    }
    return imports;
  }

  /** Logs the standard error of a call as one entry. Call after each call into the module. */
  flush(): void {
    if (this.#errorText === "") return;
    if (this.#errorText.trim() !== "") this.#log(2, this.#errorText.slice(0, errorCharactersMax), "stderr");
    this.#errorText = "";
  }

  /** Host code is not metered, so calls are charged here. If the fuel runs out, the module traps at its next check. */
  #charge(units: number): void {
    if (this.#fuel !== null) this.#fuel.value -= BigInt(units);
  }

  #modules(): string {
    return Object.keys(this.#own).join(", ");
  }

  get #view(): DataView {
    assert(this.#memory !== null, "the memory must be set before the module runs");
    return this.#memory.now.view;
  }

  #text(at: number, bytes: number): string {
    const { buffer } = this.#view;
    return Buffer.from(buffer, at >>> 0, Math.min(bytes >>> 0, lineBytesMax)).toString("utf8");
  }

  /** Reads an AssemblyScript string: UTF-16, preceded by its length in bytes. */
  #utf16Text(at: number): string {
    if (at === 0) return "";
    const view = this.#view;
    const bytes = Math.min(view.getUint32((at >>> 0) - 4, true), lineBytesMax * 2) & ~1;
    return Buffer.from(view.buffer, at >>> 0, bytes).toString("utf16le");
  }

  #log(level: number, text: string, stream: "log" | "stderr" = "log"): void {
    if (this.tape.isReplaying) return;
    const minute = Math.floor(this.#services.clock.now() / 60_000);
    if (minute !== this.#minute) {
      this.#minute = minute;
      this.#lines = 0;
    }
    if (++this.#lines > logLinesMax) return;
    const { logger, logFields } = this.#services;
    // Runtimes write panics to standard error, and a panic may quote the payload.
    if (stream === "stderr")
      logger.warn("guest: wrote to standard error", { ...logFields, restrictedDetail: text.trimEnd() });
    else logger[levels[level] ?? "info"](`guest: ${text.trimEnd()}`, logFields);
  }

  #wasi(): Readonly<Record<string, HostFunction>> {
    const { clock, random } = this.#services;
    const nothing = (count: number, size: number): number => {
      const view = this.#view;
      view.setUint32(count >>> 0, 0, true);
      view.setUint32(size >>> 0, 0, true);
      return Errno.success;
    };
    return {
      clock_time_get: (id: number, _precision: bigint, at: number) => {
        const milliseconds = this.tape.pass(id === 0 ? clock.wallTime() : clock.now());
        this.#view.setBigUint64(at >>> 0, BigInt(Math.round(milliseconds * 1000)) * 1000n, true);
        return Errno.success;
      },
      clock_res_get: (_id: number, at: number) => {
        this.#view.setBigUint64(at >>> 0, 1000n, true);
        return Errno.success;
      },
      random_get: (at: number, bytes: number) => {
        if (bytes >>> 0 > randomBytesMax) return Errno.invalid;
        this.#charge(bytes);
        const target = new Uint8Array(this.#view.buffer, at >>> 0, bytes >>> 0);
        for (let index = 0; index < target.length; index++) target[index] = this.tape.pass(random.below(256));
        return Errno.success;
      },
      fd_write: (descriptor: number, pieces: number, count: number, written: number) => {
        if (descriptor !== 1 && descriptor !== 2) return Errno.badDescriptor;
        return this.#write(descriptor, pieces, count, written);
      },
      args_sizes_get: nothing,
      args_get: () => Errno.success,
      environ_sizes_get: nothing,
      environ_get: () => Errno.success,
      sched_yield: () => Errno.success,
      // This tells a C library that there are no preopened directories. Any other error would abort the module.
      fd_prestat_get: () => Errno.badDescriptor,
      proc_exit: (code: number) => {
        throw withSummary(new Error(`exited with code ${code}`));
      },
    };
  }

  #write(descriptor: number, pieces: number, count: number, written: number): number {
    const view = this.#view;
    let total = 0;
    let text = "";
    for (let index = 0; index < Math.min(count >>> 0, 16); index++) {
      const at = (pieces >>> 0) + index * 8;
      const bytes = view.getUint32(at + 4, true);
      text += this.#text(view.getUint32(at, true), bytes);
      total += bytes;
    }
    if (descriptor === 1 && text.trim() !== "") this.#log(1, text);
    if (descriptor === 2 && this.#errorText.length < errorCharactersMax) this.#errorText += text;
    view.setUint32(written >>> 0, total, true);
    return Errno.success;
  }
}

/** The import name that AssemblyScript uses for a method of a JavaScript global. */
function nameOf(object: string, name: string): string {
  return `${object}.${name}`;
}

function notSupported(): number {
  return Errno.notSupported;
}

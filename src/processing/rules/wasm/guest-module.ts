import { errorDetail, silentLogger, systemClock, unpredictableRandom } from "../../../foundation/base/mod.ts";
import { HostFunctions } from "./host-functions.ts";
import { meterModule } from "./meter-module.ts";
import type { ModuleLimits } from "./module-limits.ts";
import { ModuleError } from "./wasm-bytes.ts";
import { type CompiledModule, WebAssembly } from "./web-assembly.ts";

/** Maximum module size. A Go module with its runtime is about 3 MB. */
export const moduleBytesMax: number = 64 * 1024 * 1024;

/** A validated, compiled module, which any number of instances can share. */
export interface GuestModule {
  readonly module: CompiledModule;
  readonly limits: ModuleLimits;
  /** True if a started instance can be captured as an image, provided that it has not changed a table. */
  readonly hasImage: boolean;
  /** How many functions {@link Guest.warmUp} calls. */
  readonly warmUpCount: number;
  readonly memoryPagesMax: number;
  /** The contents of the data file, which each instance loads at its start. */
  readonly data?: Uint8Array | undefined;
}

/**
 * Validates a module, instruments it with its limits, and compiles it.
 * @throws ModuleError if the module is invalid or unsupported
 */
export function compileGuest(bytes: Uint8Array, limits: ModuleLimits): GuestModule {
  if (bytes.length > moduleBytesMax) throw new ModuleError(`is larger than ${moduleBytesMax} bytes`);
  // The rewriter assumes a valid module, so V8 validates it first.
  const given = compile(bytes);
  const imports = new HostFunctions({ clock: systemClock, random: unpredictableRandom(), logger: silentLogger });
  imports.importsOf(given);
  const functions = WebAssembly.Module.imports(given).length;
  const { bytes: metered, ...about } = meterModule(bytes, { functions, globals: 0 }, limits);
  return { module: compile(metered), limits, ...about };
}

function compile(bytes: Uint8Array): CompiledModule {
  try {
    return new WebAssembly.Module(bytes);
  } catch (error) {
    const text = errorDetail(error);
    const reason = text.replace(/^WebAssembly\.Module\(\): /u, "");
    const hint = bytes[0] === 0x28 ? "; it looks like the text format: compile it with wat2wasm" : "";
    throw new ModuleError(`is not a valid WebAssembly module: ${reason}${hint}`);
  }
}

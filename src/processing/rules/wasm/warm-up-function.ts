// V8 compiles a WebAssembly function on its first call, which would delay the message that first reaches it. The
// function generated here lets the host call every function of a module once, without running any of its code: it
// sets the fuel to zero first, so the callee traps at the fuel check that the meter puts at its start.
import type { Meter } from "./meter-function.ts";
import type { FunctionType, ValueType } from "./module-types.ts";
import { signed, WasmWriter } from "./wasm-bytes.ts";

/** Larger modules would need too much memory if compiled in full; only a sample message warms them up. */
export const warmedModuleBytesMax: number = 16 * 1024 * 1024;

/** Keeps the generated function well below V8's limit of 7.6 MB per function. */
const bodyBytesMax = 2 * 1024 * 1024;

/** Upper bound for the bytes that select and call one function, without its arguments. */
const callBytes = 16;

/** The instruction that pushes the zero value of each type. */
const zeroOf: Readonly<Record<ValueType, readonly number[]>> = {
  i32: [0x41, 0],
  i64: [0x42, 0],
  f32: [0x43, ...new Uint8Array(4)],
  f64: [0x44, ...new Uint8Array(8)],
  v128: [0xfd, 0x0c, ...new Uint8Array(16)],
  funcref: [0xd0, 0x70],
  externref: [0xd0, 0x6f],
  exnref: [0xd0, 0x69],
};

/** The code of a warm-up function, and how many functions it can call. */
export interface WarmUpFunction {
  /** Has the type `(i32) -> ()`. It takes a number below `count` and always traps. */
  readonly body: WasmWriter;
  readonly count: number;
}

/**
 * Generates the warm-up function of a module.
 * @param functions the type of each function that the module defines
 * @param first the index of the first of these functions
 */
export function warmUpFunction(
  functions: readonly FunctionType[],
  first: number,
  { fuel }: Pick<Meter, "fuel">,
): WarmUpFunction {
  const calls: WasmWriter[] = [];
  let bytes = 0;
  for (const [index, { parameters }] of functions.entries()) {
    const zeros = Uint8Array.from(parameters.flatMap((type) => zeroOf[type]));
    bytes += zeros.length + callBytes;
    if (bytes > bodyBytesMax) break;
    // call, unreachable: the second instruction discards the results.
    const call = new WasmWriter().bytes(zeros).raw(0x10);
    calls.push(call.u32(first + index).raw(0x00));
  }
  // No locals; i64.const 0, global.set.
  const body = new WasmWriter().raw(0, 0x42, 0, 0x24).u32(fuel);
  writeSearch(body, calls, 0, calls.length);
  return { body: body.raw(0x0b), count: calls.length };
}

/** Writes a binary search over `calls[start..end)` for the call that the function's parameter selects. */
function writeSearch(body: WasmWriter, calls: readonly WasmWriter[], start: number, end: number): void {
  if (end - start <= 1) {
    body.append(calls[start] ?? new WasmWriter());
    return;
  }
  const middle = (start + end) >>> 1;
  // local.get 0, i32.const, i32.lt_u, if. Every branch traps, so no else is needed.
  body.raw(0x20, 0, 0x41, ...signed(middle), 0x49, 0x04, 0x40);
  writeSearch(body, calls, start, middle);
  body.raw(0x0b);
  writeSearch(body, calls, middle, end);
}

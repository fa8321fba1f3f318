// ONNX Runtime creates its WebAssembly memory with a maximum of 4 GiB, and has no option for a lower maximum. The
// `resourceLimits` of a thread do not cover that memory either. So the thread gets its own `WebAssembly.Memory`.
import { type WasmMemory, WebAssembly } from "../wasm/web-assembly.ts";

/** The state of a thread's memory limit. */
export interface MemoryLimit {
  /** True once a memory has been created with the limit. */
  isApplied: boolean;
  readonly megabytes: number;
  /** The number of failed attempts to grow. */
  refusals: number;
}

const pagesPerMegabyte = 16;

/** Limits each WebAssembly memory that this thread creates from now on. Other threads are not affected. */
export function limitMemory(megabytes: number): MemoryLimit {
  const limit = { isApplied: false, megabytes, refusals: 0 };
  const api = WebAssembly as unknown as { Memory: new (descriptor: object) => WasmMemory };
  api.Memory = class extends api.Memory {
    constructor(descriptor: { readonly maximum?: number }) {
      super({ ...descriptor, maximum: Math.min(descriptor.maximum ?? Infinity, megabytes * pagesPerMegabyte) });
      limit.isApplied = true;
    }

    override grow(pages: number): number {
      try {
        return super.grow(pages);
      } catch (error) {
        limit.refusals++;
        throw error;
      }
    }
  };
  return limit;
}

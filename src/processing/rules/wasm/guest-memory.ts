import type { WasmMemory } from "./web-assembly.ts";

/** Views of a module's memory, valid until the memory grows. */
export interface MemoryView {
  readonly view: DataView;
  readonly bytes: Buffer;
}

/** Caches the views of a module's memory, and recreates them only after the memory has grown. */
export class GuestMemory implements MemoryView {
  readonly #memory: WasmMemory;
  view: DataView;
  bytes: Buffer;

  constructor(memory: WasmMemory) {
    this.#memory = memory;
    const { buffer } = memory;
    this.view = new DataView(buffer);
    this.bytes = Buffer.from(buffer);
  }

  /** The current views, valid until the module runs again. */
  get now(): MemoryView {
    // Growing the memory detaches the old buffer. Checking for that is cheaper than reading `memory.buffer`.
    if (this.bytes.length === 0) {
      const { buffer } = this.#memory;
      this.view = new DataView(buffer);
      this.bytes = Buffer.from(buffer);
    }
    return this;
  }
}

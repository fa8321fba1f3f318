import type { Steps } from "../../../foundation/base/mod.ts";
import { globalExport } from "./guest-exports.ts";
import { pageBytes } from "./module-limits.ts";
import type { WasmGlobal, WasmMemory } from "./web-assembly.ts";

/** Unit of scanning and copying: one operating system page. */
const blockBytes = 4096;

/** Blocks copied per step, which takes about 0.2 ms. */
const blocksOfStep = 64;

/**
 * A snapshot of a module's memory and globals after startup. Restoring it is much faster than starting a new instance.
 * Plain data, which may come from another thread.
 */
export interface GuestImage {
  readonly memoryPages: number;
  /** The non-zero blocks of memory, concatenated. */
  readonly blocks: Uint8Array;
  /** The address of each block. */
  readonly addresses: readonly number[];
  readonly globals: readonly (readonly [name: string, value: number | bigint])[];
}

/** The exports that taking and restoring an image need. */
export interface ImageExports {
  readonly memory: WasmMemory;
  readonly [name: string]: unknown;
}

/** The globals that are part of a module's state. */
export function globalsOf(exports: ImageExports): [name: string, global: WasmGlobal][] {
  return Object.entries(exports).filter((entry): entry is [string, WasmGlobal] => entry[0].startsWith(globalExport));
}

export function takeImage(started: ImageExports): GuestImage {
  const memory = Buffer.from(started.memory.buffer);
  const nothing = Buffer.alloc(blockBytes);
  const addresses: number[] = [];
  for (let address = 0; address < memory.length; address += blockBytes) {
    if (!memory.subarray(address, address + blockBytes).equals(nothing)) addresses.push(address);
  }
  const blocks = new Uint8Array(addresses.length * blockBytes);
  for (const [index, address] of addresses.entries()) {
    blocks.set(memory.subarray(address, address + blockBytes), index * blockBytes);
  }
  const globals = globalsOf(started).map(([name, { value }]) => [name, value] as const);
  return { memoryPages: memory.length / pageBytes, blocks, addresses, globals };
}

/** Blocks touched per step. On a busy virtual machine, each page fault may take 20 µs. */
const freshBlocksOfStep = 8;

/** Prefaults memory by rewriting one byte of each block, beginning at `start`. */
export function* touchMemory(memory: WasmMemory, start: number): Steps<void> {
  for (let address = start; address < memory.buffer.byteLength; address += blockBytes) {
    // Create a new view each time, because the module may have grown its memory between steps.
    const bytes = new Uint8Array(memory.buffer, address, 1);
    bytes[0] = bytes[0] as number;
    if ((address / blockBytes) % freshBlocksOfStep === 0) yield;
  }
}

/** Restores an image into an instance that has not loaded its data or started. */
export function* restoreImage(
  { memoryPages, blocks, addresses, globals }: GuestImage,
  fresh: ImageExports,
): Steps<void> {
  const { memory } = fresh;
  const missing = memoryPages - memory.buffer.byteLength / pageBytes;
  if (missing > 0) memory.grow(missing);
  const bytes = new Uint8Array(memory.buffer);
  for (const [index, address] of addresses.entries()) {
    bytes.set(blocks.subarray(index * blockBytes, (index + 1) * blockBytes), address);
    if (index % blocksOfStep === blocksOfStep - 1) yield;
  }
  for (const [name, value] of globals) (fresh[name] as WasmGlobal).value = value;
}

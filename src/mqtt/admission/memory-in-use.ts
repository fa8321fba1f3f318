// Estimates the memory that the process cannot use for new clients. Resident memory overstates it in two ways: the
// kernel can evict mapped files, and freed memory stays resident until V8 and the allocator return it, which an idle
// process may never do. Judged by resident memory alone, a broker would refuse clients forever after one burst.
import { readFileSync } from "node:fs";
import { getHeapStatistics } from "node:v8";

/** The inputs of {@link MemoryInUse}, in bytes. */
export interface MemoryGauges {
  /** Resident memory that the kernel cannot evict. */
  readonly resident: () => number;
  /** Independent measures of live data. When one falls, that much memory has become reusable. */
  readonly live: readonly (() => number)[];
}

/** Resident memory, minus the memory freed since the process exceeded its limit. */
export class MemoryInUse {
  readonly #gauges: MemoryGauges;
  /** The peak values since the limit was exceeded; null while the process is within it. */
  #peaks: { readonly resident: number; readonly live: readonly number[] } | null = null;

  constructor(gauges: MemoryGauges) {
    this.#gauges = gauges;
  }

  /** Takes a sample. Call it regularly: memory counts as freed only if an earlier sample saw it in use. */
  read(limitBytes: number): number {
    const resident = this.#gauges.resident();
    if (resident <= limitBytes) {
      this.#peaks = null;
      return resident;
    }
    const live = this.#gauges.live.map((gauge) => gauge());
    const before = this.#peaks ?? { resident, live };
    // A process that grows has used up the memory that it freed.
    const growth = Math.max(0, resident - before.resident);
    const peaks = live.map((bytes, index) => Math.max(bytes, (before.live[index] ?? 0) - growth));
    this.#peaks = { resident: before.resident + growth, live: peaks };
    const freed = Math.max(0, ...peaks.map((peak, index) => peak - (live[index] ?? 0)));
    return Math.min(resident, this.#peaks.resident - freed);
  }
}

/** Resident memory without mapped files such as the executable. Without /proc, the whole RSS. */
export function anonymousResidentBytes(): number {
  try {
    const kilobytes = /^RssAnon:\s+(\d+)/m.exec(readFileSync("/proc/self/status", "latin1"))?.[1];
    if (kilobytes !== undefined) return Number(kilobytes) * 1024;
  } catch {
    // Not Linux, or no file descriptor is left.
  }
  return process.memoryUsage.rss();
}

/** Objects and buffers of this thread, including garbage that V8 has not collected yet. */
export function allocatedBytes(): number {
  const { used_heap_size: heap, external_memory: external } = getHeapStatistics();
  return heap + external;
}

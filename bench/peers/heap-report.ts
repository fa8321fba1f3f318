import { getHeapSpaceStatistics, getHeapStatistics } from "node:v8";

// Node.js has no counter of allocated buffers, so add up the growth between samples. A collection hides some of it.
let buffers = process.memoryUsage().arrayBuffers;
let offHeap = 0;
function sampleBuffers(): void {
  const before = buffers;
  buffers = process.memoryUsage().arrayBuffers;
  offHeap += Math.max(0, buffers - before);
}
let sampler: NodeJS.Timeout | null = null;

// Loaded into a broker with --import: answers "heap" with the HeapReport of bench/harness/node-heap.ts.
process.on("message", (message) => {
  if (message === "sample buffers") sampler ??= setInterval(sampleBuffers, 10).unref();
  if (message === "collect garbage") globalThis.gc?.();
  if (message !== "heap") return;
  const { total_allocated_bytes: allocated, used_heap_size: used } = getHeapStatistics();
  let [young, old] = [0, 0];
  for (const { space_name: name, physical_space_size: bytes } of getHeapSpaceStatistics()) {
    if (name.startsWith("new_")) young += bytes;
    else if (name !== "read_only_space") old += bytes;
  }
  process.send?.({ allocated, offHeap, used, young, old });
});
// The channel must not keep a broker alive that wants to end.
process.channel?.unref();

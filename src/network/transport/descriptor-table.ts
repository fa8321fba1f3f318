import { loadAddon, type LoadedAddon } from "./native-addon.ts";

/** Maximum descriptors to preallocate: half a megabyte of kernel memory. */
const descriptorsMax = 1 << 16;

/**
 * Preallocates the kernel's file descriptor table. In a multi-threaded process, each doubling of the table blocks the
 * caller for 10 to 20 ms (`expand_fdtable` waits for RCU), and a burst of thousands of connections causes six
 * doublings. Without the addon this function does nothing, and the first burst pays that cost.
 */
export function preallocateDescriptors(count: number, load: () => LoadedAddon = loadAddon): void {
  load().addon?.growDescriptorTable(Math.min(count, descriptorsMax));
}

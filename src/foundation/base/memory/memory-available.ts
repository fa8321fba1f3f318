import { totalmem } from "node:os";

/** Returns the bytes of memory that the process may use: the container's limit, or the machine's total. */
export function memoryAvailable(): number {
  const allowed = process.constrainedMemory();
  return allowed > 0 && allowed < totalmem() ? allowed : totalmem();
}

/** The size of a buffer or cache: `1 / divisor` of the available memory, but at most `bytesMax`. */
export function memoryFraction(divisor: number, bytesMax: number): number {
  return Math.min(bytesMax, Math.floor(memoryAvailable() / divisor));
}

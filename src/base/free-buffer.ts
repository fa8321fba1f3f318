/** Freeing a smaller buffer costs more than collecting it. */
const freedBytesMin = 4096;

/**
 * Frees a buffer now, which leaves all its views empty. V8 counts dead buffers as old objects, so a thread that drops
 * many buffers and few objects would run a full garbage collection for every few megabytes.
 *
 * Use it only on threads that transfer buffers anyway: the first detached buffer deoptimizes a thread.
 * @param buffer must have no other user, including a pending write
 */
export function freeBuffer(buffer: ArrayBuffer): void {
  if (buffer.byteLength >= freedBytesMin) buffer.transfer(0);
}

/**
 * Returns a function that runs `work`, never concurrently. All calls made during a run share one follow-up run, because
 * the current run may have missed their changes.
 */
export function coalesced(work: () => Promise<void>): () => Promise<void> {
  let last = Promise.resolve();
  /** The queued run. */
  let next: Promise<void> | null = null;
  return () => {
    if (next !== null) return next;
    next = last.then(() => {
      next = null;
      return work();
    });
    // The callers receive the error, which does not affect the next run.
    last = next.catch(() => {});
    return next;
  };
}

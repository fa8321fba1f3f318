/**
 * Milliseconds that the publish hooks may use before other clients are served. A small payload can be expensive, for
 * example if a rule decompresses it, so the number of bytes that were read does not bound the length of a turn.
 */
const budgetMilliseconds = 25;

/** The time that publish hooks have used. New input and postponed input each get one budget per turn. */
export class HookBudget {
  #usedMilliseconds = 0;

  /** True if further messages must wait. */
  get isSpent(): boolean {
    return this.#usedMilliseconds >= budgetMilliseconds;
  }

  use(milliseconds: number): void {
    this.#usedMilliseconds += milliseconds;
  }

  renew(): void {
    this.#usedMilliseconds = 0;
  }
}

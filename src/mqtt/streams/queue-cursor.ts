/** With more offsets to revisit, the cursor moves back instead. */
const revisitsMax = 1024;

/** The offsets at which a queue may have a message for one worker: a range, and single offsets before that range. */
export class QueueCursor {
  from = 0;
  /** Not included in the range. */
  to = 0;
  readonly revisits: Set<number> = new Set();

  get isEmpty(): boolean {
    return this.from >= this.to && this.revisits.size === 0;
  }

  add(offset: number): void {
    if (offset >= this.from) {
      if (this.from >= this.to) this.from = offset;
      this.to = Math.max(this.to, offset + 1);
    } else if (this.revisits.add(offset).size > revisitsMax) {
      this.rewind(offset);
    }
  }

  /** Call if the queue has no message before an offset. */
  skipTo(offset: number): void {
    this.from = Math.max(this.from, offset);
    this.revisits.clear();
  }

  /** Extends the range back to an offset, and over all offsets to revisit. */
  rewind(offset: number): void {
    this.to = Math.max(this.to, this.from);
    this.from = Math.min(this.from, offset, ...this.revisits);
    this.revisits.clear();
  }
}

/** The origin of the message that is currently being delivered. */
export class MessageSource {
  /** The shard that it was published on. */
  shard: number;
  /** The message's position in that shard's `ReorderBuffer`; null if it has not waited there. */
  position: number | null = null;

  constructor(shard: number) {
    this.shard = shard;
  }

  /** Returns true if the message arrived before the record at a position. Infinity stands for a future record. */
  precedes(position: number): boolean {
    return this.position === null ? position === Infinity : this.position < position;
  }
}

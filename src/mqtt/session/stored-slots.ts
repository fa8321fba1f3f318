/** The store's keys for the messages of an {@link Outbox}, parallel to its other arrays. */
export class StoredSlots {
  /** Sequence numbers within the session. They identify stored messages and determine packet identifiers. */
  sequences: number[];
  /** Event log handles; 0 if the message is not stored. */
  handles: number[];
  /** The store's numbers for the message bodies. */
  bodies: number[];

  constructor(slots: number) {
    this.sequences = new Array<number>(slots).fill(0);
    this.handles = new Array<number>(slots).fill(0);
    this.bodies = new Array<number>(slots).fill(0);
  }

  set(slot: number, { sequence, handle, body }: StoredName): void {
    this.sequences[slot] = sequence;
    this.handles[slot] = handle;
    this.bodies[slot] = body;
  }

  /** Copies one slot from another instance. */
  copy(to: number, from: StoredSlots, at: number): void {
    this.sequences[to] = from.sequences[at] as number;
    this.handles[to] = from.handles[at] as number;
    this.bodies[to] = from.bodies[at] as number;
  }
}

/** The store's keys for one message. */
export interface StoredName {
  sequence: number;
  handle: number;
  body: number;
}

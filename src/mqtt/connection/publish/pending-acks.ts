import { PacketType } from "../../../foundation/protocol/mod.ts";

/** An acknowledgement that waits for a commit. */
export interface PendingAck {
  readonly ticket: number;
  readonly type: PacketType;
  readonly packetId: number;
  readonly reasonCode: number;
  /** Writes the response; null for a plain acknowledgement. */
  readonly write: (() => void) | null;
  /** The next entry in {@link PendingAcks}. */
  next: PendingAck | null;
}

/**
 * An acknowledgement without properties. It is not an object literal, because V8 allocates all later objects of a
 * literal in the old generation if the first ones survive a collection, as they do during a slow commit.
 */
export class PlainAck implements PendingAck {
  readonly ticket: number;
  readonly type: PacketType;
  readonly packetId: number;
  readonly reasonCode: number;
  readonly write: null = null;
  next: PendingAck | null = null;

  constructor(ticket: number, type: PacketType, packetId: number, reasonCode: number) {
    this.ticket = ticket;
    this.type = type;
    this.packetId = packetId;
    this.reasonCode = reasonCode;
  }
}

/** Number of entries (about 1 MB) at which reading from the client pauses. */
const waitingMax = 16_384;

/**
 * A connection's acknowledgements that wait for the journal, in the order of the received packets [MQTT-4.6.0-2]
 * [MQTT-4.6.0-3]. This is a linked list because most clients have one entry at a time, and V8 would allocate 17 slots
 * for an array.
 */
export class PendingAcks {
  /** The turn's time at which the first entry was added, or an entry was last sent. */
  progressAt = 0;
  #first: PendingAck | null = null;
  #last: PendingAck | null = null;
  #size = 0;
  #pubacks = 0;
  #subacks = 0;
  #pubrels = 0;

  /** Number of pending PUBACKs, which count towards the Receive Maximum. */
  get pubacks(): number {
    return this.#pubacks;
  }

  /** Number of pending SUBACKs, which must precede their retained messages. */
  get subacks(): number {
    return this.#subacks;
  }

  get size(): number {
    return this.#size;
  }

  /** True while the queue is at its limit because the store is slower than the client. */
  get isFull(): boolean {
    return this.#size >= waitingMax;
  }

  add(ack: PendingAck): void {
    if (this.#last === null) this.#first = ack;
    else this.#last.next = ack;
    this.#last = ack;
    this.#size++;
    if (ack.type === PacketType.puback) this.#pubacks++;
    if (ack.type === PacketType.suback) this.#subacks++;
    if (ack.type === PacketType.pubrel) this.#pubrels++;
  }

  /** Removes and returns the first entry if its ticket is committed. */
  take(committed: number): PendingAck | null {
    if (this.#pubrels > 0 && this.#first?.ticket === Infinity) this.#advancePubrel(committed);
    const ack = this.#first;
    if (ack === null || ack.ticket > committed) return null;
    this.#first = ack.next;
    if (this.#first === null) this.#last = null;
    // Otherwise a list that is never empty keeps removed entries alive until the next major garbage collection.
    ack.next = null;
    this.#size--;
    if (ack.type === PacketType.puback) this.#pubacks--;
    if (ack.type === PacketType.suback) this.#subacks--;
    if (ack.type === PacketType.pubrel) this.#pubrels--;
    return ack;
  }

  /**
   * Returns true if a response need not wait for the entries. The PUBACK of an unstored message waits for subscribers,
   * which may include this client, and its window may stay full until it gets a PUBREL.
   */
  isPassedBy({ type }: PendingAck): boolean {
    return type === PacketType.pubrel && this.#pubrels === 0 && this.#first?.ticket === Infinity;
  }

  /** Moves the first PUBREL to the front if it is committed; see {@link isPassedBy}. */
  #advancePubrel(committed: number): void {
    let before = this.#first as PendingAck;
    while (before.next !== null && before.next.type !== PacketType.pubrel) before = before.next;
    const pubrel = before.next;
    if (pubrel === null || pubrel.ticket > committed) return;
    before.next = pubrel.next;
    if (this.#last === pubrel) this.#last = before;
    pubrel.next = this.#first;
    this.#first = pubrel;
  }
}

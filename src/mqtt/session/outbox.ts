import { assert } from "../../foundation/base/mod.ts";
import { ProtocolError, type Qos, ReasonCode } from "../../foundation/protocol/mod.ts";
import type { DeliveryOptions } from "../router/mod.ts";
import { type KeptMessage, messageMemoryBytes, type Publication } from "../../storage/store/mod.ts";
import type { ClientWriter } from "./client-writer.ts";
import { type StoredName, StoredSlots } from "./stored-slots.ts";
import type { SavedMessage } from "./session-state.ts";

/** The state of an outgoing message (MQTT 5.0 sections 4.3.2, 4.3.3). */
export const OutState = {
  /** Acknowledged or dropped. The slot can be reused once all slots before it are done too. */
  done: 0,
  /** Not sent yet, and without a packet identifier. */
  queued: 1,
  /** QoS 1, sent. */
  awaitsPuback: 2,
  /** QoS 2, sent. */
  awaitsPubrec: 3,
  /** QoS 2, received by the client. PUBREL is sent, again if necessary, but never the PUBLISH [MQTT-4.3.3-6]. */
  awaitsPubcomp: 4,
} as const;

/** One of {@link OutState}'s values. */
export type OutState = (typeof OutState)[keyof typeof OutState];

const initialSlots = 4;
const packetIdMax = 0xffff;

// Four properties of a message are packed into one number. With thousands of clients, their outboxes are not in the CPU
// cache, and each further array would cost every delivery more memory accesses.
//
//     bits  0..15  packet identifier    16..18  OutState    19, 20  QoS    21  RETAIN
const stateShift = 16;
const qosShift = 19;
const retainBit = 1 << 21;

function wordOf(packetId: number, state: OutState, qos: Qos, retain: boolean): number {
  return packetId | (state << stateShift) | (qos << qosShift) | (retain ? retainBit : 0);
}

/**
 * One client's messages, in sending order: first those in flight, then the queued ones. QoS 0 messages are only queued.
 *
 *     position   head            sentEnd     idEnd           tail
 *                 | 2 | 0 | 4 | 3 | 2 | 0 | 3 | 1 | 1 | 1 | 1 |
 *                  in flight       to be sent   queued
 *                                  again
 *
 * A ring of parallel arrays, so that a delivery allocates nothing. A *position* only grows; its slot in the arrays is
 * `position & mask`. Packet identifiers are assigned consecutively, so the position of an acknowledged message follows
 * from its identifier. If there are gaps, a table from identifier to position is used until the ring is empty. When the
 * client reconnects, everything in flight has to be sent again, in the same order and with the same identifiers
 * [MQTT-4.4.0-1].
 *
 * Messages of a stored session have sequence numbers, from which their identifiers are derived, so these are the same
 * after a restart. A message that is dropped without being sent then leaves a gap in the identifiers.
 */
export class Outbox {
  #mask = initialSlots - 1;
  /** Packet identifier, state, QoS and RETAIN in one number: {@link wordOf}. */
  #words: number[] = [0, 0, 0, 0];
  #publications: (KeptMessage | null)[] = [null, null, null, null];
  #options: (DeliveryOptions | null)[] = [null, null, null, null];
  /** Position of the oldest message that is not done. */
  #head = 0;
  /** End of the messages that were sent on this connection. */
  #sentEnd = 0;
  /** End of the messages that have a packet identifier. */
  #idEnd = 0;
  /** End of all messages. */
  #tail = 0;
  #nextPacketId = 1;
  #inflight = 0;
  #inflightQos2 = 0;
  #waiting = 0;
  #shared = 0;
  #queuedBytes = 0;
  #sentBytes = 0;
  /** Positions by identifier; null while identifiers have no gaps. */
  #byId: Map<number, number> | null = null;
  /** Null if the session is not stored. */
  #stored: StoredSlots | null = null;
  /** How the store identifies the next message that is added; set by the caller if the session is stored. */
  readonly name: StoredName = { sequence: 0, handle: 0, body: 0 };
  /** The ordinals of a session that is not stored; null until one is needed. See {@link ordinal}. */
  #ordinals: { values: number[]; last: number } | null = null;
  /** The arrival numbers of unsent messages; null until a message has one. See `SendOrder`. */
  #arrivals: number[] | null = null;

  /** @param named true if the session is stored, so that {@link name} applies */
  constructor(named = false) {
    if (named) this.#stored = new StoredSlots(this.#mask + 1);
  }

  /** Number of messages sent on this connection whose exchange is not complete. */
  get inflight(): number {
    return this.#inflight;
  }

  /** Number of further messages that may be in flight. At its QoS 2 limit, mosquitto discards QoS 1 messages too. */
  room({ sendQuota, qos2Quota = 0xffff }: ClientWriter): number {
    return this.#inflightQos2 < qos2Quota ? sendQuota - this.#inflight : 0;
  }

  /** Number of messages of shared groups, sent or not. */
  get shared(): number {
    return this.#shared;
  }

  /** Number of messages still to be sent, for the first time or again. */
  get queued(): number {
    return this.#waiting;
  }

  /** Total `Publication.queuedBytes` of the messages that have never been sent. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Total `Publication.keptBytes` of the sent messages that are kept until they are acknowledged. */
  get sentBytes(): number {
    return this.#sentBytes;
  }

  /** Memory of the messages still to be sent. */
  get memoryBytes(): number {
    return this.#queuedBytes + this.#waiting * messageMemoryBytes;
  }

  /** Adds a message that is sent immediately, and returns its packet identifier. The queue has to be empty. */
  begin(publication: KeptMessage | null, options: DeliveryOptions, qos: Qos, retain: boolean): number {
    assert(this.#waiting === 0, "a message must not overtake queued messages");
    // Reading `next` passes the slots of removed messages.
    if (this.#idEnd !== this.#tail) assert(this.next < 0, "only removed messages may lack an identifier");
    const slot = this.#push(publication, options, qos, retain);
    this.#sentEnd = this.#tail;
    return this.#assign(slot, qos);
  }

  /** Adds a message to the end of the queue. */
  enqueue(publication: Publication, options: DeliveryOptions, qos: Qos, retain: boolean): void {
    const slot = this.#push(publication, options, qos, retain);
    this.#setState(slot, OutState.queued);
    this.#queuedBytes += publication.queuedBytes(options.identifiers);
    this.#waiting++;
  }

  /** Adds a message before the unsent message with the ordinal `passed`. Earlier messages get new positions. */
  insert(
    passed: number,
    publication: Publication,
    options: DeliveryOptions,
    as: { qos: Qos; retain: boolean; arrival: number },
  ): void {
    if (this.#tail - this.#head > this.#mask) this.#makeRoom();
    const position = this.positionOf(passed);
    this.enqueue(publication, options, as.qos, as.retain);
    this.arrived(as.arrival);
    const mask = this.#mask;
    const stored = this.#stored === null ? [] : [this.#stored.sequences, this.#stored.handles, this.#stored.bodies];
    // Ordinals must not decrease along the unsent messages.
    if (this.#ordinals !== null) this.#ordinals.values[this.last & mask] = this.ordinalBefore(position);
    const columns = [this.#words, this.#publications, this.#options, this.#arrivals, this.#ordinals?.values, ...stored];
    for (const column of columns as (unknown[] | null | undefined)[]) {
      if (column === null || column === undefined) continue;
      const moved = column[this.last & mask];
      if (typeof moved === "object") column[this.last & mask] = null;
      // The messages in flight are fewer than the queued messages, so they move.
      for (let at = this.#head; at < position; at++) column[(at - 1) & mask] = column[at & mask];
      column[(position - 1) & mask] = moved;
    }
    // One turn of the ring keeps the positions from becoming negative.
    const shift = this.#head === 0 ? mask : -1;
    this.#head += shift;
    this.#sentEnd += shift;
    this.#idEnd += shift;
    this.#tail += shift;
    if (this.#byId !== null) this.#makeTable();
  }

  /** Returns the ordinal in the slot before `position`; 0 if no slot of an unsent message precedes it. */
  ordinalBefore(position: number): number {
    return position > this.#idEnd ? this.ordinal(position - 1) : 0;
  }

  /** The arrival number of a message; 0 if it was sent before. */
  arrival(position: number): number {
    return this.state(position) === OutState.queued ? (this.#arrivals?.[position & this.#mask] ?? 0) : 0;
  }

  /** Sets the arrival number of the last message. */
  arrived(arrival: number): void {
    (this.#arrivals ??= this.#words.map(() => 0))[this.last & this.#mask] = arrival;
  }

  /**
   * Adds a message that was sent before the process started, and has to be sent again. Has to be called before any
   * message is queued. Without a publication, only PUBREL is sent.
   */
  resume(publication: Publication | null, subscription: DeliveryOptions, qos: Qos, retain: boolean): void {
    assert(this.#idEnd === this.#tail, "resumed messages must precede unsent messages");
    const slot = this.#push(publication, subscription, qos, retain);
    const sent = qos === 1 ? OutState.awaitsPuback : OutState.awaitsPubrec;
    this.#giveId(slot, this.#tail - 1);
    this.#setState(slot, publication === null ? OutState.awaitsPubcomp : sent);
    this.#idEnd = this.#tail;
    this.#waiting++;
    this.#sentBytes += this.#keptBytesAt(slot);
  }

  /** The client has reconnected: everything in flight has to be sent again, in order and before queued messages. */
  rewind(): void {
    this.#waiting += this.#inflight;
    this.#inflight = 0;
    this.#inflightQos2 = 0;
    this.#sentEnd = this.#head;
  }

  /** Position of the next message to send, or -1. Its state is `queued` if it has never been sent. */
  get next(): number {
    while (this.#sentEnd < this.#tail && this.state(this.#sentEnd) === OutState.done) this.#sentEnd++;
    const hasGap = this.#sentEnd > this.#idEnd;
    if (hasGap) this.#idEnd = this.#sentEnd;
    // Removed messages at the head have no packet identifier from which others could be derived.
    while (this.#head < this.#sentEnd && this.state(this.#head) === OutState.done) this.#head++;
    if (hasGap && this.#head !== this.#idEnd && this.#byId === null) this.#makeTable();
    return this.#sentEnd < this.#tail ? this.#sentEnd : -1;
  }

  /**
   * Marks the next message as sent, and returns its packet identifier.
   * @param keep true to keep its publication, which may have to be sent again
   */
  sendNext(keep: boolean): number {
    const position = this.#takeNext();
    const slot = position & this.#mask;
    if (this.state(position) !== OutState.queued) {
      this.#countInflight(slot, 1);
      return this.packetId(position);
    }
    this.#queuedBytes -= this.#bytesAt(slot);
    if (!keep) this.#publications[slot] = null;
    return this.#assign(slot, this.qos(position));
  }

  /** Drops the next message, which has never been sent, for example because it has expired. */
  dropNext(): void {
    const slot = this.#takeNext() & this.#mask;
    assert(this.state(slot) === OutState.queued, "only unsent messages can be dropped");
    this.#queuedBytes -= this.#bytesAt(slot);
    this.#free(slot);
    this.#idEnd = this.#sentEnd;
    this.#advance();
    // The drop leaves a gap, so positions can no longer be derived from packet identifiers.
    if (this.#head !== this.#idEnd && this.#byId === null) this.#makeTable();
  }

  /** Position of the message that was added last. */
  get last(): number {
    return this.#tail - 1;
  }

  /** A number that grows along the outbox and, unlike a position, never changes: the sequence of a stored session. */
  ordinal(position: number): number {
    return (this.#stored?.sequences ?? this.#numbered().values)[position & this.#mask] as number;
  }

  /** The highest {@link ordinal} so far. Only for a session that is not stored. */
  get lastOrdinal(): number {
    return this.#numbered().last;
  }

  #numbered(): { values: number[]; last: number } {
    return (this.#ordinals ??= {
      values: this.#words.map((_, slot) => ((slot - this.#head) & this.#mask) + 1),
      last: this.#tail - this.#head,
    });
  }

  /** Returns the first position without a packet identifier whose ordinal is at least `ordinal`. */
  seek(ordinal: number): number {
    let low = this.#idEnd;
    for (let high = this.#tail; low < high;) {
      const middle = low + ((high - low) >>> 1);
      if (this.ordinal(middle) < ordinal) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Returns the position of the unsent message with this ordinal. */
  positionOf(ordinal: number): number {
    const position = this.seek(ordinal);
    assert(position < this.#tail && this.ordinal(position) === ordinal, "the message must be in the outbox");
    return position;
  }

  /** Puts another message in the place of a message that has never been sent. */
  replace(
    position: number,
    publication: Publication,
    options: DeliveryOptions,
    as: { qos: Qos; retain: boolean },
  ): void {
    const slot = position & this.#mask;
    assert(this.state(slot) === OutState.queued, "only unsent messages can be replaced");
    this.#queuedBytes += publication.queuedBytes(options.identifiers) - this.#bytesAt(slot);
    this.#publications[slot] = publication;
    this.#options[slot] = options;
    this.#words[slot] = wordOf(0, OutState.queued, as.qos, as.retain);
    this.#stored?.set(slot, this.name);
  }

  /** Removes a message that has never been sent. The other messages keep their positions. */
  remove(position: number): void {
    const slot = position & this.#mask;
    assert(this.state(slot) === OutState.queued, "only unsent messages can be removed");
    this.#queuedBytes -= this.#bytesAt(slot);
    this.#waiting--;
    this.#free(slot);
    // A queue that has expired must not keep its large ring.
    if (this.#waiting === 0 && this.next < 0) this.#advance();
  }

  /** Position of the message with this packet identifier, or -1. */
  find(packetId: number): number {
    if (this.#head === this.#idEnd) return -1;
    if (this.#byId !== null) return this.#byId.get(packetId) ?? -1;
    const oldest = this.packetId(this.#head);
    const distance = packetId >= oldest ? packetId - oldest : packetId + packetIdMax - oldest;
    const guess = this.#head + distance;
    return guess < this.#idEnd && this.#has(guess, packetId) ? guess : -1;
  }

  /**
   * Position of the message that the client acknowledges, or -1 if there is none.
   * @param first the lowest state in which this acknowledgement is valid
   * @param last the highest such state
   * @throws ProtocolError 0x82 if the acknowledgement type does not match the message [MQTT-4.8.0-1 of 3.1.1]
   */
  findAcknowledged(packetId: number, first: OutState, last: OutState = first): number {
    const position = this.find(packetId);
    if (position < 0) return -1;
    const state = this.state(position);
    if (state >= first && state <= last) return position;
    throw new ProtocolError(
      ReasonCode.protocolError,
      "MQTT-4.13.1-1",
      "unexpected acknowledgement type for this packet identifier",
    );
  }

  /** Returns true if a message in flight has the packet identifier that follows from this message's sequence. */
  isIdTaken(position: number): boolean {
    return this.#stored !== null && this.find(idOf(this.sequence(position))) >= 0;
  }

  /** Sequence number of the last message; 0 if there is none. */
  get lastSequence(): number {
    return this.#head === this.#tail ? 0 : this.sequence(this.#tail - 1);
  }

  /** Sequence number of a message; 0 if the session is not stored. */
  sequence(position: number): number {
    return this.#stored?.sequences[position & this.#mask] ?? 0;
  }

  /** The event log's handle of a message; 0 if the message is not stored. */
  handle(position: number): number {
    return this.#stored?.handles[position & this.#mask] ?? 0;
  }

  /** The store's number for the body of a message. */
  body(position: number): number {
    return this.#stored?.bodies[position & this.#mask] ?? 0;
  }

  state(position: number): OutState {
    return (((this.#words[position & this.#mask] as number) >> stateShift) & 7) as OutState;
  }

  packetId(position: number): number {
    return (this.#words[position & this.#mask] as number) & packetIdMax;
  }

  publication(position: number): Publication | null {
    return this.#publications[position & this.#mask]?.keep() ?? null;
  }

  subscription(position: number): DeliveryOptions {
    return this.#options[position & this.#mask] as DeliveryOptions;
  }

  qos(position: number): Qos {
    return (((this.#words[position & this.#mask] as number) >> qosShift) & 3) as Qos;
  }

  retain(position: number): boolean {
    return ((this.#words[position & this.#mask] as number) & retainBit) !== 0;
  }

  /** The client has received the QoS 2 message, so only PUBREL and PUBCOMP remain. */
  received(position: number): void {
    const slot = position & this.#mask;
    this.#setState(slot, OutState.awaitsPubcomp);
    this.#sentBytes -= this.#keptBytesAt(slot);
    this.#publications[slot] = null;
    if (this.#stored !== null) this.#stored.bodies[slot] = 0;
  }

  /** Completes the exchange of a message, and releases its packet identifier. */
  finish(position: number): void {
    this.#byId?.delete(this.packetId(position));
    this.#sentBytes -= this.#keptBytesAt(position & this.#mask);
    this.#free(position & this.#mask);
    // After a reconnect, a client may acknowledge a message that it had received before, before it is sent again.
    if (position < this.#sentEnd) this.#countInflight(position, -1);
    else this.#waiting--;
    this.#advance();
  }

  /** Removes all messages for which `wanted` is true, and returns them in order, to be sent to other subscribers. */
  extract(wanted: (position: number) => boolean): ExtractedMessage[] {
    const taken: ExtractedMessage[] = [];
    const kept: number[] = [];
    for (let position = this.#head; position < this.#tail; position++) {
      const state = this.state(position);
      if (state === OutState.done) continue;
      const message = this.#publications[position & this.#mask] ?? null;
      if (message === null || state === OutState.awaitsPubcomp || !wanted(position)) {
        kept.push(position);
        continue;
      }
      if (this.subscription(position).group !== null) this.#shared--;
      taken.push({ publication: message.keep(), subscription: this.subscription(position) });
      if (state === OutState.queued) this.#queuedBytes -= this.#bytesAt(position & this.#mask);
      else this.#sentBytes -= message.keptBytes;
      if (position < this.#sentEnd) this.#countInflight(position, -1);
      else this.#waiting--;
    }
    if (taken.length > 0) this.#rebuild(kept, this.#mask + 1);
    return taken;
  }

  /**
   * Removes stored messages from the end until only `kept` are left, to save memory. The client has to be offline.
   * @returns the number of removed messages, and the total of their `Publication.queuedBytes`
   */
  evict(kept: number): { count: number; bytes: number } {
    assert(this.#inflight === 0, "cannot evict while messages are in flight");
    let count = 0;
    let bytes = 0;
    for (; this.#tail - this.#head > kept; this.#tail--) {
      const position = this.#tail - 1;
      const slot = position & this.#mask;
      if (this.state(slot) !== OutState.done) {
        if (this.handle(position) === 0) break;
        count++;
        const size = this.#bytesAt(slot);
        if (this.state(slot) === OutState.queued) this.#queuedBytes -= size;
        else this.#sentBytes -= this.#keptBytesAt(slot);
        bytes += size;
        this.#byId?.delete(this.packetId(position));
        this.#free(slot);
      }
      this.#idEnd = Math.min(this.#idEnd, position);
    }
    this.#waiting -= count;
    this.#advance();
    return { count, bytes };
  }

  /** Copies a message that stays long, so that it does not keep the buffer of its neighbors alive. */
  unshare(position: number): void {
    this.#publications[position & this.#mask] = this.publication(position)?.copy() ?? null;
  }

  /** The packet identifier for the next message, unless it is still in use. */
  get nextPacketId(): number {
    return this.#nextPacketId;
  }

  /** Visits all messages that are not done, in sending order. */
  forEach(visit: (position: number) => void): void {
    for (let position = this.#head; position < this.#tail; position++) {
      if (this.state(position) !== OutState.done) visit(position);
    }
  }

  /** Adds a message from another outbox, with its state, as if the client had reconnected. */
  restore(message: SavedMessage, options: DeliveryOptions): void {
    const { publication, qos, retain, state, packetId } = message;
    const slot = this.#push(publication, options, qos, retain);
    this.#words[slot] = wordOf(packetId, state, qos, retain);
    this.#waiting++;
    if (state === OutState.queued) {
      this.#queuedBytes += this.#bytesAt(slot);
      return;
    }
    this.#sentBytes += this.#keptBytesAt(slot);
    this.#idEnd = this.#tail;
  }

  /** Has to be called after the last {@link restore}. */
  endRestore(nextPacketId: number): void {
    this.#nextPacketId = nextPacketId;
    // A table that was created while the ring grew lacks the messages added since.
    if (this.#isRegular()) this.#byId = null;
    else this.#makeTable();
  }

  #push(publication: KeptMessage | null, options: DeliveryOptions, qos: Qos, retain: boolean): number {
    if (this.#tail - this.#head > this.#mask) this.#makeRoom();
    const slot = this.#tail & this.#mask;
    this.#tail++;
    if (options.group !== null) this.#shared++;
    this.#publications[slot] = publication;
    this.#options[slot] = options;
    this.#words[slot] = wordOf(0, OutState.done, qos, retain);
    if (this.#stored !== null) this.#stored.set(slot, this.name);
    else if (this.#ordinals !== null) this.#ordinals.values[slot] = ++this.#ordinals.last;
    return slot;
  }

  #assign(slot: number, qos: number): number {
    const packetId = this.#giveId(slot, this.#sentEnd - 1);
    this.#setState(slot, qos === 1 ? OutState.awaitsPuback : OutState.awaitsPubrec);
    this.#idEnd = this.#sentEnd;
    this.#countInflight(slot, 1);
    this.#sentBytes += this.#keptBytesAt(slot);
    return packetId;
  }

  #countInflight(position: number, change: 1 | -1): void {
    this.#inflight += change;
    if (this.qos(position) === 2) this.#inflightQos2 += change;
  }

  /** Assigns a packet identifier to the message at `position`, the first that has none. */
  #giveId(slot: number, position: number): number {
    const wanted = this.#stored === null ? this.#nextPacketId : idOf(this.#stored.sequences[slot] as number);
    let packetId = wanted;
    // [MQTT-2.2.1-4] After 65,535 messages an identifier may still be in use by an unacknowledged message.
    while (this.find(packetId) >= 0) packetId = idAfter(packetId);
    if (this.#byId === null && (packetId !== wanted || !this.#follows(packetId, position))) this.#makeTable();
    this.#nextPacketId = idAfter(packetId);
    this.#byId?.set(packetId, position);
    this.#words[slot] = ((this.#words[slot] as number) & ~packetIdMax) | packetId;
    return packetId;
  }

  /** True if the identifier is as far from the oldest one as their positions are apart. */
  #follows(packetId: number, position: number): boolean {
    if (this.#stored === null || this.#head === this.#idEnd) return true;
    return idOf(this.packetId(this.#head) + position - this.#head) === packetId;
  }

  #takeNext(): number {
    const position = this.next;
    assert(position >= 0, "no message is queued");
    this.#sentEnd++;
    this.#waiting--;
    return position;
  }

  #bytesAt(slot: number): number {
    return this.publication(slot)?.queuedBytes((this.#options[slot] as DeliveryOptions).identifiers) ?? 0;
  }

  #keptBytesAt(slot: number): number {
    return this.#publications[slot]?.keptBytes ?? 0;
  }

  #has(position: number, packetId: number): boolean {
    return this.packetId(position) === packetId && this.state(position) !== OutState.done;
  }

  #setState(slot: number, state: OutState): void {
    this.#words[slot] = ((this.#words[slot] as number) & ~(7 << stateShift)) | (state << stateShift);
  }

  #free(slot: number): void {
    if ((this.#options[slot]?.group ?? null) !== null) this.#shared--;
    this.#setState(slot, OutState.done);
    this.#publications[slot] = null;
    this.#options[slot] = null;
  }

  #advance(): void {
    while (this.#head < this.#idEnd && this.state(this.#head) === OutState.done) this.#head++;
    if (this.#sentEnd < this.#head) this.#sentEnd = this.#head;
    if (this.#head === this.#idEnd) this.#byId = null;
    if (this.#head === this.#tail && this.#mask >= 256) this.#rebuild([], initialSlots);
  }

  #makeRoom(): void {
    const live: number[] = [];
    for (let position = this.#head; position < this.#tail; position++) {
      if (this.state(position) !== OutState.done) live.push(position);
    }
    const slots = this.#mask + 1;
    // One message that is never acknowledged must not make the ring grow with every later one that is.
    this.#rebuild(live, live.length > slots / 2 ? slots * 2 : slots);
  }

  #rebuild(positions: readonly number[], slots: number): void {
    const { words, publications, options } = emptyArrays(slots);
    const stored = this.#stored === null ? null : new StoredSlots(slots);
    let sent = 0;
    let withId = 0;
    for (const [index, position] of positions.entries()) {
      const slot = position & this.#mask;
      words[index] = this.#words[slot] as number;
      publications[index] = this.#publications[slot] as KeptMessage | null;
      options[index] = this.#options[slot] as DeliveryOptions | null;
      if (this.#stored !== null) stored?.copy(index, this.#stored, slot);
      if (position < this.#sentEnd) sent++;
      if (position < this.#idEnd) withId++;
    }
    if (this.#ordinals !== null) {
      this.#ordinals.values = words.map((_, index) => this.ordinal(positions[index] ?? 0));
    }
    if (this.#arrivals !== null) this.#arrivals = words.map((_, index) => this.arrival(positions[index] ?? 0));
    this.#words = words;
    this.#publications = publications;
    this.#options = options;
    this.#stored = stored;
    this.#mask = slots - 1;
    this.#head = 0;
    this.#sentEnd = sent;
    this.#idEnd = withId;
    this.#tail = positions.length;
    if (this.#isRegular()) this.#byId = null;
    else this.#makeTable();
  }

  /** True if identifiers are consecutive, including the next one to assign. */
  #isRegular(): boolean {
    for (let position = this.#head; position < this.#idEnd; position++) {
      const last = position + 1 === this.#idEnd;
      // For stored sessions, the next identifier is checked when it is assigned.
      if (last && this.#stored !== null) return true;
      const next = last ? this.#nextPacketId : this.packetId(position + 1);
      if (next !== idAfter(this.packetId(position))) return false;
    }
    return true;
  }

  #makeTable(): void {
    this.#byId = new Map();
    for (let position = this.#head; position < this.#idEnd; position++) {
      if (this.state(position) !== OutState.done) this.#byId.set(this.packetId(position), position);
    }
  }
}

/** A message removed by {@link Outbox.extract}. */
export interface ExtractedMessage {
  readonly publication: Publication;
  readonly subscription: DeliveryOptions;
}

function idAfter(packetId: number): number {
  return packetId === packetIdMax ? 1 : packetId + 1;
}

/** The packet identifier derived from a sequence number. */
function idOf(sequence: number): number {
  // A restored sequence may be a double, which would spread to every field that holds an identifier.
  return (((sequence - 1) % packetIdMax) + 1) | 0;
}

function emptyArrays(slots: number): {
  words: number[];
  publications: (KeptMessage | null)[];
  options: (DeliveryOptions | null)[];
} {
  return {
    words: new Array<number>(slots).fill(0),
    publications: new Array<KeptMessage | null>(slots).fill(null),
    options: new Array<DeliveryOptions | null>(slots).fill(null),
  };
}

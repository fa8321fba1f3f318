import type { HookRunner } from "../hooks/mod.ts";
import type { Subscription } from "../router/mod.ts";
import { type Journal, type Publication, sequenceGap } from "../store/mod.ts";
import { DurableQueue } from "./durable-queue.ts";
import { admitted } from "./hooked-delivery.ts";
import type { StoredName } from "./stored-slots.ts";

/** A message that came for a session while it was on its way to this shard. */
export interface ArrivedMessage extends StoredName {
  readonly publication: Publication;
  readonly subscription: Subscription;
  readonly retain: boolean;
}

/**
 * Sequences that are left free for what a session's old shard takes in before it hands the session over: more than
 * come in that time, so that a gap of {@link sequenceGap} stays, and such that identifiers, which come from sequences,
 * hardly meet.
 */
export const sequencesLeft: number = sequenceGap * 2 + 1024;

/** The same in front of what the old shard records in case the session stays; half of all identifiers lie between. */
export const sequencesLeftForStay: number = sequenceGap + 0x8000;

/** Messages that the old shard can record before it would reach those of the new one. */
export const heldMessagesMax: number = sequencesLeft - sequencesLeftForStay;

/** What is recorded of a moving session's queue apart from the session, on its new shard or on its old one. */
export class ArrivingQueue {
  /** Records begin behind this sequence; 0: nothing is recorded. */
  readonly arrivesBehind: number;
  /** The session's number in the store, 0: the store does not know it. */
  readonly session: number;
  readonly #queue: DurableQueue | null;
  readonly #hooks: HookRunner;
  readonly #name = { name: { sequence: 0, handle: 0, body: 0 } };

  /** @param behind the sequence behind which it records */
  constructor(
    session: number,
    behind: number,
    { journal, hooks }: { readonly journal: Journal; readonly hooks: HookRunner },
  ) {
    const { log } = journal;
    this.#hooks = hooks;
    this.session = log === null ? 0 : session;
    if (session === 0 || log === null) {
      this.#queue = null;
      this.arrivesBehind = 0;
      return;
    }
    this.arrivesBehind = behind;
    this.#queue = new DurableQueue(session, journal, log, 0);
    this.#queue.lastSequence = this.arrivesBehind;
  }

  /** True where the store knows the session. */
  get isStored(): boolean {
    return this.#queue !== null;
  }

  /**
   * Records a message, as the session itself would, and answers what is to be kept for that. What has a sequence has
   * passed the deliver hooks, as nobody asks them about what comes out of the store; null: they have dropped it.
   */
  record(publication: Publication, subscription: Subscription, retain: boolean): ArrivedMessage | null {
    if (this.#queue === null || publication.qos === 0 || subscription.qos === 0) {
      return unrecorded(publication, subscription, retain);
    }
    const hooks = this.#hooks;
    const left = hooks.deliver === null ? publication : admitted(hooks, hooks.deliver, publication, subscription);
    // Nothing waits at QoS 0 for a client that is not connected.
    if (left === null || left.qos === 0) return null;
    const kept = left.keep();
    this.#queue.describe(kept.qos < subscription.qos ? kept.qos : subscription.qos, retain, false);
    this.#queue.record(this.#name, kept, subscription, false);
    return { ...this.#name.name, publication: kept, subscription, retain };
  }

  /** Deletes what {@link record} has recorded. */
  forget({ sequence, handle, body }: StoredName): void {
    const log = this.#queue?.log;
    if (log !== undefined && handle !== 0 && !log.takeBack(handle)) log.finished(this.session, sequence, body);
  }
}

/** A message for a moving session that is kept in memory only. */
export function unrecorded(publication: Publication, subscription: Subscription, retain: boolean): ArrivedMessage {
  return { sequence: 0, handle: 0, body: 0, publication: publication.keep(), subscription, retain };
}

import type { HookRunner } from "../hooks/mod.ts";
import type { SharedGroup } from "../router/mod.ts";
import { messageMemoryBytes, type Publication } from "../../storage/store/mod.ts";
import type { FullSessions } from "./full-sessions.ts";
import type { OverflowPolicy } from "./overflow-policy.ts";
import type { ReadAhead } from "./read-ahead.ts";
import type { SendOrder } from "./send-order.ts";
import type { Session } from "./session.ts";
import type { SessionSettings } from "./settings.ts";
import type { Statistics } from "./statistics.ts";
import type { StoredName } from "./stored-slots.ts";
import type { SweepScheduler } from "./sweep-scheduler.ts";
import type { WaitingQos0 } from "./waiting-qos0.ts";

/** State and callbacks shared by all sessions of a shard. */
export interface SessionContext {
  readonly settings: SessionSettings;
  readonly statistics: Statistics;
  readonly hooks: HookRunner;
  /** Monotonic milliseconds of this turn. */
  readonly now: () => number;
  readonly overflow: OverflowPolicy;
  readonly order: SendOrder;
  readonly backlogOf: (group: SharedGroup) => { readonly size: number } | null;
  /** The lists that have messages, which age. */
  readonly waitingQos0: Set<WaitingQos0>;
  /** Returns true while a will of the client is being published, on any shard. */
  readonly hasDueWill: (clientId: string) => boolean;
  readonly readAhead: ReadAhead;
  /** The sum of `QueueAccount.excessSentBytes` over the shard's sessions. */
  readonly totals: { excessSentBytes: number };
  /** Pumps the session after the next commit. */
  readonly pumpWhenCommitted: (session: Session) => void;
  /** Called when queued messages cannot be read from the store. */
  readonly onUnreadable: (session: Session, error: unknown) => void;
  /** Called when an in-process client's queue becomes full (true) or has space again (false). */
  readonly noteFull: (isFull: boolean) => void;
  readonly sweeps: SweepScheduler;
  readonly fullSessions: FullSessions;
  /** Receives the store's keys for a message that enters no outbox. */
  readonly storeOnly: { readonly name: StoredName };
  /** See `MemberReturns.undeliverable`. */
  readonly returnToGroup: (
    session: Session,
    group: SharedGroup,
    publication: Publication,
    cause: "overflow" | "unable",
  ) => boolean;
  /** Runs when a session's timer is due. */
  readonly onTimer: (session: Session) => void;
}

/** Returns true if a message of this size fits within the broker-wide memory limit for queues. */
export function hasQueueRoom(
  { settings, statistics }: Pick<SessionContext, "settings" | "statistics">,
  bytes: number,
): boolean {
  const taken = statistics.queuedBytes + statistics.otherShards.queuedBytes;
  return taken + bytes + messageMemoryBytes <= settings.queuedBytesOfAllMax;
}

/** Returns the usage of the broker-wide memory limit for queues, from 0 to 1. */
export function queueMemoryFilled({ settings, statistics }: SessionContext): number {
  return (statistics.queuedBytes + statistics.otherShards.queuedBytes) / settings.queuedBytesOfAllMax;
}

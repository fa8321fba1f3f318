import type { Loop } from "../../foundation/base/mod.ts";
import type { HookRunner } from "../hooks/mod.ts";
import type { Router } from "../router/mod.ts";
import { type Journal, messageMemoryBytes } from "../../storage/store/mod.ts";
import type { UnfinishedReplays } from "./lifecycle/unfinished-replays.ts";
import type { FillingQueues } from "./limits/filling-queues.ts";
import type { SharedCopies } from "./limits/shared-copies.ts";
import type { OverflowPolicy } from "./limits/overflow-policy.ts";
import type { ReadAhead } from "./stored/read-ahead.ts";
import type { TailCache } from "./stored/tail-cache.ts";
import type { SendOrder } from "./queue/send-order.ts";
import type { Mailbox } from "./queue/mailbox.ts";
import type { SessionSettings } from "./settings.ts";
import type { Statistics } from "./statistics.ts";
import type { StoredName } from "./queue/outbox.ts";
import type { SweepScheduler } from "./expiry/sweep-scheduler.ts";
import type { BoundJobWait } from "./groups/bound-jobs.ts";
import type { ClientWriter } from "./delivery/client-writer.ts";
import type { Dispatcher } from "./delivery/dispatcher.ts";
import type { RegistryDependencies, SessionRegistry } from "./lifecycle/registry.ts";

/** The parts of a shard that this layer uses. */
export interface ShardServices {
  readonly router: Router;
  readonly dispatcher: Dispatcher;
  readonly settings: SessionSettings;
  readonly statistics: Statistics;
  readonly hooks: HookRunner;
  readonly loop: Loop;
  readonly journal: Journal;
}

/** State and callbacks shared by all sessions and groups of a shard. */
export interface SessionContext extends RegistryDependencies {
  readonly sessions: SessionRegistry;
  /** Monotonic milliseconds of this turn. */
  readonly now: () => number;
  readonly overflow: OverflowPolicy;
  readonly order: SendOrder;
  /** The sessions whose QoS 0 messages wait. */
  readonly withWaitingQos0: Set<Mailbox>;
  readonly readAhead: ReadAhead;
  readonly tails: TailCache;
  readonly copies: SharedCopies;
  readonly filling: FillingQueues;
  readonly replays: UnfinishedReplays;
  /** The sums of `QueueAccount.excessSentBytes` and of `WaitingQos0.count` over the shard's sessions. */
  readonly totals: { excessSentBytes: number; waitingQos0: number };
  /** Pumps the session after the next commit. */
  readonly pumpWhenCommitted: (mailbox: Mailbox) => void;
  readonly boundJobWaits: WeakMap<ClientWriter, BoundJobWait>;
  readonly sweeps: SweepScheduler;
  /** Receives the store's keys for a message that enters no outbox. */
  readonly storeOnly: { readonly name: StoredName };
}

/** Returns true if a message of this size fits within the broker-wide memory limit for queues. */
export function hasQueueRoom(
  { settings, statistics }: Pick<SessionContext, "settings" | "statistics">,
  bytes: number,
): boolean {
  const taken = statistics.queuedBytes + statistics.otherShards.queuedBytes;
  return taken + bytes + messageMemoryBytes <= settings.queuedBytesOfAllMax;
}

import type { Loop } from "../../../foundation/base/mod.ts";
import type { Router } from "../../router/mod.ts";
import type { Dispatcher, DropReports, SessionRegistry } from "../../session/mod.ts";
import type { Journal } from "../../../storage/store/mod.ts";
import type { Link } from "../link/link.ts";
import type { DurableForwarding } from "../routing/durable-forwarding.ts";
import type { MessageReader } from "../routing/message-record.ts";
import type { MessageSource } from "../routing/message-source.ts";
import type { Receipts } from "../routing/receipts.ts";
import type { ReorderBuffers } from "../routing/reorder-buffers.ts";
import type { ClaimClock } from "./claim-clock.ts";
import type { PauseGuard } from "./pause-guard.ts";
import type { Peers } from "./peers.ts";
import type { RouteConfirmations } from "./route-confirmations.ts";
import type { UnswitchedSources } from "./unswitched-sources.ts";
import type { WillOrder } from "./will-order.ts";

/** Dependencies of `Claims` and its state machines. */
export interface ClaimsDependencies extends DropReports {
  readonly sessions: SessionRegistry;
  readonly router: Router;
  readonly dispatcher: Dispatcher;
  readonly source: MessageSource;
  readonly clock: ClaimClock;
  readonly shard: number;
  readonly messages: MessageReader;
  readonly links: ReadonlyMap<number, Link>;
  readonly peers: Peers;
  readonly journal: Journal;
  /** Sends messages through the shared store; null if the shards do not share one. */
  readonly forwarding: DurableForwarding | null;
  readonly confirmations: RouteConfirmations;
  readonly unswitched: UnswitchedSources;
  readonly pauses: PauseGuard;
  readonly wills: WillOrder;
  readonly loop: Loop;
  /** See `SessionClaims.pendingShards`. */
  readonly pendingShards: () => Promise<void> | null;
  /** True if any shard is on another machine. */
  readonly isDistributed: () => boolean;
  /** Writes pending changes of this shard's shared groups, so that they come before whatever is written next. */
  readonly announceGroups: () => void;
  readonly receipts: Receipts;
  readonly buffers: ReorderBuffers;
}

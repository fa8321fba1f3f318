// Decides when the stored queue of an offline client needs no `SendQueue`. See docs/internals/delivery.md.
import type { Subscription } from "../router/mod.ts";
import type { Publication } from "../../storage/store/mod.ts";
import { newestValueKey } from "./newest-values.ts";
import { exceededLimit } from "./queue-admission.ts";
import type { SessionContext } from "./session-context.ts";
import type { Session } from "./session.ts";
import type { Statistics } from "./statistics.ts";
import { quotasOf, type Tenant } from "./tenants.ts";

/** Returns true for the stored session of an offline network client, unless publishers depend on its queue. */
export function mayBeDormant(session: Session, { overflow }: SessionContext): boolean {
  const { durable } = session;
  if (session.online || durable === null || session.qosMin > 0 || !session.outlivesConnection) return false;
  // The queue of a group member leaves places for jobs.
  return durable.awaitedAcks === null && !overflow.mayRefuse && !session.subscriptions.hasShared;
}

/** Returns true if a queued message is only in the store, and can neither expire nor be replaced. */
export function needsNoPolicy(
  { settings }: SessionContext,
  publication: Publication,
  subscription: Subscription,
): boolean {
  if (!publication.durable || publication.messageExpiryInterval >= 0) return false;
  return newestValueKey(settings, publication, subscription) === null;
}

/** Returns false if `SendQueue.restored` may have to read the queue. */
export function staysDormantAtRestore(session: Session, context: SessionContext): boolean {
  const { tenant } = session;
  if (tenant !== null && quotasOf(context.settings, tenant.name).queuedBytesMax < Infinity) return false;
  return mayBeDormant(session, context) && exceededLimit(session, 0, 0) === null;
}

/** Updates the totals that `QueueAccount` keeps for other queues, after a dormant queue has changed its size. */
export function chargeDormant(statistics: Statistics, tenant: Tenant | null, oldBytes: number, bytes: number): void {
  const moreQueues = (bytes > 0 ? 1 : 0) - (oldBytes > 0 ? 1 : 0);
  statistics.queues += moreQueues;
  if (tenant === null) return;
  tenant.queues += moreQueues;
  tenant.queuedBytes += bytes - oldBytes;
}

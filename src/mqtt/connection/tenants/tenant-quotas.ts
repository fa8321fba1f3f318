// The tenant quotas for what a client stores in its session.
import { ReasonCode } from "../../../foundation/protocol/mod.ts";
import { type ArmedWill, quotasOf, type Session, willBytesOf } from "../../session/mod.ts";
import { ConnectRefused } from "../close.ts";
import type { Connection } from "../connection.ts";

/** Returns false, and counts a rejection, if a new subscription would exceed a quota of the session's tenant. */
export function admitsSubscription({ context }: Connection, { tenant }: Session, localFilter: string): boolean {
  if (tenant === null) return true;
  const { subscriptionsMax, subscriptionBytesMax } = quotasOf(context.dependencies.sessions.settings, tenant.name);
  context.statistics.tenants.changed?.add(tenant);
  return (
    tenant.admits("subscriptions", 1, subscriptionsMax) &&
    tenant.admits("subscriptionBytes", localFilter.length, subscriptionBytesMax)
  );
}

/** @throws ConnectRefused if the will would exceed the quota of the client's tenant */
export function checkTenantWill({ context }: Connection, sessionKey: string, will: ArmedWill | null): void {
  const tenant = will === null ? null : context.statistics.tenants.of(sessionKey);
  if (tenant === null) return;
  const { sessions } = context.dependencies;
  const more = willBytesOf(will) - willBytesOf(sessions.get(sessionKey)?.will ?? null);
  if (more <= 0 || tenant.admits("willBytes", more, quotasOf(sessions.settings, tenant.name).willBytesMax)) return;
  throw new ConnectRefused(ReasonCode.quotaExceeded, "limit of the tenant for wills reached");
}

// Keeps the clients of suspended tenants out.
import { ReasonCode } from "../../../foundation/protocol/mod.ts";
import type { TenantLock } from "../../../storage/store/mod.ts";
import { forEachConnection } from "../handshake/admit.ts";
import { closeConnection, ConnectRefused } from "../close.ts";
import type { Connection } from "../connection.ts";
import type { ConnectionContext } from "../context.ts";

const reason = "the tenant is suspended";

/** Returns why a tenant's clients are refused. Either the record of a suspension or its copy in the store suffices. */
export function tenantLockOf({ dependencies }: ConnectionContext, tenant: string): TenantLock | null {
  const { retained, admission } = dependencies;
  return retained.lockedTenants.get(tenant) ?? (admission.suspendedTenants.has(tenant) ? "suspended" : null);
}

function isLocked({ namespace, context }: Connection): boolean {
  return namespace?.tenant !== undefined && tenantLockOf(context, namespace.tenant) !== null;
}

/** @throws ConnectRefused if the client's tenant is suspended or is being deleted */
export function checkTenantLock(connection: Connection): void {
  if (isLocked(connection)) throw new ConnectRefused(ReasonCode.banned, reason);
}

/** Disconnects the clients of all locked tenants, spread over later turns. Resolves when that is done. */
export function closeLockedTenants(context: ConnectionContext): Promise<void> {
  return forEachConnection(context, (connection) => {
    if (isLocked(connection)) closeConnection(connection, ReasonCode.administrativeAction, reason);
  });
}
